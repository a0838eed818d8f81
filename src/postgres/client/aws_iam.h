// Implements IAM authentication for Amazon RDS and Aurora, which the connection string enables.
//
// aws_iam=on, aws_region and aws_profile are the relay's own parameters, which libpq must not see.
// They are part of the connection string so that every connection made from it logs in the same
// way. Nothing here blocks. Errors never show a password or a token.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "base/aws/tokens.h"

namespace outrider {

using ConninfoValues = std::map<std::string, std::string>;

/// Moves the aws_* parameters to `values` and returns the remaining DSN, in key=value or URI form.
std::string split_aws_parameters(std::string_view dsn, ConninfoValues& values);

struct TlsMode;

/// Checks that the aws_* parameters are consistent with the libpq parameters, and that `tls`
/// protects the token of an IAM login.
Result<> check_aws_parameters(ConninfoValues& values, const TlsMode& tls,
                              const std::string& dsn_name);

struct RdsIam {
  RdsLogin login;
  std::string profile;
};

/// Removes the aws_* parameters from validated `values`. Returns the IAM login that they describe,
/// or nullopt if IAM is off.
Result<std::optional<RdsIam>> take_aws_parameters(ConninfoValues& values,
                                                  const std::string& dsn_name);

/// Returns a newly signed token, or nullopt while credentials are being fetched.
Result<std::optional<std::string>> poll_rds_password(const RdsIam& iam, WallTime now);

}  // namespace outrider
