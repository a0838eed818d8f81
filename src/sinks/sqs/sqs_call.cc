#include "sinks/sqs/sqs_call.h"

#include <curl/curl.h>

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "outrider/base/check.h"
#include "outrider/base/json.h"
#include "outrider/net/curl_setup.h"

namespace outrider {
namespace {

constexpr long kConnectTimeoutMs = 10'000;

void set_connection(CURL* curl, const SqsTarget& target, const CaCertificates& authorities) {
  set_curl_url(
      curl, target.endpoint + "/",
      target.endpoint.starts_with("https:") ? ProxyUse::from_environment : ProxyUse::never);
  curl_easy_setopt(curl, CURLOPT_HTTP_VERSION, static_cast<long>(CURL_HTTP_VERSION_1_1));
  // Omit the CA directory if there is a CA file, or libcurl would parse the file for each
  // connection.
  set_curl_authorities(
      curl, authorities.file.empty() ? authorities : CaCertificates{authorities.file, {}});
  // Keep libcurl from blocking on its resolver thread if the request ends during a DNS look-up.
  curl_easy_setopt(curl, CURLOPT_QUICK_EXIT, 1L);
  curl_easy_setopt(curl, CURLOPT_TCP_KEEPALIVE, 1L);
  curl_easy_setopt(curl, CURLOPT_CONNECTTIMEOUT_MS, kConnectTimeoutMs);
  curl_easy_setopt(curl, CURLOPT_TIMEOUT_MS, static_cast<long>(target.config.timeout_ms));
}

}  // namespace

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

SqsCall::SqsCall(const SqsTarget& target, const CaCertificates& authorities,
                 const AwsCredentials& credentials, std::string_view action, std::string body)
    : handle_(curl_easy_init()), body_(std::move(body)) {
  OUTRIDER_CHECK(handle_ != nullptr, "libcurl is started and has memory");
  set_connection(handle_, target, authorities);
  // Do not disable the Expect header with "Expect:": libcurl 7 would sign it without sending it.
  add_header("Content-Type: application/x-amz-json-1.0");
  add_header("X-Amz-Target: AmazonSQS." + std::string(action));
  if (!credentials.session_token.empty()) {
    add_header("X-Amz-Security-Token: " + credentials.session_token);
  }
  curl_easy_setopt(handle_, CURLOPT_HTTPHEADER, headers_);
  curl_easy_setopt(handle_, CURLOPT_AWS_SIGV4, ("aws:amz:" + target.region + ":sqs").c_str());
  curl_easy_setopt(handle_, CURLOPT_USERNAME, credentials.access_key_id.c_str());
  curl_easy_setopt(handle_, CURLOPT_PASSWORD, credentials.secret_access_key.c_str());
  curl_easy_setopt(handle_, CURLOPT_POSTFIELDSIZE_LARGE, static_cast<curl_off_t>(body_.size()));
  curl_easy_setopt(handle_, CURLOPT_POSTFIELDS, body_.c_str());
  curl_easy_setopt(handle_, CURLOPT_WRITEFUNCTION, &append_curl_reply<kSqsReplyBytesMax>);
  curl_easy_setopt(handle_, CURLOPT_WRITEDATA, &answer_);
}

SqsCall::~SqsCall() {
  curl_easy_cleanup(handle_);
  curl_slist_free_all(headers_);
}

void SqsCall::set_timeout(std::chrono::milliseconds timeout) {
  curl_easy_setopt(handle_, CURLOPT_TIMEOUT_MS, static_cast<long>(timeout.count()));
}

void SqsCall::add_header(const std::string& line) {
  headers_ = curl_slist_append(headers_, line.c_str());
  OUTRIDER_CHECK(headers_ != nullptr, "libcurl has memory");
}

SqsReply SqsCall::finish(int code) {
  SqsReply reply;
  if (code == CURLE_OK) {
    curl_easy_getinfo(handle_, CURLINFO_RESPONSE_CODE, &reply.status);
    if (reply.status != 0) reply.body = std::move(answer_);
    return reply;
  }
  reply.network_failure = curl_network_failure(code);
  reply.timed_out = code == CURLE_OPERATION_TIMEDOUT;
  reply.untrusted = code == CURLE_PEER_FAILED_VERIFICATION || code == CURLE_SSL_CACERT_BADFILE;
  reply.body = code == CURLE_WRITE_ERROR ? "its answer is too large"
                                         : curl_easy_strerror(static_cast<CURLcode>(code));
  return reply;
}

SqsReply SqsCall::perform() { return finish(curl_easy_perform(handle_)); }

}  // namespace outrider
