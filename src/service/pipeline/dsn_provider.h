// The DsnProvider of a configured connection string.
#pragma once

#include "config/secrets.h"
#include "postgres/client/notes.h"

namespace outrider {

/// Resolves the secrets at each call, so that a new connection gets a rotated password.
inline DsnProvider dsn_provider(const SecretText& dsn) {
  return [dsn] { return resolve_conninfo(dsn); };
}

}  // namespace outrider
