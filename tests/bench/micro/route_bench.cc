#include <benchmark/benchmark.h>

#include <string>
#include <vector>

#include "core/route/record_mapper.h"
#include "micro/rows.h"
#include "micro/stream_bytes.h"

namespace outrider::bench {
namespace {

void route_row(benchmark::State& state) {
  const auto mapper = make_record_mapper(OutboxConfig{}, RouteConfig{});
  if (!mapper) {
    state.SkipWithError(mapper.error().message.c_str());
    return;
  }
  const Relation relation{1,
                          {"public", "outbox"},
                          {{"id", kUuidOid},
                           {"aggregate_type", kTextOid},
                           {"aggregate_id", kTextOid},
                           {"event_type", kTextOid},
                           {"payload", kJsonbOid}}};
  const std::string payload = json_payload();
  std::vector<ColumnValue> values;
  for (const std::string_view text : {kId, std::string_view("order"), std::string_view("17"),
                                      std::string_view("OrderPlaced"), std::string_view(payload)}) {
    values.push_back({ColumnValue::State::text, text});
  }
  MappedRow row;
  for (auto _ : state) {
    const Result<MapOutcome> outcome =
        (*mapper)->map(Insert{&relation, nullptr, values}, RowContext{}, row);
    if (!outcome) state.SkipWithError(outcome.error().message.c_str());
    benchmark::DoNotOptimize(row);
  }
  state.SetItemsProcessed(state.iterations());
}
BENCHMARK(route_row)->Apply(rows_wanted);

}  // namespace
}  // namespace outrider::bench
