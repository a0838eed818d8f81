#include "base/aws/credentials.h"

#include <cstdlib>
#include <utility>

#include "base/aws/library.h"
#include "base/loop/background_cache.h"

namespace outrider {
namespace {

using CredentialCache = BackgroundCache<AwsCredentials>;

constexpr std::chrono::seconds kFetchTimeout{15};
constexpr std::chrono::seconds kFetchRetry{1};
/// Credentials without an expiry are reloaded after this time, in case they were rotated.
constexpr std::chrono::seconds kKeysLifetime{5};
/// Credentials are no longer used this long before they expire, so that a token signed with them is
/// still valid when it reaches the server.
constexpr std::chrono::seconds kExpiryMargin{5};

CredentialCache::Lease lease_of(AwsCredentials credentials) {
  using std::chrono::milliseconds;
  const WallTime now = SystemClock().now().wall;
  // When the instance metadata service cannot renew credentials, it returns expired ones that AWS
  // still accepts, so the expiry is ignored.
  if (credentials.expires_at && *credentials.expires_at - now < 2 * kExpiryMargin) {
    credentials.expires_at.reset();
  }
  if (!credentials.expires_at) return {std::move(credentials), kKeysLifetime, kKeysLifetime};
  const auto left = std::chrono::floor<milliseconds>(*credentials.expires_at - now - kExpiryMargin);
  return {std::move(credentials), left / 2, left};
}

void fetch_lease(const std::string& profile, const CredentialCache::Deliver& deliver) {
  fetch_aws_credentials(profile, [deliver](Result<AwsCredentials> found) {
    if (found) {
      deliver(lease_of(std::move(*found)));
    } else {
      deliver(fail(std::move(found).error()));
    }
  });
}

const CredentialCache& credential_cache() {
  static const CredentialCache cache(
      {.fetch = fetch_lease,
       .timeout = kFetchTimeout,
       .timeout_error = {ErrorKind::transient,
                         "cannot get AWS credentials: their source did not answer within " +
                             std::to_string(kFetchTimeout.count()) + " s",
                         "check the network to STS or the metadata endpoint, or credential_process",
                         ""},
       .retry_after = kFetchRetry});
  return cache;
}

}  // namespace

std::string aws_variable(const char* name) {
  const char* value = std::getenv(name);
  return value == nullptr ? "" : value;
}

Result<> require_aws_library(const std::string& setting) {
  if (!aws_library_version().empty()) return {};
  return fail(ErrorKind::configuration,
              setting + " asks for AWS IAM, but this outrider was built without aws-c-auth",
              "use a release (tarball, package or image), or build with -DOUTRIDER_AWS=ON");
}

Result<std::optional<AwsCredentials>> poll_aws_credentials(const std::string& profile) {
  return credential_cache().poll(profile);
}

void renew_aws_credentials(const std::string& profile) { credential_cache().renew(profile); }

}  // namespace outrider
