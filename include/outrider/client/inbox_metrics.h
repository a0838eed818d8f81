// outrider::prometheus_text(): an inbox's statistics in Prometheus's text format.
//
// The service serves or writes the text itself. It needs no Kafka library, and does not depend on
// the locale. Pure.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "outrider/client/inbox_options.h"

namespace outrider {
namespace client_detail {

/// Prometheus wants each metric described once, with all its samples behind that.
class MetricsText {
 public:
  /// The metrics that follow are this consumer's. Each consumer gives them in the same order.
  void begin(std::string_view consumer) {
    next_ = 0;
    labels_ = "{consumer=\"";
    for (const char byte : consumer) {
      if (byte == '"' || byte == '\\' || byte == '\n') labels_ += '\\';
      labels_ += byte == '\n' ? 'n' : byte;
    }
    labels_ += "\"} ";
  }

  void counter(const std::string& name, const char* help, std::uint64_t value) {
    add(name + "_total", "counter", help, std::to_string(value));
  }

  void gauge(const std::string& name, const char* help, std::int64_t value) {
    add(name, "gauge", help, std::to_string(value));
  }

  void age(const std::string& name, const char* help, std::chrono::milliseconds value) {
    const std::string thousandths = std::to_string(1'000 + value.count() % 1'000).substr(1);
    add(name + "_seconds", "gauge", help,
        std::to_string(value.count() / 1'000) + "." + thousandths);
  }

  std::string text() const {
    std::string all;
    for (const std::string& family : families_) all += family;
    return all;
  }

 private:
  void add(const std::string& suffix, const char* type, const char* help,
           const std::string& value) {
    const std::string name = "outrider_inbox_" + suffix;
    if (next_ == families_.size()) {
      families_.push_back("# HELP " + name + " " + help + "\n# TYPE " + name + " " + type + "\n");
    }
    families_[next_++] += name + labels_ + value + "\n";
  }

  std::string labels_;
  std::vector<std::string> families_;
  std::size_t next_ = 0;
};

inline void add_metrics(MetricsText& metrics, const InboxStats& stats) {
  metrics.counter("processed", "Events that have taken effect.", stats.processed);
  metrics.counter("duplicates", "Records whose id was known.", stats.duplicates);
  metrics.counter("ignored", "Events whose type has no handler.", stats.ignored);
  metrics.counter("failures", "Failed tries that used up an attempt.", stats.failures);
  metrics.counter("postponed", "Failed tries that used up no attempt.", stats.postponed);
  metrics.counter("dead_letters", "Events that were set aside.", stats.dead_letters);
  metrics.counter("parked", "Events that were stored behind a dead letter.", stats.parked);
  metrics.counter("retried", "Stored letters that have taken effect.", stats.retried);
  metrics.counter("kafka_errors", "Errors that Kafka's client reported.", stats.kafka_errors);
  metrics.counter("offset_resets", "Gaps due to expired records.", stats.offset_resets);
  metrics.counter("remade_topics", "Gaps due to a topic made anew.", stats.remade_topics);
  metrics.counter("rewinds", "Partitions read again for a database that lagged.", stats.rewinds);
  metrics.gauge("healthy", "1 if events arrive and take effect.", stats.healthy ? 1 : 0);
  metrics.gauge("missing_topics", "Named topics that cannot be read.", stats.missing_topics);
  metrics.gauge("open_gaps", "Gaps that nobody has accepted, of all processes.", stats.open_gaps);
  metrics.gauge("broken_handlers", "Types whose handler counts as broken.", stats.broken_handlers);
  metrics.gauge("lag", "Records left in this process's partitions.", stats.lag);
  metrics.gauge("stored_letters", "Letters in the table, of all processes.", stats.stored_letters);
  metrics.gauge("parked_letters", "Stored letters that have not failed.", stats.parked_letters);
  metrics.age("blocked", "How long an event has held up its partition.", stats.blocked_for);
  metrics.age("kafka_silent", "How long a broker has not answered.", stats.kafka_silent_for);
  metrics.age("database_failing", "How long the database has failed.", stats.database_failing_for);
  metrics.age("oldest_letter_age", "The age of the oldest stored letter.", stats.oldest_letter_age);
}

}  // namespace client_detail

/// One page for several inboxes, each given by its consumer's name and its statistics. Every metric
/// begins with outrider_inbox_, and has the label `consumer`.
inline std::string prometheus_text(const std::vector<std::pair<std::string, InboxStats>>& inboxes) {
  client_detail::MetricsText metrics;
  for (const auto& [consumer, stats] : inboxes) {
    metrics.begin(consumer);
    client_detail::add_metrics(metrics, stats);
  }
  return metrics.text();
}

inline std::string prometheus_text(const InboxStats& stats, std::string_view consumer) {
  return prometheus_text({std::pair(std::string(consumer), stats)});
}

}  // namespace outrider
