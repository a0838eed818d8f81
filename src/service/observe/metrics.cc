#include "service/observe/metrics.h"

#include <prometheus/metric_family.h>
#include <prometheus/text_serializer.h>

#include <algorithm>
#include <limits>
#include <sstream>
#include <utility>

#include "base/check.h"
#include "base/text.h"
#include "service/observe/text_escape.h"

namespace outrider {
namespace {

constexpr const char* kOther = "other";

MetricFamily::Labels clean(MetricFamily::Labels labels) {
  for (std::string& value : labels) {
    value = valid_utf8(value, kLabelValueBytesMax);
  }
  return labels;
}

bool is_prometheus_name(std::string_view name) {
  return !name.empty() && !is_digit(name[0]) && is_alnum_or(name, "_");
}

bool has_first(const MetricFamily::Labels& labels, std::string_view value) {
  return !labels.empty() && labels.front() == value;
}

prometheus::MetricType library_type(MetricType type) {
  if (type == MetricType::histogram) return prometheus::MetricType::Histogram;
  return type == MetricType::gauge ? prometheus::MetricType::Gauge
                                   : prometheus::MetricType::Counter;
}

prometheus::ClientMetric library_metric(const MetricInfo& info, const MetricFamily::Labels& labels,
                                        const std::vector<double>& shown) {
  prometheus::ClientMetric metric;
  for (std::size_t i = 0; i < labels.size(); ++i) {
    metric.label.push_back({info.labels[i], labels[i]});
  }
  std::sort(metric.label.begin(), metric.label.end());
  // The serializer reads only the member of the family's type.
  metric.counter.value = metric.gauge.value = metric.histogram.sample_sum = shown.back();
  for (std::size_t i = 0; i + 1 < shown.size(); ++i) {
    metric.histogram.sample_count += static_cast<std::uint64_t>(shown[i]);
    const double bound =
        i < info.bounds.size() ? info.bounds[i] : std::numeric_limits<double>::infinity();
    metric.histogram.bucket.push_back({metric.histogram.sample_count, bound});
  }
  return metric;
}

}  // namespace

const char* to_string(MetricType type) {
  switch (type) {
    case MetricType::counter:
      return "counter";
    case MetricType::gauge:
      return "gauge";
    case MetricType::histogram:
      return "histogram";
  }
  return "untyped";
}

MetricFamily::Labels MetricFamily::place_of(Labels labels) const {
  OUTRIDER_CHECK(labels.size() == info_.labels.size(), "one value for each label name");
  if (series_.contains(labels) || series_.size() < limit_ || labels.empty()) {
    return labels;
  }
  labels.back() = kOther;
  // The labels before the last are the operator's; should even they be too many, all give way.
  if (series_.size() >= 2 * limit_ && !series_.contains(labels)) {
    std::fill(labels.begin(), labels.end(), kOther);
  }
  return labels;
}

void MetricFamily::raise(const Labels& labels, const Numbers& totals) {
  auto hidden = hidden_.find(labels);
  const Labels place = hidden == hidden_.end() ? place_of(labels) : hidden->second.shown_as;
  if (place != labels && hidden_.size() < kHiddenLabelSetsMax) {
    hidden = hidden_.try_emplace(labels, Hidden{place}).first;
  }
  Series& series = series_[place];
  Numbers& before = hidden == hidden_.end() ? series.totals : hidden->second.totals;
  before.resize(totals.size());
  series.shown.resize(totals.size());
  for (std::size_t i = 0; i < totals.size(); ++i) {
    if (totals[i] > before[i]) {
      series.shown[i] += totals[i] - before[i];
      before[i] = totals[i];
    }
  }
}

void MetricFamily::set(const Labels& labels, double value) {
  OUTRIDER_CHECK(info_.type != MetricType::histogram, "a histogram takes counts");
  if (info_.type == MetricType::counter) {
    raise(clean(labels), {value});
  } else {
    series_[place_of(clean(labels))].shown = {value};
  }
}

void MetricFamily::set(const Labels& labels, std::span<const std::uint64_t> counts, double sum) {
  OUTRIDER_CHECK(counts.size() == info_.bounds.size() + 1, "a count for each bucket");
  Numbers totals;
  for (const std::uint64_t count : counts) {
    totals.push_back(static_cast<double>(count));
  }
  totals.push_back(sum);
  raise(clean(labels), totals);
}

void MetricFamily::clear() {
  for (auto& [labels, series] : series_) {
    series.shown.clear();
  }
}

void MetricFamily::rebase(std::string_view first_label) {
  for (auto& [labels, series] : series_) {
    if (has_first(labels, first_label)) series.totals.clear();
  }
  for (auto& [labels, hidden] : hidden_) {
    if (has_first(labels, first_label)) hidden.totals.clear();
  }
}

void MetricFamily::forget(std::string_view first_label) {
  std::erase_if(series_, [=](const auto& each) { return has_first(each.first, first_label); });
  std::erase_if(hidden_,
                [=](const auto& each) { return has_first(each.second.shown_as, first_label); });
}

MetricFamily& MetricsRegistry::add(MetricInfo info) {
  OUTRIDER_CHECK(is_prometheus_name(info.name), "a valid metric name");
  OUTRIDER_CHECK(std::ranges::all_of(info.labels, is_prometheus_name),
                 "letters, digits and underscores");
  OUTRIDER_CHECK(info.help.find_first_of("\\\n") == std::string::npos, "help is one plain line");
  OUTRIDER_CHECK(std::is_sorted(info.bounds.begin(), info.bounds.end()), "bounds ascend");
  const std::string name = info.name;
  const auto [family, is_new] = families_.try_emplace(name, std::move(info));
  OUTRIDER_CHECK(is_new, "a family is registered once");
  return family->second;
}

std::uint64_t MetricsRegistry::on_collect(std::function<void()> callback) {
  callbacks_.emplace(next_callback_, std::move(callback));
  return next_callback_++;
}

std::string MetricsRegistry::text() {
  for (const auto& entry : callbacks_) {
    entry.second();
  }
  std::vector<prometheus::MetricFamily> families;
  for (const auto& [name, family] : families_) {
    const MetricInfo& info = family.info_;
    std::vector<prometheus::ClientMetric> metrics;
    for (const auto& [labels, series] : family.series_) {
      if (!series.shown.empty()) metrics.push_back(library_metric(info, labels, series.shown));
    }
    if (metrics.empty()) continue;
    std::sort(metrics.begin(), metrics.end(),
              [](const auto& left, const auto& right) { return left.label < right.label; });
    families.push_back({name, info.help, library_type(info.type), std::move(metrics)});
  }
  std::ostringstream out;
  prometheus::TextSerializer().Serialize(out, families);
  return out.str();
}

std::vector<MetricInfo> MetricsRegistry::families() const {
  std::vector<MetricInfo> result;
  for (const auto& [name, family] : families_) {
    result.push_back(family.info_);
  }
  return result;
}

}  // namespace outrider
