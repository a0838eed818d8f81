#include "commands/shared/database/dsn_parts.h"

#include <cstddef>
#include <string>

#include "config/references.h"
#include "config/secrets.h"

namespace outrider {

Result<ConninfoParameters> parameters_without_passwords(const SecretText& dsn) {
  const std::string& raw = dsn.raw;
  const Glyphs glyphs = split_leniently(raw);
  const auto offset = [&](std::size_t i) { return i < glyphs.size() ? glyphs[i].at : raw.size(); };
  std::string text;
  std::size_t copied = 0;
  for (const ConninfoValue& value : conninfo_values(glyphs)) {
    if (!value.key.ends_with("password") || offset(value.begin) < copied) continue;
    text += raw.substr(copied, offset(value.begin) - copied) + "x";
    copied = offset(value.end);
  }
  OUTRIDER_TRY(const std::string conninfo, resolve_conninfo({text + raw.substr(copied)}));
  return parse_conninfo(conninfo, "source.dsn");
}

ConninfoParameters only_keys(const ConninfoParameters& all,
                             std::initializer_list<const char*> keys) {
  ConninfoParameters some;
  for (const char* key : keys) {
    if (const auto found = all.find(key); found != all.end()) some.insert(*found);
  }
  return some;
}

ConninfoParameters server_of(const ConninfoParameters& all) {
  ConninfoParameters server = only_keys(all, {"host", "hostaddr", "port", "service"});
  if (!server.contains("service")) server.try_emplace("port", "5432");
  return server;
}

}  // namespace outrider
