// SqsCall is one signed request to SQS, wrapping a libcurl easy handle.
//
// It follows no redirect. Only HTTPS goes through a proxy (https_proxy, no_proxy). It runs on its
// owner's thread. A response larger than kSqsReplyBytesMax fails the request.
#pragma once

#include <chrono>
#include <cstddef>
#include <memory>
#include <string>
#include <string_view>

#include "outrider/aws/credentials.h"
#include "outrider/base/ca_certificates.h"
#include "outrider/base/result.h"
#include "sinks/sqs/sqs_answer.h"
#include "sinks/sqs/sqs_target.h"

struct curl_slist;

namespace outrider {

inline constexpr std::size_t kSqsReplyBytesMax = std::size_t{256} << 10U;

/// Initialises libcurl. Returns the CA certificates from AWS_CA_BUNDLE, or else the system's.
Result<CaCertificates> prepare_sqs_calls();

/// Returns the AWS credentials, or nullopt while they are being fetched. Fails if they contain
/// characters that would break an HTTP header.
Result<std::optional<AwsCredentials>> poll_sqs_credentials(const SqsTarget& target);

/// Builds a SendMessageBatch body. An empty batch probes the login and queue, and stores nothing.
std::string sqs_batch_body(std::string_view queue_url, std::string_view entries = {});

class SqsCall {
 public:
  SqsCall(const SqsTarget& target, const CaCertificates& authorities,
          const AwsCredentials& credentials, std::string_view action, std::string body);
  ~SqsCall();
  SqsCall(const SqsCall&) = delete;
  SqsCall& operator=(const SqsCall&) = delete;

  void* handle() const { return handle_; }
  /// Sets this request's timeout, overriding sqs.timeout_ms.
  void set_timeout(std::chrono::milliseconds timeout);

  /// Returns the reply after libcurl has ended the transfer with CURLcode `code`.
  SqsReply finish(int code);

  /// Runs the request, blocking until it ends.
  SqsReply perform();

 private:
  void add_header(const std::string& line);

  void* handle_;
  curl_slist* headers_ = nullptr;
  std::string body_;
  std::string answer_;
};

}  // namespace outrider
