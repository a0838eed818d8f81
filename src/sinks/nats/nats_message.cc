#include "sinks/nats/nats_message.h"

#include <algorithm>

#include "base/base64.h"
#include "base/hex.h"
#include "base/json.h"
#include "base/parse_number.h"
#include "base/text.h"
#include "base/utf8.h"

namespace outrider {
namespace {

bool is_nats_control(char c) { return static_cast<unsigned char>(c) < ' ' || c == 0x7F; }

/// Servers look for their headers anywhere in the block, so "Nats-" must not even be in a value.
constexpr std::string_view kNatsOwn = "Nats-";

std::string nats_header_name(std::string_view name) {
  // Clients take a message with this header for a notice of the server.
  if (name == "Status") return "outrider.Status";
  std::string sent;
  for (const char c : name) {
    const bool plain = is_alnum(c) || c == '_' || c == '.' || (c == '-' && !sent.ends_with("Nats"));
    sent += plain ? c : '%';
    if (!plain) sent += to_hex({&c, 1});
  }
  return sent;
}

bool is_plain_nats_value(std::string_view value) {
  return std::ranges::none_of(value, is_nats_control) && trim(value, " ") == value &&
         value.find(kNatsOwn) == value.npos && is_utf8(value);
}

std::string_view nats_message_id(const Message& message, std::string_view id_header) {
  if (id_header.empty()) return message.identity;
  std::string_view id;
  for (const RecordHeader& header : message.record.headers) {
    // With the event's id, a dead letter would make the stream drop its later parts and the event.
    if (header.name == "outrider.dead_letter.reason") return message.identity;
    if (header.name == id_header) id = header.value.value_or("");
  }
  if (id.empty() || !is_plain_nats_value(id)) return message.identity;
  return id;
}

struct NatsAckReader final : JsonHandler {
  bool value(std::string_view key, const JsonValue& value) override {
    if (key == "stream") has_stream = value.kind == JsonKind::string && !value.text.empty();
    if (key == "seq" && value.kind == JsonKind::number)
      sequence = parse_number(value.text).value_or(0);
    if (key == "duplicate") duplicate = value.text == "true";
    if (key == "error") error = JsonDom::parse(value.text).value_or(JsonDom());
    return true;
  }

  bool has_stream = false;
  std::int64_t sequence = 0;
  bool duplicate = false;
  JsonDom error;
};

SendOutcome judge_nats_error(std::uint64_t code, const std::string& said,
                             std::string_view subject) {
  Rejection error{transient(
      "the stream of \"" + std::string(subject) + "\" refuses a message: " + one_line_of(said, 200),
      "events wait; if the stream is full, consume from it or raise its limits",
      std::to_string(code))};
  if (code == 10054 || code == 10097) {  // The message, or its headers, are too large.
    error.kind = ErrorKind::poison;
    error.reason = RejectReason::too_large;
    error.hint = "raise the stream's max_msg_size, and keep key and headers under 64 KiB";
  } else if (code == 10109) {  // The stream is sealed.
    error.kind = ErrorKind::configuration;
    error.hint = "give the subject to another stream";
  }
  const bool passes = error.kind == ErrorKind::transient;
  return {0, passes ? SendOutcome::Kind::again : SendOutcome::Kind::refused, std::move(error)};
}

}  // namespace

bool is_nats_subject(std::string_view subject) {
  char last = '.';
  for (const char c : subject) {
    if (is_nats_control(c) || c == ' ' || c == '*' || c == '>' || (c == '.' && last == '.'))
      return false;
    last = c;
  }
  return last != '.' && subject.front() != '$';
}

void nats_headers(const Message& message, const NatsConfig& config,
                  const std::function<void(const std::string&, const std::string&)>& add) {
  const auto add_safely = [&add](std::string_view name, std::string_view value) {
    if (name.empty() || to_lower(name.substr(0, kNatsOwn.size())) == "nats-") return;
    if (is_plain_nats_value(value)) {
      add(nats_header_name(name), std::string(value));
    } else {
      add(nats_header_name(name) + ".base64", base64(value, Base64::standard));
    }
  };
  if (message.identity.empty()) return;  // A request to the server.
  add("Nats-Msg-Id", std::string(nats_message_id(message, config.id_header)));
  const Record& record = message.record;
  if (record.key) add_safely(config.key_header, *record.key);
  for (const RecordHeader& header : record.headers) {
    if (header.value && header.name != config.key_header) add_safely(header.name, *header.value);
  }
}

std::optional<SendOutcome> read_nats_ack(std::string_view body, std::string_view subject) {
  NatsAckReader ack;
  std::string scratch;
  if (read_json_object(body, scratch, ack)) return std::nullopt;
  if (const std::optional<std::uint64_t> code = ack.error["err_code"].as_uint64()) {
    return judge_nats_error(*code, ack.error["description"].text(), subject);
  }
  if (ack.has_stream && ack.sequence > 0) return SendOutcome{};
  if (!ack.has_stream || !ack.duplicate) return std::nullopt;
  // A cluster of 2.10 remembers the id of a message that it has refused.
  return SendOutcome{0,
                     SendOutcome::Kind::again,
                     {transient("the stream of \"" + std::string(subject) +
                                    "\" calls a message a duplicate, but has not stored it",
                                "events wait until the stream's duplicate_window has passed; NATS "
                                "2.10 does this after a refusal",
                                "DUPLICATE_NOT_STORED")}};
}

std::string nats_api_subject(std::string_view domain, std::string_view call) {
  return "$JS." + (domain.empty() ? "" : std::string(domain) + ".") + "API." + std::string(call);
}

MessagePtr nats_request(std::string_view subject, std::string_view body) {
  Record request;
  request.topic = subject;
  request.value = body;
  return make_message(request);
}

MessagePtr nats_stream_lookup(std::string_view domain, std::string_view subject) {
  return nats_request(nats_api_subject(domain, "STREAM.NAMES"),
                      "{\"subject\":" + json_quoted(subject) + "}");
}

Result<std::string> read_nats_stream_name(std::string_view body) {
  const JsonDom answer = JsonDom::parse(body).value_or(JsonDom());
  if (answer.has("error") || !answer.has("streams")) {
    const std::string said = one_line_of(answer["error"]["description"].text(), 200);
    return fail(transient("JetStream is not available" + (said.empty() ? "" : ": " + said),
                          "check that it is enabled for the account, that most of its servers run, "
                          "and that a leaf node has its link",
                          "NO_JETSTREAM"));
  }
  const std::vector<JsonDom> names = answer["streams"].elements();
  return names.empty() ? "" : one_line_of(names.front().text(), 255);
}

Error no_nats_stream(std::string_view subject) {
  return {ErrorKind::configuration, "no stream stores the subject \"" + std::string(subject) + "\"",
          "create one (nats stream add), or add the subject to a stream", "NO_STREAM"};
}

bool nats_denial_names(std::string_view notice, std::string_view subject) {
  const std::string name = quote_escaping(subject, '"');
  const std::string_view named = notice.substr(std::min(notice.find('"'), notice.size()));
  return named.starts_with(name) || (named.size() > 128 && name.starts_with(named));
}

}  // namespace outrider
