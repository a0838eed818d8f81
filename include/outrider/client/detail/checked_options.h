// The check of an inbox's options, which also settles those that depend on each other.
//
// Pure, but for a line in the log. A bad option is a std::invalid_argument.
#pragma once

#include <stdexcept>
#include <string>

#include "outrider/client/inbox_options.h"

namespace outrider::client_detail {

/// libpq and librdkafka would cut the text there, and use another name than was given.
inline void reject_nul(const std::string& option, const std::string& text) {
  if (text.find('\0') != std::string::npos) {
    throw std::invalid_argument("inbox option \"" + option + "\" contains a NUL byte: remove it");
  }
}

inline InboxOptions checked_options(InboxOptions options) {
  if (options.dsn.empty() || options.consumer.empty() || options.topics.empty() ||
      options.kafka.count("bootstrap.servers") == 0) {
    throw std::invalid_argument(
        "an inbox needs dsn, consumer, topics, kafka[\"bootstrap.servers\"] and a handler");
  }
  if (options.batch_events_max < 1 || options.dead_letters_in_a_row_max < 1 ||
      options.stored_letters_max < 1 || options.stored_bytes_max < 1) {
    throw std::invalid_argument(
        "batch_events_max, dead_letters_in_a_row_max, stored_letters_max and stored_bytes_max are "
        "at least 1");
  }
  if (options.keep_ids_for && *options.keep_ids_for < std::chrono::hours(1)) {
    throw std::invalid_argument(
        "keep_ids_for is less than an hour, so a record that comes again after a crash could take "
        "effect twice: give a time beyond the topics' retention, or leave it out");
  }
  reject_nul("dsn", options.dsn);
  reject_nul("consumer", options.consumer);
  reject_nul("dead_letter_topic", options.dead_letter_topic);
  for (const std::string& topic : options.topics) reject_nul("topics", topic);
  for (const auto& [name, value] : options.kafka) reject_nul("kafka", name + value);
  if (!options.log) options.log = [](const std::string&) {};
  if (options.kafka.at("bootstrap.servers").empty()) {
    options.log("kafka[\"bootstrap.servers\"] is empty, so no event will arrive");
  }
  if (!options.dead_letter_topic.empty()) options.dead_letter_table = false;
  if (!options.dead_letter_table) options.park_keys = false;
  return options;
}

}  // namespace outrider::client_detail
