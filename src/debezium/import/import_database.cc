#include "debezium/import/import_database.h"

#include <string_view>

#include "outrider/base/text.h"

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
};

/// In single quotes; what a reference stands for is escaped when it is read.
std::string conninfo_quoted(const std::string& text) { return quote_escaping(text, '\''); }

}  // namespace

Result<NativeYaml::Secret> import_conninfo(const ImportDraft& draft) {
  NativeYaml::Secret dsn;
  for (const Part& part : kParts) {
    const std::string value = draft.value_of(std::string(part.key));
    if (value.empty()) {
      if (part.required) {
        return fail(ErrorKind::configuration,
                    "the connector has no \"" + std::string(part.key) + "\"",
                    "add it to the file, as Debezium needs it too");
      }
      continue;
    }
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
