// Creates IAM authentication tokens for Amazon MSK and RDS, which are URLs presigned with SigV4.
//
// Signing is local and does not block. Tokens are secrets and never appear in errors. Thread: any.
#pragma once

#include <string>
#include <string_view>

#include "base/aws/credentials.h"

namespace outrider {

struct AwsToken {
  std::string value;
  WallTime expires_at{};  ///< A token expires after 15 minutes, or earlier if its credentials do.
};

/// Returns the AWS region: `configured` if set, else the region in the name of `host`, else
/// AWS_REGION or AWS_DEFAULT_REGION. `setting` is the option that an error tells the user to set.
Result<std::string> find_aws_region(const std::string& configured, std::string_view host,
                                    const std::string& setting);

/// Creates a token for SASL/OAUTHBEARER.
Result<AwsToken> sign_msk_token(const AwsCredentials& credentials, const std::string& region,
                                WallTime now);

struct RdsLogin {
  std::string host;
  std::string port;
  std::string user;
  std::string region;
};

/// Creates a token that is used as the database password.
Result<AwsToken> sign_rds_token(const AwsCredentials& credentials, const RdsLogin& login,
                                WallTime now);

}  // namespace outrider
