#include "service/observe/metrics.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cctype>
#include <map>
#include <sstream>
#include <string>
#include <string_view>
#include <vector>

namespace outrider {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::Not;

bool is_name_char(char c) {
  return std::isalnum(static_cast<unsigned char>(c)) != 0 || c == '_' || c == ':';
}

/// Length of the series (a name, then perhaps labels in braces) that a sample line begins with.
std::size_t series_length(std::string_view line) {
  std::size_t end = 0;
  while (end < line.size() && is_name_char(line[end])) ++end;
  if (end == 0 || end == line.size() || line[end] != '{') return end;
  bool quoted = false;
  for (++end; end < line.size(); ++end) {
    if (quoted && line[end] == '\\') {
      ++end;
      if (end == line.size() ||
          std::string_view("\\\"n").find(line[end]) == std::string_view::npos) {
        return 0;
      }
    } else if (line[end] == '"') {
      quoted = !quoted;
    } else if (!quoted && line[end] == '}') {
      return end + 1;
    } else if (!quoted && !is_name_char(line[end]) && line[end] != '=' && line[end] != ',') {
      return 0;
    }
  }
  return 0;
}

bool is_comment(std::string_view line) {
  if (line.starts_with("# HELP ")) return true;
  return line.starts_with("# TYPE ") &&
         (line.ends_with(" counter") || line.ends_with(" gauge") || line.ends_with(" histogram"));
}

/// Value by series, as a scraper would read them; a line that is none fails the test.
std::map<std::string, std::string> series(const std::string& text) {
  std::map<std::string, std::string> result;
  std::istringstream lines(text);
  for (std::string line; std::getline(lines, line);) {
    if (is_comment(line)) continue;
    const std::size_t end = series_length(line);
    const std::string value = end == 0 || end == line.size() ? "" : line.substr(end + 1);
    EXPECT_TRUE(end != 0 && line[end] == ' ' && !value.empty()) << line;
    EXPECT_EQ(value.find(' '), std::string::npos) << line;
    EXPECT_TRUE(result.emplace(line.substr(0, end), value).second) << line;
  }
  return result;
}

constexpr MetricType counter = MetricType::counter;
constexpr MetricType gauge = MetricType::gauge;
constexpr MetricType histogram = MetricType::histogram;
using Counts = std::vector<std::uint64_t>;

TEST(MetricsRegistry, PrintsEachKindWithHelpAndType) {
  MetricsRegistry registry;
  registry.add({counter, "outrider_b_total", "Things done."}).set({}, 3);
  registry.add({gauge, "outrider_a_bytes", "Bytes held."}).set({}, 2.5);
  registry.add({histogram, "outrider_c_seconds", "Time taken.", {}, {0.1, 1}})
      .set({}, Counts{1, 1, 1}, 5.55);
  EXPECT_EQ(registry.text(),
            "# HELP outrider_a_bytes Bytes held.\n"
            "# TYPE outrider_a_bytes gauge\n"
            "outrider_a_bytes 2.5\n"
            "# HELP outrider_b_total Things done.\n"
            "# TYPE outrider_b_total counter\n"
            "outrider_b_total 3\n"
            "# HELP outrider_c_seconds Time taken.\n"
            "# TYPE outrider_c_seconds histogram\n"
            "outrider_c_seconds_count 3\n"
            "outrider_c_seconds_sum 5.55\n"
            "outrider_c_seconds_bucket{le=\"0.1\"} 1\n"
            "outrider_c_seconds_bucket{le=\"1\"} 2\n"
            "outrider_c_seconds_bucket{le=\"+Inf\"} 3\n");
}

TEST(MetricsRegistry, SortsLabelSetsAndEscapesTheirValues) {
  MetricsRegistry registry;
  auto& family = registry.add({counter, "outrider_x_total", "X.", {"slot", "topic"}});
  family.set({"s", "b"}, 1);
  family.set({"s", "a\"\\\n\xFF"}, 2);
  EXPECT_THAT(registry.text(),
              HasSubstr("outrider_x_total{slot=\"s\",topic=\"a\\\"\\\\\\n\xEF\xBF\xBD\"} 2\n"
                        "outrider_x_total{slot=\"s\",topic=\"b\"} 1\n"));
  EXPECT_EQ(series(registry.text()).size(), 2U);
}

TEST(MetricsRegistry, RunsCollectCallbacksBeforeEachText) {
  MetricsRegistry registry;
  auto& family = registry.add({gauge, "outrider_turns", "Turns."});
  int turns = 0;
  const auto id = registry.on_collect([&] { family.set({}, ++turns); });
  EXPECT_EQ(series(registry.text()).at("outrider_turns"), "1");
  EXPECT_EQ(series(registry.text()).at("outrider_turns"), "2");
  registry.remove_on_collect(id);
  EXPECT_EQ(series(registry.text()).at("outrider_turns"), "2");
}

TEST(MetricsRegistry, ListsFamiliesForTheDocumentation) {
  MetricsRegistry registry;
  registry.add({histogram, "outrider_z_seconds", "Z.", {"topic"}, {1}});
  registry.add({gauge, "outrider_a", "A."});
  registry.add({counter, "outrider_m_total", "M.", {"slot", "reason"}});
  auto families = registry.families();
  ASSERT_EQ(families.size(), 3U);
  EXPECT_EQ(families[0].name, "outrider_a");
  EXPECT_STREQ(to_string(families[0].type), "gauge");
  EXPECT_EQ(families[1].help, "M.");
  EXPECT_THAT(families[1].labels, ElementsAre("slot", "reason"));
  EXPECT_STREQ(to_string(families[1].type), "counter");
  EXPECT_STREQ(to_string(families[2].type), "histogram");
}

TEST(MetricsRegistry, LeavesOutFamiliesWithoutAValue) {
  MetricsRegistry registry;
  registry.add({gauge, "outrider_unknown", "Never set."});
  registry.add({counter, "outrider_by_topic_total", "No topic yet.", {"topic"}});
  EXPECT_EQ(registry.text(), "");
}

TEST(MetricsRegistry, KeepsLargeCountersExact) {
  MetricsRegistry registry;
  registry.add({counter, "outrider_bytes_total", "Bytes."}).set({}, 1234567890123456.0);
  const auto value = series(registry.text()).at("outrider_bytes_total");
  EXPECT_EQ(std::stod(value), 1234567890123456.0);
}

TEST(MetricsRegistryDeathTest, RefusesOurOwnMistakes) {
  MetricsRegistry registry;
  registry.add({gauge, "outrider_a", "A."});
  EXPECT_DEATH(registry.add({counter, "outrider_a", "Again."}), "registered once");
  EXPECT_DEATH(registry.add({counter, "not a name", "B."}), "metric name");
  EXPECT_DEATH(registry.add({counter, "outrider_c_total", "C.", {"no-label"}}), "underscores");
  EXPECT_DEATH(registry.add({counter, "outrider_d_total", "two\nlines"}), "one plain line");
  auto& family = registry.add({counter, "outrider_e_total", "E.", {"a", "b"}});
  EXPECT_DEATH(family.set({"only one"}, 1), "one value for each label");
  auto& buckets = registry.add({histogram, "outrider_f_seconds", "F.", {}, {1}});
  EXPECT_DEATH(buckets.set({}, Counts{1}, 1), "a count for each bucket");
  EXPECT_DEATH(buckets.set({}, 1), "takes counts");
}

TEST(Counter, TakesAbsoluteTotalsAndNeverGoesBack) {
  MetricsRegistry registry;
  auto& family = registry.add({counter, "outrider_total", "T."});
  family.set({}, 0);
  EXPECT_EQ(series(registry.text()).at("outrider_total"), "0");
  family.set({}, 10);
  family.set({}, 7);
  EXPECT_EQ(series(registry.text()).at("outrider_total"), "10");
  family.set({}, 12);
  EXPECT_EQ(series(registry.text()).at("outrider_total"), "12");
}

TEST(CounterFamily, KeepsOneTotalForTheSameValues) {
  MetricsRegistry registry;
  auto& family = registry.add({counter, "outrider_total", "T.", {"topic"}});
  family.set({"a"}, 5);
  family.set({"a"}, 6);
  EXPECT_EQ(series(registry.text()).at("outrider_total{topic=\"a\"}"), "6");
}

TEST(CounterFamily, GoesOnWhenItsSourceCountsFromZeroAgain) {
  MetricsRegistry registry;
  auto& family = registry.add({counter, "outrider_total", "T.", {"pipeline", "topic"}});
  family.set_limit(2);
  for (const double total : {5, 2}) {
    family.set({"a", "x"}, total);
    family.set({"b", "x"}, total);
    family.set({"a", "over the limit"}, total);
    family.rebase("a");
  }
  const auto values = series(registry.text());
  EXPECT_EQ(values.at("outrider_total{pipeline=\"a\",topic=\"x\"}"), "7");
  EXPECT_EQ(values.at("outrider_total{pipeline=\"a\",topic=\"other\"}"), "7");
  EXPECT_EQ(values.at("outrider_total{pipeline=\"b\",topic=\"x\"}"), "5");
}

// A bug or an attacker that makes ten thousand topics must not make ten thousand series.
TEST(CounterFamily, CountsOneLabelSetOverTheLimitUnderOther) {
  MetricsRegistry registry;
  auto& family = registry.add({counter, "outrider_total", "T.", {"slot", "topic"}});
  family.set_limit(2);
  family.set({"s", "a"}, 1);
  family.set({"s", "b"}, 1);
  EXPECT_THAT(registry.text(), Not(HasSubstr("other")));
  family.set({"s", "c"}, 5);
  // Past kHiddenLabelSetsMax the sets share one total, so each reports one more than the last.
  std::size_t shared_total = 0;
  for (std::size_t sets = 1; sets <= 10000; ++sets) {
    const std::size_t total = sets < kHiddenLabelSetsMax ? 1 : ++shared_total;
    family.set({"s", "topic" + std::to_string(sets)}, static_cast<double>(total));
  }
  family.set({"s", "a"}, 2);
  const auto values = series(registry.text());
  EXPECT_EQ(values.size(), 3U);
  EXPECT_EQ(values.at("outrider_total{slot=\"s\",topic=\"a\"}"), "2");
  EXPECT_EQ(values.at("outrider_total{slot=\"s\",topic=\"other\"}"), "10005");
}

TEST(CounterFamily, AddsUpTheTotalsBehindOther) {
  MetricsRegistry registry;
  auto& family = registry.add({counter, "outrider_total", "T.", {"topic"}});
  family.set_limit(1);
  family.set({"a"}, 1);
  for (int scrape = 1; scrape <= 3; ++scrape) {
    family.set({"b"}, 10.0 * scrape);
    family.set({"c"}, 100.0 * scrape);
  }
  EXPECT_EQ(series(registry.text()).at("outrider_total{topic=\"other\"}"), "330");
}

TEST(CounterFamily, BoundsTheOtherSetsTooWhenLeadingLabelsVary) {
  MetricsRegistry registry;
  auto& family = registry.add({counter, "outrider_total", "T.", {"slot", "topic"}});
  family.set_limit(10);
  for (int i = 0; i < 1000; ++i) {
    family.set({"slot" + std::to_string(i), "t"}, 1);
  }
  const auto values = series(registry.text());
  EXPECT_EQ(values.size(), 21U);
  EXPECT_EQ(values.at("outrider_total{slot=\"other\",topic=\"other\"}"), "980");
}

TEST(Gauge, DisappearsWhenItsValueIsNotKnownAnyMore) {
  MetricsRegistry registry;
  auto& family = registry.add({gauge, "outrider_lag_bytes", "Lag.", {"slot"}});
  family.set({"a"}, 1);
  family.set({"b"}, 2);
  family.clear();
  family.set({"a"}, 3);
  EXPECT_EQ(series(registry.text()).size(), 1U);
  EXPECT_EQ(series(registry.text()).at("outrider_lag_bytes{slot=\"a\"}"), "3");
  family.clear();
  EXPECT_EQ(registry.text(), "");
  family.set({"b"}, 4);
  EXPECT_EQ(series(registry.text()).at("outrider_lag_bytes{slot=\"b\"}"), "4");
}

TEST(Gauge, SharesOtherOverTheLimit) {
  MetricsRegistry registry;
  auto& family = registry.add({gauge, "outrider_lag_bytes", "Lag.", {"slot"}});
  family.set_limit(1);
  family.set({"a"}, 1);
  family.set({"b"}, 2);
  family.set({"c"}, 3);
  EXPECT_EQ(series(registry.text()).at("outrider_lag_bytes{slot=\"other\"}"), "3");
  EXPECT_EQ(series(registry.text()).size(), 2U);
}

TEST(MetricsRegistry, ForgetsALabelValueAndFreesItsPlace) {
  MetricsRegistry registry;
  auto& counters = registry.add({counter, "outrider_total", "T.", {"pipeline", "topic"}});
  counters.set_limit(2);
  auto& gauges = registry.add({gauge, "outrider_level", "L.", {"pipeline"}});
  auto& histograms = registry.add({histogram, "outrider_seconds", "S.", {"pipeline"}, {1}});
  counters.set({"a", "x"}, 5);
  counters.set({"ab", "x"}, 6);
  counters.set({"a", "over the limit"}, 7);
  gauges.set({"a"}, 1);
  histograms.set({"a"}, Counts{1, 0}, 1);
  for (MetricFamily* family : {&counters, &gauges, &histograms}) family->forget("a");
  EXPECT_EQ(series(registry.text()).size(), 1U);
  counters.set({"a", "over the limit"}, 2);
  counters.set_limit(3);
  counters.set({"c", "x"}, 3);
  const auto values = series(registry.text());
  EXPECT_EQ(values.at("outrider_total{pipeline=\"a\",topic=\"over the limit\"}"), "2");
  EXPECT_EQ(values.at("outrider_total{pipeline=\"ab\",topic=\"x\"}"), "6");
  EXPECT_EQ(values.at("outrider_total{pipeline=\"c\",topic=\"x\"}"), "3");
}

TEST(Histogram, KeepsBucketsForEachLabelSet) {
  MetricsRegistry registry;
  auto& family = registry.add({histogram, "outrider_seconds", "S.", {"slot"}, {1, 2}});
  family.set_limit(1);
  family.set({"a"}, Counts{1, 1, 0}, 2);
  family.set({"b"}, Counts{0, 0, 1}, 9);
  family.set({"c"}, Counts{0, 0, 1}, 9);
  const auto values = series(registry.text());
  EXPECT_EQ(values.at("outrider_seconds_bucket{slot=\"a\",le=\"2\"}"), "2");
  EXPECT_EQ(values.at("outrider_seconds_count{slot=\"other\"}"), "2");
}

TEST(Histogram, IsRaisedToTotalsThatSomebodyElseKeeps) {
  MetricsRegistry registry;
  auto& family = registry.add({histogram, "outrider_seconds", "S.", {}, {1, 2}});
  family.set({}, Counts{1, 2, 3}, 20);
  family.set({}, Counts{1, 4, 3}, 23);
  const auto values = series(registry.text());
  EXPECT_EQ(values.at("outrider_seconds_bucket{le=\"1\"}"), "1");
  EXPECT_EQ(values.at("outrider_seconds_bucket{le=\"2\"}"), "5");
  EXPECT_EQ(values.at("outrider_seconds_count"), "8");
  EXPECT_EQ(values.at("outrider_seconds_sum"), "23");
}

}  // namespace
}  // namespace outrider
