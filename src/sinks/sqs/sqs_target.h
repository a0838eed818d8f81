// SqsTarget is the validated `sqs` configuration: the endpoint, the region and each topic's queue.
//
// It does no I/O, but may read the region from the environment. Invalid settings give
// `configuration` errors that never quote a URL, since a malformed URL may contain a password.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"
#include "config/config.h"

namespace outrider {

inline constexpr std::size_t kSqsQueueNameMax = 80;

struct SqsTarget {
  static Result<SqsTarget> of(const SqsConfig& config);

  /// Returns the URL of the topic's queue, or nullopt if the queue's name would be too long.
  std::optional<std::string> queue_url(std::string_view topic) const;
  /// Returns the queue URL with which the credentials are tested. If each topic has its own queue,
  /// this is a dummy queue that need not exist.
  std::string login_queue_url() const { return queue_url("t").value_or(""); }

  SqsConfig config;
  std::string endpoint;  ///< Where requests are sent, as scheme://host[:port].
  std::string region;
  bool per_topic = false;
  bool fifo = false;
};

/// Returns the `poison` (unsendable record) error for a topic whose queue name would exceed SQS's
/// length limit.
Error sqs_name_too_long(std::string_view topic);

/// Returns the queue's name, which is the last segment of its URL.
std::string_view sqs_queue_name(std::string_view url);

/// Returns true if `text` is a valid SQS MessageGroupId.
bool is_sqs_group_id(std::string_view text);

}  // namespace outrider
