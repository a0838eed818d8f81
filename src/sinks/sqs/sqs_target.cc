#include "sinks/sqs/sqs_target.h"

#include <algorithm>

#include "base/aws/tokens.h"
#include "base/net/http_url.h"
#include "base/text.h"

namespace outrider {
namespace {

constexpr std::string_view kTopicMark = "${topic}";
constexpr std::string_view kFifoEnding = ".fifo";

std::optional<HttpUrl> split_url(std::string_view url) {
  std::optional<HttpUrl> parts = split_http_url(url);
  return parts && parts->user_info.empty() ? parts : std::nullopt;
}

bool is_queue_path(std::string_view path) {
  const std::string_view pattern = sqs_queue_name(path);
  std::string name = replace_all(pattern, kTopicMark, "t");
  if (name.size() > kSqsQueueNameMax) return false;
  if (name.ends_with(kFifoEnding)) name.resize(name.size() - kFifoEnding.size());
  return !name.empty() && is_alnum_or(name, "-_") &&
         is_alnum_or(path.substr(0, path.size() - pattern.size()), "/-_.");
}

Result<> check_group(const SqsTarget& target) {
  const std::string& group = target.config.message_group_id;
  if (group.empty()) return {};
  if (!target.fifo) {
    return fail(ErrorKind::configuration, "sqs.message_group_id needs a FIFO queue",
                "remove it, or name a queue that ends in .fifo");
  }
  if (is_sqs_group_id(group)) return {};
  return fail(ErrorKind::configuration, "sqs.message_group_id is not a valid group id",
              "use at most 128 ASCII letters, digits and punctuation marks");
}

}  // namespace

Result<SqsTarget> SqsTarget::of(const SqsConfig& config) {
  const std::optional<HttpUrl> queue = split_url(config.queue_url);
  if (!queue || !is_queue_path(queue->path)) {
    return fail(ErrorKind::configuration, "sqs.queue_url is not a queue URL",
                "write https://sqs.REGION.amazonaws.com/ACCOUNT/NAME, with a name of at most 80 "
                "letters, digits, - and _, which may hold ${topic} and end in .fifo");
  }
  const std::optional<HttpUrl> server =
      config.endpoint.empty() ? queue : split_url(config.endpoint);
  if (!server || (!config.endpoint.empty() && server->path.size() > 1)) {
    return fail(ErrorKind::configuration, "sqs.endpoint is not a server address",
                "write https://host or https://host:port, without a path");
  }
  SqsTarget target;
  target.config = config;
  target.endpoint = server->origin();
  target.per_topic = queue->path.find(kTopicMark) != std::string_view::npos;
  target.fifo = queue->path.ends_with(kFifoEnding);
  OUTRIDER_TRY(check_group(target));
  OUTRIDER_TRY(target.region, find_aws_region(config.aws_region, queue->host, "sqs.aws_region"));
  return target;
}

std::optional<std::string> SqsTarget::queue_url(std::string_view topic) const {
  std::string name(topic);
  std::ranges::replace_if(
      name, [](char c) { return !is_alnum(c) && c != '_'; }, '-');
  std::string url = replace_all(config.queue_url, kTopicMark, name);
  if (sqs_queue_name(url).size() > kSqsQueueNameMax) return std::nullopt;
  return url;
}

Error sqs_name_too_long(std::string_view topic) {
  return {ErrorKind::poison,
          "topic \"" + std::string(topic) + "\" gives a queue name of over 80 characters",
          "shorten the topic or sqs.queue_url", ""};
}

std::string_view sqs_queue_name(std::string_view url) { return url.substr(url.rfind('/') + 1); }

bool is_sqs_group_id(std::string_view text) {
  constexpr std::size_t kSizeMax = 128;
  return !text.empty() && text.size() <= kSizeMax &&
         std::ranges::all_of(text, [](char c) { return c > ' ' && c <= '~'; });
}

}  // namespace outrider
