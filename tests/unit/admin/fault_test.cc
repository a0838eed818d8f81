#include "admin/fault.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "admin/trouble_text.h"
#include "commands/status_text.h"

namespace outrider {
namespace {

using ::testing::HasSubstr;
using ::testing::StartsWith;

FaultFacts kafka_outage() {
  FaultFacts facts;
  facts.pipeline = "shop";
  facts.slot = "outrider";
  facts.has_streamed = true;
  SlotHealth& slot = facts.slot_health.emplace();
  slot.exists = true;
  slot.confirmed_lsn = Lsn::from_wire(1U << 20U);
  slot.wal_end = Lsn::from_wire(12U << 20U);
  facts.broker =
      "no connection to Kafka: 1/1 brokers are down; last: [thrd:127.0.0.1:9092/1]: "
      "127.0.0.1:9092/1: Connect to ipv4#127.0.0.1:9092 failed: Connection refused (after 0ms)";
  facts.stall = "partition 3: its leader sends no acknowledgement (REQUEST_TIMED_OUT)";
  return facts;
}

TEST(PipelineFault, AnOutageIsToldAndNotItsSymptom) {
  const FaultFacts facts = kafka_outage();
  const PipelineFault fault = explain_fault(facts).value();
  EXPECT_THAT(fault_message(fault, facts.since + std::chrono::seconds(42)),
              StartsWith("NOT READY for 42 s: Kafka is unreachable (127.0.0.1:9092: connection "
                         "refused). Waiting events are safe in PostgreSQL (11 MiB of WAL). To do"));
  EXPECT_EQ(fault.detail, facts.broker);
}

TEST(PipelineFault, EventsAreSafeOnlyWhenThatIsKnown) {
  using enum EventSafety;
  const std::pair<EventSafety, void (*)(FaultFacts&)> cases[] = {
      {unknown, [](FaultFacts& f) { f.slot_health.reset(); }},
      {unknown, [](FaultFacts& f) { f.has_streamed = false; }},
      {unknown, [](FaultFacts& f) { f.database = "Connection refused"; }},
      {unknown,
       [](FaultFacts& f) {
         f.stop_error = Error{ErrorKind::fatal, "new", {}, {}};
       }},
      {at_risk, [](FaultFacts& f) { f.slot_health->wal_status = "unreserved"; }},
      {may_be_missing, [](FaultFacts& f) { f.slot_health->wal_status = "lost"; }},
      {may_be_missing, [](FaultFacts& f) { f.slot_health->exists = false; }},
      {may_be_missing, [](FaultFacts& f) { f.database = "rows may be missing"; }},
  };
  for (const auto& [expected, change] : cases) {
    FaultFacts facts = kafka_outage();
    change(facts);
    const PipelineFault fault = explain_fault(facts).value();
    EXPECT_EQ(fault.events, expected) << fault.safety;
    EXPECT_FALSE(mentions(fault_message(fault, facts.since), "safe")) << fault.safety;
  }
}

TEST(PipelineFault, ARefusedLoginIsNotCalledAnOutage) {
  FaultFacts facts = kafka_outage();
  facts.broker = "no connection to Kafka: sasl_ssl://k:9093/1: SASL authentication error: no";
  EXPECT_EQ(explain_fault(facts).value().cause, "Kafka refuses the relay's login");
}

TEST(PipelineFault, AStallHasTheRemedyOfItsCode) {
  FaultFacts facts = kafka_outage();
  facts.broker.clear();
  facts.stall = "partition 0 has 1 of 3 replicas in sync (NOT_ENOUGH_REPLICAS)";
  EXPECT_THAT(explain_fault(facts).value().remedy, HasSubstr("replicas back"));
}

TEST(TroubleText, FindsTheAddressInTheTextOfEachLibrary) {
  EXPECT_EQ(network_failure_in("server at \"db\" (10.0.0.1), port 5432 failed: No route to host"),
            "db:5432: no route to the host");
  EXPECT_EQ(network_failure_in("[thrd:ssl://k:9093/bootstrap]: Failed to resolve 'k:9093'"),
            "k:9093: unknown host name");
  EXPECT_EQ(network_failure_in("RabbitMQ at \"[::1]:5672\": Couldn't connect to server"),
            "[::1]:5672: no connection");
  EXPECT_EQ(network_failure_in("server at \"db\", port 5432 failed: FATAL: no such role"), "");
}

TEST(StatusText, BeginsWithTheWorstPipelineOnOneLine) {
  const auto status = JsonDom::parse(R"({"pipelines":[{"name":"a","ready":true},
      {"name":"b","ready":false,"paused_by_operator":true},
      {"name":"c","ready":false,"message":"x\ny"}]})");
  EXPECT_THAT(status_text(status.value()), StartsWith("pipeline c: x\\ny\n"));
}

}  // namespace
}  // namespace outrider
