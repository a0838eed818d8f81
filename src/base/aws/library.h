// Wrappers around aws-c-auth that fetch AWS credentials and sign requests.
//
// A build with that library defines OUTRIDER_AWS_VERSION. In other builds, no_library.cc reads
// credentials from the environment, and signing fails. Thread: any.
#pragma once

#include <chrono>
#include <functional>
#include <string>

#include "base/aws/credentials.h"

namespace outrider {

/// Chooses a credential source and queries it. May block, and may call `done` from another thread.
void fetch_aws_credentials(const std::string& profile,
                           const std::function<void(Result<AwsCredentials>)>& done);

struct PresignRequest {
  std::string service;
  std::string region;
  std::string host;    ///< The value of the Host header.
  std::string target;  ///< Path and query of a GET, percent-encoded.
  std::chrono::seconds lifetime{};
};

/// Returns the request's target with the signature parameters appended.
Result<std::string> presign(const PresignRequest& request, const AwsCredentials& credentials,
                            WallTime now);

/// Returns the value of an environment variable, or an empty string if it is not set.
std::string aws_variable(const char* name);

}  // namespace outrider
