// AWS credentials from the usual sources, shared by the whole process.
//
// They are fetched and renewed in the background, so no call here waits. The first source that is
// configured is the only one asked: a failure never leads to another identity. Errors name the
// source and never a secret; they are transient where a service was asked. Thread: any.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <string_view>

#include "outrider/base/clock.h"
#include "outrider/base/result.h"

namespace outrider {

/// How often to ask again while credentials are being fetched.
inline constexpr std::chrono::milliseconds kAwsPollInterval{10};

struct AwsCredentials {
  std::string access_key_id;
  std::string secret_access_key;
  std::string session_token;
  std::optional<WallTime> expires_at = {};
};

/// Of aws-c-auth; empty in a build without it.
std::string_view aws_library_version();

/// Fails in a build without the library. `setting` is what asks for it.
Result<> require_aws_library(const std::string& setting);

/// Nothing while they are being fetched. Without a profile the order is: keys in the environment,
/// web identity, the profile of AWS_PROFILE or the default one, container, instance. A build
/// without the library knows only the first.
Result<std::optional<AwsCredentials>> poll_aws_credentials(const std::string& profile);

/// AWS has refused them: the next poll asks their source again.
void renew_aws_credentials(const std::string& profile);

}  // namespace outrider
