#include "formats/debezium/import/import_database.h"

#include <algorithm>
#include <cstdint>
#include <vector>

#include "base/parse_number.h"
#include "base/text.h"
#include "formats/debezium/import/connector_keys.h"

namespace outrider {
namespace {

struct Part {
  std::string_view key;
  std::string_view keyword;
  bool required = false;
  bool secret = false;
};

// PostgreSQL manual, 34.1.2.
constexpr Part kParts[] = {
    {"database.hostname", "host", true},
    {"database.port", "port"},
    {"database.dbname", "dbname", true},
    {"database.user", "user", true},
    {"database.password", "password", false, true},
    {"database.sslmode", "sslmode"},
    {"database.sslrootcert", "sslrootcert"},
    {"database.sslcert", "sslcert"},
    {"database.sslkey", "sslkey"},
    {"database.sslpassword", "sslpassword", false, true},
    {"database.channelBinding", "channel_binding"},
    {"database.gssEncMode", "gssencmode"},
    {"database.requireAuth", "require_auth"},
    {"database.options", "options"},
};

/// In single quotes; what a reference stands for is escaped when it is read.
std::string conninfo_quoted(const std::string& text) { return quote_escaping(text, '\''); }

/// The driver takes `ssl` alone for verify-full, unless its factory verifies nothing.
std::string ssl_mode_of(const ImportDraft& draft) {
  const std::string mode = draft.value_of("database.sslmode");
  const std::string ssl = draft.value_of("database.ssl", "false");
  if (!mode.empty() || !(ssl.empty() || is_true(ssl))) return mode;
  return draft.value_of("database.sslfactory").ends_with(".NonValidatingFactory") ? "require"
                                                                                  : "verify-full";
}

/// In libpq's words.
std::string part_value(const ImportDraft& draft, const Part& part) {
  std::string value =
      part.keyword == "sslmode" ? ssl_mode_of(draft) : draft.value_of(std::string(part.key));
  if (part.keyword == "options") {
    const std::string schemas = replace_all(draft.value_of("database.currentSchema"), " ", "\\ ");
    return schemas.empty() ? value
                           : value + (value.empty() ? "" : " ") + "-c search_path=" + schemas;
  }
  if (has_reference(value)) return value;
  if (part.keyword == "host" && value.starts_with('[') && value.ends_with(']')) {
    return value.substr(1, value.size() - 2);
  }
  if (part.keyword == "gssencmode" && to_lower(value) == "allow") return "prefer";
  const bool is_keyword = part.keyword.ends_with("mode") || part.keyword == "channel_binding";
  return is_keyword ? to_lower(value) : value;
}

Result<> check_part(const Part& part, const std::string& value) {
  if (has_reference(value)) return {};
  const auto refuse = [&part](const char* what, const char* hint) {
    return fail(ErrorKind::configuration, "\"" + std::string(part.key) + "\" is " + what, hint);
  };
  const auto is_port = [](const std::string& text) {
    return parse_number<std::uint16_t>(text).value_or(0) != 0;
  };
  if (part.keyword == "port" && !std::ranges::all_of(list_items(value), is_port)) {
    return refuse("not a port", "write a number from 1 to 65535");
  }
  const std::vector<std::string> modes = {"disable", "allow",     "prefer",
                                          "require", "verify-ca", "verify-full"};
  if (part.keyword == "sslmode" && std::ranges::find(modes, value) == modes.end()) {
    return refuse("not a TLS mode",
                  "write disable, allow, prefer, require, verify-ca or verify-full");
  }
  return {};
}

}  // namespace

bool is_connection_key(std::string_view key) {
  return find_rule(connection_keys(), key) != nullptr;
}

Result<NativeYaml::Secret> import_conninfo(const ImportDraft& draft) {
  NativeYaml::Secret dsn;
  for (const Part& part : kParts) {
    const std::string value = part_value(draft, part);
    if (value.empty()) {
      if (part.required) {
        return fail(ErrorKind::configuration,
                    "the connector has no \"" + std::string(part.key) + "\"",
                    "add it to the file, as Debezium needs it too");
      }
      continue;
    }
    OUTRIDER_TRY(check_part(part, value));
    OUTRIDER_TRY(const NativeYaml::Secret secret, import_secret(part.key, value));
    const std::string begin = (dsn.raw.empty() ? "" : " ") + std::string(part.keyword) + "=";
    dsn.raw += begin + conninfo_quoted(secret.raw);
    dsn.shown += begin + conninfo_quoted(part.secret ? secret.shown : secret.raw);
  }
  if (const std::string alive = draft.value_of("database.tcpKeepAlive");
      !alive.empty() && !is_true(alive)) {
    dsn.raw += " keepalives=0";
    dsn.shown += " keepalives=0";
  }
  return dsn;
}

}  // namespace outrider
