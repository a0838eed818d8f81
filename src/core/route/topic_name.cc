#include "core/route/topic_name.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/text.h"
#include "base/utf8.h"

namespace outrider {
namespace {

constexpr std::size_t kShownBytesMax = 80;
/// AMQP's "short string", which exchanges and routing keys are.
constexpr std::size_t kPlainNameBytesMax = 255;

constexpr bool is_topic_character(char c) {
  return is_alnum(c) || c == '.' || c == '_' || c == '-';
}

/// "U+00E9" for the character at the start of `text`, "byte 0xFF" where there is none.
std::string character_code(std::string_view text) {
  const Utf8Character first = front_character(text);
  return text.starts_with(first.bytes)
             ? fmt::format("U+{:04X}", first.code)
             : fmt::format("byte 0x{:02X}", static_cast<unsigned char>(text.front()));
}

/// Names the character at `at`, and says where it is.
std::string contained_character(std::string_view topic, std::size_t at) {
  const char c = topic[at];
  const std::string name = c == ' '              ? "a space"
                           : c > ' ' && c <= '~' ? fmt::format("'{}'", c)
                                                 : character_code(topic.substr(at));
  return "it contains " + name +
         (at == 0 ? " at the start" : " after \"" + shown(topic.substr(0, at)) + "\"");
}

std::string length_fault(std::string_view topic, std::size_t bytes_max) {
  if (topic.size() <= bytes_max) {
    return {};
  }
  return "it has " + std::to_string(topic.size()) + " bytes, more than " +
         std::to_string(bytes_max);
}

/// Topics are also labels of metrics and words of log lines. RabbitMQ drops line breaks from names.
std::string plain_name_fault(std::string_view topic) {
  if (!is_utf8(topic)) {
    return "it is not UTF-8";
  }
  const auto* bad = std::ranges::find_if(
      topic, [](char c) { return static_cast<unsigned char>(c) < 0x20 || c == 0x7F; });
  if (bad != topic.end()) {
    const auto at = static_cast<std::size_t>(bad - topic.begin());
    return contained_character(topic, at) + ", which is a control character";
  }
  return length_fault(topic, kPlainNameBytesMax);
}

}  // namespace

std::string topic_name_fault(std::string_view topic, SinkKind sink) {
  if (topic.empty()) {
    return "it is empty";
  }
  if (!capabilities_of(sink).strict_topic_names) {
    return plain_name_fault(topic);
  }
  if (topic == "." || topic == "..") {
    return "\".\" and \"..\" are reserved names";
  }
  auto bad = std::find_if_not(topic.begin(), topic.end(), is_topic_character);
  if (bad != topic.end()) {
    auto at = static_cast<std::size_t>(bad - topic.begin());
    return contained_character(topic, at) + "; Kafka allows only a-z, A-Z, 0-9, '.', '_' and '-'";
  }
  return length_fault(topic, kTopicBytesMax);
}

std::string shown(std::string_view text) {
  std::string out;
  for (char c : text.substr(0, kShownBytesMax)) {
    auto byte = static_cast<unsigned char>(c);
    if (byte < 0x20 || byte > 0x7E || c == '"' || c == '\\') {
      out += fmt::format("\\x{:02X}", byte);
    } else {
      out += c;
    }
  }
  return text.size() > kShownBytesMax ? out + "..." : out;
}

bool TopicSet::contains(std::string_view topic) {
  if (last_found_ != nullptr && *last_found_ == topic) {
    return true;
  }
  const auto found = topics_.find(topic);
  last_found_ = found == topics_.end() ? nullptr : &*found;
  return last_found_ != nullptr;
}

Result<> TopicSet::check(std::string_view topic) {
  if (contains(topic)) {
    return {};
  }
  if (std::string fault = topic_name_fault(topic, sink_); !fault.empty()) {
    return fail(ErrorKind::poison, "\"" + shown(topic) + "\" is not a valid topic name: " + fault,
                std::string("make route.pattern and route.replacement give a name that ") +
                    words_of(sink_).name + " allows, or insert the event again with another value");
  }
  if (topics_.size() >= topics_max_) {
    over_limit_ = topic;
    return fail(ErrorKind::poison,
                "topic \"" + shown(topic) + "\" would be one more than route.topics_max allows (" +
                    std::to_string(topics_max_) + ")",
                "raise route.topics_max if so many topics are meant, else correct the route "
                "column's values",
                kTooManyTopics);
  }
  return {};
}

Result<> TopicSet::assign(Result<std::string_view> routed, std::string_view& topic) const {
  if (!routed && routed.error().code == kTooManyTopics) topic = over_limit_;
  OUTRIDER_TRY(topic, std::move(routed));
  return {};
}

Result<> TopicSet::add(std::string_view topic) {
  if (!contains(topic)) {
    OUTRIDER_TRY(check(topic));
    topics_.emplace(topic);
  }
  return {};
}

void TopicSet::remove(std::string_view topic) {
  last_found_ = nullptr;
  if (const auto found = topics_.find(topic); found != topics_.end()) {
    topics_.erase(found);
  }
}

}  // namespace outrider
