// Takes a DSN apart, to tell which server and database it names.
//
// Nothing here opens a connection. Errors are of kind `configuration`.
#pragma once

#include <initializer_list>

#include "base/result.h"
#include "config/secret_text.h"
#include "postgres/client/conninfo.h"

namespace outrider {

/// Parses `dsn` without resolving its passwords, which an administrator need not have.
Result<ConninfoParameters> parameters_without_passwords(const SecretText& dsn);

ConninfoParameters only_keys(const ConninfoParameters& all,
                             std::initializer_list<const char*> keys);

/// Returns the parameters that name the server.
ConninfoParameters server_of(const ConninfoParameters& all);

}  // namespace outrider
