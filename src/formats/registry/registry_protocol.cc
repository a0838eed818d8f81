#include "formats/registry/registry_protocol.h"

#include <algorithm>
#include <limits>
#include <optional>

#include "base/json.h"
#include "base/percent_encoding.h"

namespace outrider {
namespace {

constexpr std::size_t kReasonBytesMax = 300;

std::string path_segment(std::string_view text) {
  std::string out;
  append_percent_encoded(out, text, "-_.");
  return out;
}

std::string printable(std::string_view text) {
  std::string out(text.substr(0, kReasonBytesMax));
  std::replace_if(
      out.begin(), out.end(), [](char c) { return c < ' ' || c > '~'; }, ' ');
  return out;
}

tl::unexpected<Error> no_reply(const RegistryReply& reply, const std::string& registry) {
  if (reply.tls_failed) {
    return fail(ErrorKind::transient, "no TLS with " + registry + ": " + printable(reply.body),
                "check schema_registry.ca_file, certificate_file and key_file", "REGISTRY_TLS");
  }
  return fail(ErrorKind::transient, registry + " cannot be reached: " + printable(reply.body),
              "rows wait until it is back; check schema_registry.url", "REGISTRY_UNAVAILABLE");
}

enum class RegistryRefusal : std::uint8_t { other, missing, incompatible, invalid, too_large };

struct RefusalRow {
  long status;
  std::uint64_t first_code;
  std::uint64_t last_code;
  RegistryRefusal refusal;
};

/// The answers that are final for a schema or subject. Apicurio gives code 0 where it knows none of
/// Confluent's. Any other answer, such as 42205 for a read-only mode, concerns the registry.
constexpr RefusalRow kFinalAnswers[] = {
    {400, 0, 0, RegistryRefusal::invalid},
    {404, 40401, 40404, RegistryRefusal::missing},
    {404, 40406, 40406, RegistryRefusal::missing},
    {409, 0, 0, RegistryRefusal::incompatible},
    {409, 409, 409, RegistryRefusal::incompatible},
    {409, 40901, 40908, RegistryRefusal::incompatible},
    {409, 42203, 42203, RegistryRefusal::incompatible},
    {422, 0, 0, RegistryRefusal::invalid},
    {422, 422, 422, RegistryRefusal::invalid},
    {422, 42201, 42202, RegistryRefusal::invalid},
    {422, 42206, 42208, RegistryRefusal::invalid},
    {422, 42209, 42209, RegistryRefusal::too_large},
    {422, 42210, 42210, RegistryRefusal::invalid},
};

/// The schema is blamed only if the body has a registry's error code, because a proxy's 404 or 409
/// must not turn rows into dead letters. A request that is too large stays so, whoever says it.
RegistryRefusal classify_reply(long status, std::optional<std::uint64_t> code) {
  if (status == 413 || status == 414) return RegistryRefusal::too_large;
  for (const RefusalRow& row : kFinalAnswers) {
    if (row.status == status && code && *code >= row.first_code && *code <= row.last_code) {
      return row.refusal;
    }
  }
  return RegistryRefusal::other;
}

tl::unexpected<Error> refusal_of(const RegistryReply& reply, const JsonDom& body,
                                 const std::string& registry, const std::string& subject) {
  const RegistryRefusal refusal = classify_reply(reply.status, body["error_code"].as_uint64());
  const std::uint64_t code = body["error_code"].as_uint64().value_or(0);
  const std::string answer =
      "HTTP " + std::to_string(reply.status) + (code == 0 ? "" : ", error " + std::to_string(code));
  if (reply.status == 401 || reply.status == 403) {
    return fail(ErrorKind::transient, registry + " denies access to " + subject + ": " + answer,
                "check schema_registry.user_info or token, and the rights to the subject",
                "REGISTRY_NOT_AUTHORISED");
  }
  if (refusal == RegistryRefusal::missing) {
    return fail(ErrorKind::poison, registry + " has no such schema in " + subject + ": " + answer,
                "register the schema, or correct the subject or version", kSchemaNotRegistered);
  }
  if (refusal == RegistryRefusal::incompatible) {
    return fail(
        ErrorKind::poison,
        "the schema is incompatible with " + subject + ": " + printable(body["message"].text()),
        "relax the subject's compatibility level, or write events that fit it",
        "SCHEMA_INCOMPATIBLE");
  }
  if (refusal == RegistryRefusal::too_large) {
    return fail(ErrorKind::poison,
                registry + " finds the schema or name of " + subject + " too large: " + answer,
                "raise the size limit of the registry or its proxy, or write smaller events",
                "SCHEMA_INVALID");
  }
  if (refusal == RegistryRefusal::invalid) {
    return fail(
        ErrorKind::poison,
        registry + " finds the schema, version or name of " + subject + " invalid: " + answer,
        "see the registry's log; names in Avro have only letters, digits and _", "SCHEMA_INVALID");
  }
  return fail(ErrorKind::transient, registry + " gives no id for " + subject + ": " + answer,
              "rows wait until it does; check schema_registry.url and the registry's mode",
              "REGISTRY_UNAVAILABLE");
}

}  // namespace

RegistryRequest registry_request(const SchemaQuestion& question) {
  RegistryRequest request;
  request.path = "/subjects/" + path_segment(question.subject);
  if (question.kind == SchemaQuestion::Kind::version) {
    request.path += "/versions/" + path_segment(question.text);
    return request;
  }
  if (question.kind == SchemaQuestion::Kind::register_schema) request.path += "/versions";
  if (question.normalize) request.path += "?normalize=true";
  request.body = "{\"schema\":" + json_quoted(question.text) + "}";
  return request;
}

Result<std::uint32_t> read_registry_reply(const RegistryReply& reply, std::string_view subject,
                                          std::string_view type) {
  const std::string registry = "schema registry \"" + reply.url + "\"";
  if (reply.status == 0) return no_reply(reply, registry);
  const std::string named = "subject " + json_quoted(subject);
  const JsonDom body = JsonDom::parse(reply.body).value_or(JsonDom());
  const std::optional<std::uint64_t> id = body["id"].as_uint64();
  if (reply.status / 100 != 2 || !id || *id > std::numeric_limits<std::int32_t>::max()) {
    return refusal_of(reply, body, registry, named);
  }
  // Confluent's registry omits `schemaType` for Avro, and Apicurio always omits it.
  const std::string stated = body["schemaType"].text();
  if (!type.empty() && !stated.empty() && stated != type) {
    return fail(
        ErrorKind::poison,
        named + " holds a schema of type " + printable(stated) + ", not " + std::string(type),
        "correct schema_registry.framing or subject", "SCHEMA_MISMATCH");
  }
  return static_cast<std::uint32_t>(*id);
}

}  // namespace outrider
