#include "postgres/peers/pipeline_profile.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace outrider {
namespace {

PipelineConfig owning_pipeline() {
  PipelineConfig config;
  config.name = "orders";
  config.kafka.bootstrap_servers.raw = "a:9092,b:9092";
  return config;
}

/// The owner's profile has been stored and read again.
std::string objection_of(const PipelineConfig& owner, const PipelineConfig& file,
                         const std::vector<QualifiedName>& tables = {}) {
  const JsonDom stored = JsonDom::parse(PipelineProfile::of(owner).encode()).value_or(JsonDom());
  return objection_to(PipelineProfile::of(file), tables,
                      PipelineProfile::read(stored).value_or(PipelineProfile()));
}

TEST(PipelineProfile, AllowsANewNameOrAChangeButNotBoth) {
  PipelineConfig file = owning_pipeline();
  file.name = "shop";
  file.outbox.tables = {"outbox"};
  file.kafka.bootstrap_servers.raw = "b:9092, a:9092";
  EXPECT_EQ(objection_of(owning_pipeline(), file), "");
  file.outbox.filter.include = {"Paid"};
  file.kafka.bootstrap_servers.raw = "c:9092";
  EXPECT_EQ(objection_of(owning_pipeline(), file), "differs from it in name, filter, destination");
  file.name = "orders";
  EXPECT_EQ(objection_of(owning_pipeline(), file), "");
}

TEST(PipelineProfile, NeedsASharedTableAndTheSameKindOfDestination) {
  PipelineConfig owner = owning_pipeline();
  owner.outbox.tables = {"tenant_*.outbox"};
  PipelineConfig file = owning_pipeline();
  file.outbox.tables = {"*.outbox"};
  EXPECT_EQ(objection_of(owner, file, {{"public", "outbox"}}), "has none of its tables");
  EXPECT_EQ(objection_of(owner, file, {{"tenant_1", "outbox"}}), "");
  file.route.sink = SinkKind::webhook;
  EXPECT_EQ(objection_of(owner, file, {{"tenant_1", "outbox"}}), "has another kind of destination");
}

TEST(PipelineProfile, KeepsNoAddressAndIgnoresARotatedToken) {
  PipelineConfig owner = owning_pipeline();
  owner.route.sink = SinkKind::webhook;
  owner.webhook.url.raw = "https://hooks.test/in?token=first";
  PipelineConfig file = owner;
  file.webhook.url.raw = "https://hooks.test/in?token=second";
  EXPECT_THAT(PipelineProfile::of(file).differences(PipelineProfile::of(owner)),
              testing::IsEmpty());
  EXPECT_THAT(PipelineProfile::of(owner).encode(), testing::Not(testing::HasSubstr("hooks")));
}

Selection of_types(std::vector<std::string> include, std::vector<std::string> exclude = {}) {
  return {.tables = {"public.outbox"}, .filter = {std::move(include), std::move(exclude)}};
}

/// For each change, the number of the change with which its gap begins, or zero for no gap.
std::vector<int> gaps_of_changes(const std::vector<Selection>& selections) {
  SelectionHistory history;
  std::vector<int> gaps;
  for (std::size_t i = 1; i < selections.size(); ++i) {
    const std::optional<WallTime> since =
        history.change(selections[i - 1], selections[i], selections[i].rule().names(),
                       WallTime(std::chrono::microseconds(i)));
    gaps.push_back(static_cast<int>(since.value_or(WallTime()).time_since_epoch().count()));
    JsonWriter json;
    history.write(json);
    history = SelectionHistory::read(JsonDom::parse(json.json()).value_or(JsonDom()));
  }
  return gaps;
}

TEST(SelectionHistory, OpensAGapOnlyForEventsThatAreTakenBack) {
  using testing::ElementsAre;
  const Selection all = of_types({});
  const Selection orders = of_types({"Order*"});
  const Selection firm_orders = of_types({"Order*"}, {"*Draft"});
  EXPECT_THAT(gaps_of_changes({all, orders, orders, all, all}), ElementsAre(0, 0, 1, 0));
  EXPECT_THAT(gaps_of_changes({orders, all, orders}), ElementsAre(0, 0));
  EXPECT_THAT(gaps_of_changes({orders, firm_orders, orders}), ElementsAre(0, 1));
  EXPECT_THAT(gaps_of_changes({orders, firm_orders, all}), ElementsAre(0, 1));
  EXPECT_THAT(gaps_of_changes({all, orders, all, orders, all}), ElementsAre(0, 1, 0, 3));
  EXPECT_THAT(gaps_of_changes({orders, of_types({"OrderPaid"}), of_types({"OrderPaid", "Bill"})}),
              ElementsAre(0, 0));
}

TEST(SelectionHistory, CountsTablesAndMessagesToo) {
  const Selection one{.tables = {"a"}};
  for (const Selection& more :
       {Selection{.tables = {"a", "b"}}, Selection{.tables = {"a"}, .prefixes = {"outrider"}}}) {
    EXPECT_THAT(gaps_of_changes({one, more, one, more}), testing::ElementsAre(0, 0, 2));
  }
}

}  // namespace
}  // namespace outrider
