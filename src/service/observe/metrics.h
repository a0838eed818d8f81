// MetricsRegistry: the numbers of the process, in Prometheus' text format.
//
// Rooms below `app` keep plain counters of their own; `app` registers families here once, and
// copies the snapshots in from a collect-callback, which runs before each scrape. A name or label
// that Prometheus would not take is our mistake and ends in OUTRIDER_CHECK; label *values* may be
// any bytes (invalid UTF-8 is replaced, over kLabelValueBytesMax cut).
// Limits: a family holds at most its limit of label sets; one more is counted under "other".
// Thread: loop. Units: seconds and bytes, named in the metric (Prometheus' naming rules).
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace outrider {

inline constexpr std::size_t kLabelSetsMax = 200;
inline constexpr std::size_t kLabelValueBytesMax = 256;
/// Past a family's limit this many sets still have a total of their own behind "other", so that
/// absolute totals add up there; later ones share one.
inline constexpr std::size_t kHiddenLabelSetsMax = 4096;

enum class MetricType : std::uint8_t { counter, gauge, histogram };

const char* to_string(MetricType type);

/// One family, as docs/reference/metrics.md lists it.
struct MetricInfo {
  MetricType type = MetricType::counter;
  std::string name;
  std::string help;
  std::vector<std::string> labels = {};
  /// The upper bounds of a histogram's buckets, ascending, without infinity.
  std::vector<double> bounds = {};
};

/// The series of one metric, each named by its label values in the order of the label names. The
/// last label should be the one that data decides (a topic): over the limit its value becomes
/// "other" first, and only then those of all labels.
class MetricFamily {
 public:
  using Labels = std::vector<std::string>;

  explicit MetricFamily(MetricInfo info) : info_(std::move(info)) {}

  /// Sets a gauge; under "other" it shows what was set last. Raises a counter to a total that
  /// somebody else counts; a smaller one changes nothing.
  void set(const Labels& labels, double value);
  /// Raises a histogram to counts that somebody else keeps: one for each bucket (not cumulated) and
  /// one for what lies behind the last bound.
  void set(const Labels& labels, std::span<const std::uint64_t> counts, double sum);
  /// No value of the gauge is known any more: each line disappears until its next set().
  void clear();
  /// The source of the sets with this first label counts from zero again: its next totals are
  /// added to what they show.
  void rebase(std::string_view first_label);
  /// Drops the sets with this first label.
  void forget(std::string_view first_label);
  /// A new limit of label sets; those that the family has stay.
  void set_limit(std::size_t limit) { limit_ = limit; }

 private:
  friend class MetricsRegistry;

  /// One number, or for a histogram one for each bucket and then the sum.
  using Numbers = std::vector<double>;
  struct Series {
    Numbers shown;   ///< Empty: no line.
    Numbers totals;  ///< The highest that its source has reported.
  };
  struct Hidden {
    Labels shown_as;
    Numbers totals = {};
  };

  Labels place_of(Labels labels) const;
  void raise(const Labels& labels, const Numbers& totals);

  MetricInfo info_;
  std::size_t limit_ = kLabelSetsMax;
  std::map<Labels, Series> series_;
  std::map<Labels, Hidden> hidden_;  ///< The totals behind "other".
};

class MetricsRegistry {
 public:
  /// Registers a family, once for each name. It lives as long as the registry.
  MetricFamily& add(MetricInfo info);

  /// Run before each text(), in the order of registration. What it refers to must outlive the
  /// registry or be taken out with remove_on_collect.
  std::uint64_t on_collect(std::function<void()> callback);
  void remove_on_collect(std::uint64_t id) { callbacks_.erase(id); }

  /// The exposition text (version 0.0.4), sorted by name and labels; families without a value are
  /// left out.
  std::string text();

  /// All families, sorted by name.
  std::vector<MetricInfo> families() const;

 private:
  std::map<std::string, MetricFamily> families_;
  std::map<std::uint64_t, std::function<void()>> callbacks_;
  std::uint64_t next_callback_ = 0;
};

/// The content type of MetricsRegistry::text().
inline constexpr std::string_view kMetricsContentType = "text/plain; version=0.0.4; charset=utf-8";

}  // namespace outrider
