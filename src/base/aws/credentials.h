// AWS credentials from the usual sources, shared by the whole process.
//
// They are fetched and renewed in the background, so no call here blocks. Only the first configured
// source is queried, so a failure never falls back to another AWS identity. Errors name the source
// but contain no secret; errors from a credentials service are transient. Thread: any.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <string_view>

#include "base/clock.h"
#include "base/result.h"

namespace outrider {

/// The interval at which callers poll while credentials are being fetched.
inline constexpr std::chrono::milliseconds kAwsPollInterval{10};

struct AwsCredentials {
  std::string access_key_id;
  std::string secret_access_key;
  std::string session_token;
  std::optional<WallTime> expires_at = {};
};

/// The version of aws-c-auth, or empty in a build without it.
std::string_view aws_library_version();

/// Fails if this build lacks aws-c-auth. `setting` names the option that requires the library.
Result<> require_aws_library(const std::string& setting);

/// Returns the credentials, or nullopt while they are being fetched. Without a profile the search
/// order is: keys in the environment, web identity, AWS_PROFILE or the default profile, container,
/// instance. A build without aws-c-auth supports only keys in the environment.
Result<std::optional<AwsCredentials>> poll_aws_credentials(const std::string& profile);

/// Makes the next poll refetch the credentials, after AWS has refused them.
void renew_aws_credentials(const std::string& profile);

}  // namespace outrider
