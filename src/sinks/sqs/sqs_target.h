// SqsTarget: the `sqs` section, checked: where requests go, and which queue a topic has.
//
// No I/O; the region may come from the environment. Errors are `configuration`, and quote no URL,
// since a wrong one may hold a password.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "outrider/base/result.h"
#include "outrider/config/config.h"

namespace outrider {

inline constexpr std::size_t kSqsQueueNameMax = 80;

struct SqsTarget {
  static Result<SqsTarget> of(const SqsConfig& config);

  /// Returns nullopt if the topic makes the queue's name too long.
  std::optional<std::string> queue_url(std::string_view topic) const;
  /// The queue used to probe the login. With one queue per topic, it need not exist.
  std::string login_queue_url() const { return queue_url("t").value_or(""); }

  SqsConfig config;
  std::string endpoint;  ///< scheme://host[:port]
  std::string region;
  bool per_topic = false;
  bool fifo = false;
};

/// The poison error for a topic that has no queue_url().
Error sqs_name_too_long(std::string_view topic);

/// The last segment of a queue's URL.
std::string_view sqs_queue_name(std::string_view url);

/// Whether SQS takes the text as a group id.
bool is_sqs_group_id(std::string_view text);

Result<> check_sqs_config(const SqsConfig& config);

/// The endpoint for display, or empty if the configuration is invalid.
std::string sqs_endpoint_text(const SqsConfig& config);

}  // namespace outrider
