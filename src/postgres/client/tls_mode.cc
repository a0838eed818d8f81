#include "postgres/client/tls_mode.h"

#include "postgres/client/effective_conninfo.h"

namespace outrider {

TlsMode tls_mode_of(const ConninfoValues& values) {
  const EffectiveConninfo setting(values);
  if (!setting["sslmode"].empty()) return {setting["sslmode"], true};
  // Anybody can get a certificate from a public authority, so there the name has to match too.
  if (setting["sslrootcert"] == "system") return {"verify-full"};
  // The certificates of managed servers often lack the name by which they are reached.
  if (!setting["sslrootcert"].empty()) return {"verify-ca"};
  return {setting["sslcert"].empty() && setting["sslkey"].empty() ? "" : "require"};
}

}  // namespace outrider
