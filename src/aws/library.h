// What the module needs of aws-c-auth.
//
// A build with the library defines OUTRIDER_AWS_VERSION; in any other, no_library.cc takes
// credentials from the environment and signs nothing. Thread: any.
#pragma once

#include <chrono>
#include <functional>
#include <string>

#include "outrider/aws/credentials.h"

namespace outrider {

/// Chooses a credential source and queries it. May block, and may call `done` from another thread.
void fetch_aws_credentials(const std::string& profile,
                           const std::function<void(Result<AwsCredentials>)>& done);

struct PresignRequest {
  std::string service;
  std::string region;
  std::string host;    ///< As in the Host header.
  std::string target;  ///< Path and query of a GET, percent-encoded.
  std::chrono::seconds lifetime{};
};

/// Returns the request's target with the signature parameters appended.
Result<std::string> presign(const PresignRequest& request, const AwsCredentials& credentials,
                            WallTime now);

/// Empty if the variable is not set.
std::string aws_variable(const char* name);

}  // namespace outrider
