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
    std::uint64_t rewinds = 0;
  };

  void say(std::string line) { report_.log.push_back(std::move(line)); }

  void count(std::uint64_t Report::*counter) { ++(report_.*counter); }

  void note_error(rd_kafka_resp_err_t code, const std::string& text) {
    constexpr std::chrono::seconds kQuiet{10};
    ++report_.errors;
    const auto now = InboxClock::now();
    const auto [last, is_first] = logged_at_.emplace(code, now);
    if (!is_first && now - last->second < kQuiet) return;
    last->second = now;
    say("Kafka: " + text);
  }

  void note_log_line(std::string_view facility, const std::string& text) {
    // librdkafka reports a failed connection as an error too.
    if (facility != "FAIL") say("Kafka: " + text);
  }

  void note_answer(const PartitionWatch::Answer& answer) {
    if (answer.missing_topics) missing_topics_ = *answer.missing_topics;
    if (answer.error != RD_KAFKA_RESP_ERR_NO_ERROR) {
      note_error(answer.error, std::string("a broker does not answer (") +
                                   rd_kafka_err2str(answer.error) +
                                   "); events wait there, and the inbox keeps trying");
      if (!silent_since_) silent_since_ = answer.asked_at;
    } else if (std::exchange(silent_since_, std::nullopt)) {
      say("Kafka answers again");
    }
  }

  Report take_report() { return std::exchange(report_, {}); }
  std::optional<InboxClock::time_point> silent_since() const { return silent_since_; }
  const std::vector<std::string>& missing_topics() const { return missing_topics_; }

 private:
  Report report_;
  std::map<rd_kafka_resp_err_t, InboxClock::time_point> logged_at_;
  std::optional<InboxClock::time_point> silent_since_;
  std::vector<std::string> missing_topics_;
};

}  // namespace outrider::client_detail
