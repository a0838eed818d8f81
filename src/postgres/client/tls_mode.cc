#include "postgres/client/tls_mode.h"

#include <libpq-fe.h>

#include <array>
#include <cstdlib>
#include <memory>

#include "base/text.h"

namespace outrider {
namespace {

// libpq has no call that only reads a service. It reads one when a connection starts, and the
// invalid parameter then ends that start before any address is looked up.
ConninfoValues values_of_service(const std::string& service) {
  const std::array<const char*, 4> keywords = {"service", "password", "target_session_attrs"};
  const std::array<const char*, 4> texts = {service.c_str(), "unused", "invalid"};
  const std::unique_ptr<PGconn, decltype(&PQfinish)> start(
      PQconnectStartParams(keywords.data(), texts.data(), 0), &PQfinish);
  const std::unique_ptr<PQconninfoOption, decltype(&PQconninfoFree)> all(PQconninfo(start.get()),
                                                                         &PQconninfoFree);
  ConninfoValues values;
  for (const PQconninfoOption* each = all.get(); each != nullptr && each->keyword != nullptr;
       ++each) {
    // A value that equals libpq's default cannot be told from one that was left out.
    if (each->val != nullptr &&
        (each->compiled == nullptr || std::string_view(each->val) != each->compiled)) {
      values[each->keyword] = each->val;
    }
  }
  return values;
}

/// As for libpq, an empty value is none.
std::string value_or_variable(const ConninfoValues& values, const std::string& keyword) {
  const auto found = values.find(keyword);
  if (found != values.end() && !found->second.empty()) return found->second;
  const char* const variable = std::getenv(("PG" + to_upper(keyword)).c_str());
  return variable == nullptr ? "" : variable;
}

}  // namespace

TlsMode tls_mode_of(const ConninfoValues& values) {
  ConninfoValues given = values;
  std::erase_if(given, [](const auto& each) { return each.second.empty(); });
  if (const std::string service = value_or_variable(given, "service"); !service.empty()) {
    given.merge(values_of_service(service));
  }
  const auto setting = [&given](const char* keyword) { return value_or_variable(given, keyword); };
  if (!setting("sslmode").empty()) return {setting("sslmode"), true};
  // Anybody can get a certificate from a public authority, so there the name has to match too.
  if (setting("sslrootcert") == "system") return {"verify-full"};
  // The certificates of managed servers often lack the name by which they are reached.
  if (!setting("sslrootcert").empty()) return {"verify-ca"};
  return {setting("sslcert").empty() && setting("sslkey").empty() ? "" : "require"};
}

}  // namespace outrider
