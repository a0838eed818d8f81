#include "base/aws/tokens.h"

#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

#include "base/aws/library.h"
#include "base/base64.h"
#include "base/percent_encoding.h"
#include "base/text.h"

namespace outrider {
namespace {

constexpr std::chrono::seconds kTokenLifetime{900};

/// The IPv4 and dual-stack domains of all AWS partitions.
constexpr std::string_view kAwsDomains[] = {".amazonaws.com",    ".api.aws",
                                            ".amazonaws.com.cn", ".api.amazonwebservices.com.cn",
                                            ".amazonaws.eu",     ".api.amazonwebservices.eu",
                                            ".c2s.ic.gov",       ".api.aws.ic.gov",
                                            ".sc2s.sgov.gov",    ".api.aws.scloud",
                                            ".cloud.adc-e.uk",   ".api.cloud-aws.adc-e.uk",
                                            ".csp.hci.ic.gov",   ".api.aws.hci.ic.gov"};

/// Returns the region in an AWS host name, or an empty string. The recognised forms are
/// sqs.REGION.api.aws, ….REGION.rds.amazonaws.com, ….sqs.REGION.vpce.amazonaws.com and
/// REGION.queue.amazonaws.com.
std::string region_in_host(std::string_view host) {
  std::string name = to_lower(host.substr(0, host.find(':')));
  if (name.ends_with('.')) name.pop_back();
  if (name == "queue.amazonaws.com") return "us-east-1";  // The legacy SQS endpoint.
  const auto* const domain = std::ranges::find_if(
      kAwsDomains, [&name](std::string_view each) { return name.ends_with(each); });
  if (domain == std::end(kAwsDomains)) return {};
  name.resize(name.size() - domain->size());
  const std::vector<std::string_view> labels = split_at(name, '.');
  std::string_view last = labels.back();
  if (labels.size() > 1 && (last == "rds" || last == "vpce" || last == "queue")) {
    last = labels[labels.size() - 2];
  }
  const bool is_region = std::ranges::count(last, '-') >= 2 && is_digit(last.back());
  return is_region ? std::string(last) : std::string();
}

AwsToken token_of(std::string value, const AwsCredentials& credentials, WallTime now) {
  const WallTime end = std::chrono::floor<std::chrono::seconds>(now) + kTokenLifetime;
  return {std::move(value), std::min(end, credentials.expires_at.value_or(end))};
}

}  // namespace

Result<std::string> find_aws_region(const std::string& configured, std::string_view host,
                                    const std::string& setting) {
  for (const std::string& region : {configured, region_in_host(host), aws_variable("AWS_REGION"),
                                    aws_variable("AWS_DEFAULT_REGION")}) {
    if (region.empty()) continue;
    if (is_alnum_or(region, "-")) return region;
    return fail(ErrorKind::configuration, "\"" + region + "\" is no AWS region",
                "set " + setting + " to a name such as eu-west-1");
  }
  return fail(ErrorKind::configuration,
              "the AWS region of \"" + std::string(host) + "\" is not known",
              "set " + setting + ", or AWS_REGION");
}

Result<AwsToken> sign_msk_token(const AwsCredentials& credentials, const std::string& region,
                                WallTime now) {
  const std::string host = "kafka." + region + ".amazonaws.com";
  OUTRIDER_TRY(
      const std::string target,
      presign({"kafka-cluster", region, host, "/?Action=kafka-cluster%3AConnect", kTokenLifetime},
              credentials, now));
  // Append the User-Agent parameter after signing the URL, as AWS's own MSK signers do.
  std::string value = base64("https://" + host + target + "&User-Agent=outrider", Base64::url_safe);
  value.erase(value.find_last_not_of('=') + 1);
  return token_of(std::move(value), credentials, now);
}

Result<AwsToken> sign_rds_token(const AwsCredentials& credentials, const RdsLogin& login,
                                WallTime now) {
  const std::string host = to_lower(login.host) + ":" + login.port;
  OUTRIDER_TRY(const std::string target,
               presign({"rds-db", login.region, host,
                        "/?Action=connect&DBUser=" + percent_encoded(login.user), kTokenLifetime},
                       credentials, now));
  return token_of(host + target, credentials, now);
}

}  // namespace outrider
