// Connection parameters: the operator's conninfo, completed by what the relay needs.
//
// Pure except for libpq's own look at environment and service file. The operator's values win,
// except for `replication` and `client_encoding`, and for the walsender's `application_name`, by
// which preflight judges synchronous_standby_names. Errors never repeat a value of the dsn.
#pragma once

#include <chrono>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "postgres/client/connection.h"

namespace outrider {

using ConninfoParameters = std::map<std::string, std::string>;

/// What the dsn itself says; `dsn_name` is the option that errors name.
Result<ConninfoParameters> parse_conninfo(const std::string& dsn, const std::string& dsn_name);

/// The relay's own parameters (aws_iam.h) are among the values.
Result<ConninfoParameters> connection_parameters(const std::string& dsn,
                                                 const ConnectionOptions& options);

/// The dsn's connect_timeout, which libpq leaves to a caller that does not block. Zero and less
/// would mean no limit, and count as none.
Result<std::optional<std::chrono::seconds>> written_connect_timeout(
    const ConninfoParameters& parameters, const std::string& dsn_name);

/// Formats the parameters as key=value pairs, quoted where libpq needs it.
std::string conninfo_text(const ConninfoParameters& parameters);

struct DsnHost {
  std::string address;   ///< host:port
  std::string conninfo;  ///< Leads to this host alone, whether it is a primary or a standby.
};
/// Empty unless the parameters name several hosts.
std::vector<DsnHost> split_hosts(const ConninfoParameters& parameters);

}  // namespace outrider
