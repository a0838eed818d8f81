// KafkaNews: turns what librdkafka and the brokers report into lines of the log and statistics.
//
// It only collects, since the client may report while another thread closes it. An error is logged
// once in ten seconds, and counted each time. Thread: that of the client's poll.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "outrider/client/detail/failure.h"
#include "outrider/client/detail/kafka.h"
#include "outrider/client/detail/partition_watch.h"

namespace outrider::client_detail {

class KafkaNews {
 public:
  struct Report {
    std::vector<std::string> log;
    std::uint64_t errors = 0;
    std::uint64_t offset_resets = 0;
    std::uint64_t remade_topics = 0;
  };

  void say(std::string line) { report_.log.push_back(std::move(line)); }

  void note_error(rd_kafka_resp_err_t code, const std::string& text) {
    constexpr std::chrono::seconds kQuiet{10};
    ++report_.errors;
    const auto now = InboxClock::now();
    const auto [last, is_first] = logged_at_.emplace(code, now);
    if (!is_first && now - last->second < kQuiet) return;
    last->second = now;
    say("Kafka: " + text);
  }

  void note_log_line(int level, std::string_view facility, const std::string& text) {
    constexpr int kWarning = 4;
    // librdkafka reports a failed connection as an error too.
    if (facility == "FAIL") return;
    // A reset that is due to an error has no other sign than this warning.
    if (facility == "OFFSET" && level <= kWarning && text.find("offset reset") != text.npos) {
      ++report_.offset_resets;
      say("EVENTS MAY BE MISSING, because the next record has expired or its topic was made anew; "
          "have the relay send that time's events again with \"outrider republish\", and those "
          "that "
          "are known will be skipped: " +
          text);
      return;
    }
    say("Kafka: " + text);
  }

  /// Returns the topics that were deleted and made anew since the last answer.
  std::vector<std::string> note_answer(const PartitionWatch::Answer& answer) {
    if (answer.error != RD_KAFKA_RESP_ERR_NO_ERROR) {
      note_error(answer.error, std::string("a broker does not answer (") +
                                   rd_kafka_err2str(answer.error) +
                                   "); events wait there, and the inbox keeps trying");
      if (!silent_since_) silent_since_ = answer.asked_at;
    } else if (std::exchange(silent_since_, std::nullopt)) {
      say("Kafka answers again");
    }
    std::vector<std::string> remade;
    for (const auto& [topic, id] : answer.topic_ids) {
      const std::string known = std::exchange(topic_ids_[topic], id);
      if (known.empty() || known == id) continue;
      remade.push_back(topic);
      ++report_.remade_topics;
      say("topic " + topic +
          " was deleted and made anew, so it is read from its beginning; EVENTS MAY BE MISSING "
          "that "
          "the old topic still had, and those of the new one may have come out of order");
    }
    return remade;
  }

  Report take_report() { return std::exchange(report_, {}); }
  std::optional<InboxClock::time_point> silent_since() const { return silent_since_; }

 private:
  Report report_;
  std::map<rd_kafka_resp_err_t, InboxClock::time_point> logged_at_;
  std::optional<InboxClock::time_point> silent_since_;
  std::map<std::string, std::string> topic_ids_;
};

}  // namespace outrider::client_detail
