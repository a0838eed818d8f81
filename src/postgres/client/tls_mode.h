// Chooses the TLS mode of a connection to PostgreSQL for which the operator has written none.
//
// libpq's own default, `prefer`, verifies no server and falls back to plain text, even if a CA is
// named. A setting counts wherever libpq would find it: in the connection string, in its service
// or in a PG variable. Nothing is connected to. Thread: any.
#pragma once

#include <string>

#include "postgres/client/aws_iam.h"

namespace outrider {

struct TlsMode {
  std::string sslmode;  ///< Empty: libpq's default.
  bool is_written = false;

  bool verifies() const { return sslmode.starts_with("verify-"); }
  bool encrypts() const { return verifies() || sslmode == "require"; }
};

/// The written mode, or else the one that a named CA or client certificate implies.
TlsMode tls_mode_of(const ConninfoValues& values);

}  // namespace outrider
