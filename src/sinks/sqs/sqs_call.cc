#include "sinks/sqs/sqs_call.h"

#include <curl/curl.h>

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "base/json.h"
#include "base/net/curl_setup.h"

namespace outrider {

Result<CaCertificates> prepare_sqs_calls() {
  OUTRIDER_TRY(start_curl());
  const char* const bundle = std::getenv("AWS_CA_BUNDLE");
  return trusted_authorities(bundle == nullptr ? "" : bundle);
}

Result<std::optional<AwsCredentials>> poll_sqs_credentials(const SqsTarget& target) {
  OUTRIDER_TRY(auto found, poll_aws_credentials(target.config.aws_profile));
  const auto is_visible = [](char c) { return c > ' ' && c <= '~'; };
  if (found && !std::ranges::all_of(found->access_key_id + found->session_token, is_visible)) {
    return fail(ErrorKind::configuration,
                "the AWS access key id or session token holds a blank or a line break",
                "remove it; a secret that was made from a file often ends in one");
  }
  return found;
}

std::string sqs_batch_body(std::string_view queue_url, std::string_view entries) {
  std::string body = R"({"QueueUrl":)" + json_quoted(queue_url) + R"(,"Entries":[)";
  body.reserve(body.size() + entries.size() + 2);
  body.append(entries).append("]}");
  return body;
}

std::unique_ptr<HttpCall> make_sqs_call(const SqsTarget& target, const CaCertificates& authorities,
                                        const AwsCredentials& credentials, std::string_view action,
                                        std::string body) {
  auto call = std::make_unique<HttpCall>(target.endpoint + "/", HttpTls{authorities},
                                         std::chrono::milliseconds(target.config.timeout_ms),
                                         kSqsReplyBytesMax);
  // Do not disable the Expect header with "Expect:": libcurl 7 would sign it without sending it.
  std::string headers = "Content-Type: application/x-amz-json-1.0\nX-Amz-Target: AmazonSQS.";
  headers.append(action).append("\n");
  if (!credentials.session_token.empty()) {
    headers += "X-Amz-Security-Token: " + credentials.session_token + "\n";
  }
  call->post(std::move(headers), std::move(body));
  CURL* const curl = call->handle();
  curl_easy_setopt(curl, CURLOPT_AWS_SIGV4, ("aws:amz:" + target.region + ":sqs").c_str());
  curl_easy_setopt(curl, CURLOPT_USERNAME, credentials.access_key_id.c_str());
  curl_easy_setopt(curl, CURLOPT_PASSWORD, credentials.secret_access_key.c_str());
  return call;
}

}  // namespace outrider
