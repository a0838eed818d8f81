// Builds the signed requests to SQS.
//
// A response larger than kSqsReplyBytesMax fails its request. Thread: any.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>

#include "base/aws/credentials.h"
#include "base/ca_certificates.h"
#include "base/result.h"
#include "sinks/sqs/sqs_answer.h"
#include "sinks/sqs/sqs_target.h"

namespace outrider {

inline constexpr std::size_t kSqsReplyBytesMax = std::size_t{256} << 10U;

/// Initialises libcurl. Returns the CA certificates from AWS_CA_BUNDLE, or else the system's.
Result<CaCertificates> prepare_sqs_calls();

/// Returns the AWS credentials, or nullopt while they are being fetched. Fails if they contain
/// characters that would break an HTTP header.
Result<std::optional<AwsCredentials>> poll_sqs_credentials(const SqsTarget& target);

/// Builds a SendMessageBatch body. An empty batch probes the login and queue, and stores nothing.
std::string sqs_batch_body(std::string_view queue_url, std::string_view entries = {});

std::unique_ptr<HttpCall> make_sqs_call(const SqsTarget& target, const CaCertificates& authorities,
                                        const AwsCredentials& credentials, std::string_view action,
                                        std::string body);

}  // namespace outrider
