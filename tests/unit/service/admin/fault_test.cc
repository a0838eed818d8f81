#include "service/admin/fault.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "commands/control/status_text.h"
#include "postgres/client/sqlstate.h"
#include "sinks/kafka/client/errors.h"

namespace outrider {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;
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
  facts.broker = connection_error(
      RD_KAFKA_RESP_ERR__TRANSPORT,
      "[thrd:127.0.0.1:9092/1]: 127.0.0.1:9092/1: Connect to ipv4#127.0.0.1:9092 failed: "
      "Connection refused (after 0ms)");
  facts.stall = transient("its leader sends no acknowledgement", "", "REQUEST_TIMED_OUT");
  return facts;
}

TEST(PipelineFault, AnOutageIsToldAndNotItsSymptom) {
  const FaultFacts facts = kafka_outage();
  const PipelineFault fault = explain_fault(facts).value();
  EXPECT_THAT(fault_message(fault, facts.since + std::chrono::seconds(42)),
              StartsWith("NOT READY for 42 s: Kafka is unreachable (127.0.0.1:9092: connection "
                         "refused). Waiting events are safe in PostgreSQL (11 MiB of WAL). To do"));
  EXPECT_EQ(fault.detail, describe(facts.broker));
}

TEST(PipelineFault, EventsAreSafeOnlyWhenThatIsKnown) {
  using enum EventSafety;
  const std::pair<EventSafety, void (*)(FaultFacts&)> cases[] = {
      {unknown, [](FaultFacts& f) { f.slot_health.reset(); }},
      {unknown, [](FaultFacts& f) { f.has_streamed = false; }},
      {unknown,
       [](FaultFacts& f) { f.source = classify_connect_failure("Connection refused", false); }},
      {unknown,
       [](FaultFacts& f) {
         f.stop_error = Error{ErrorKind::fatal, "new", {}, {}};
       }},
      {at_risk, [](FaultFacts& f) { f.slot_health->wal_status = "unreserved"; }},
      {may_be_missing, [](FaultFacts& f) { f.slot_health->wal_status = "lost"; }},
      {may_be_missing, [](FaultFacts& f) { f.slot_health->exists = false; }},
      {may_be_missing, [](FaultFacts& f) { f.source = with_gap(transient("any words")); }},
      {may_be_missing, [](FaultFacts& f) { f.stop_error = with_gap(transient("any words")); }},
      {unknown, [](FaultFacts& f) { f.source = transient("no table \"may be missing\""); }},
  };
  for (const auto& [expected, change] : cases) {
    FaultFacts facts = kafka_outage();
    change(facts);
    const PipelineFault fault = explain_fault(facts).value();
    EXPECT_EQ(fault.events, expected) << fault.safety;
    EXPECT_THAT(fault_message(fault, facts.since), Not(HasSubstr("safe")));
  }
}

TEST(PipelineFault, ARefusedLoginIsNotCalledAnOutage) {
  FaultFacts facts = kafka_outage();
  facts.broker = connection_error(RD_KAFKA_RESP_ERR__AUTHENTICATION,
                                  "sasl_ssl://k:9093/1: SASL authentication error: no");
  EXPECT_EQ(explain_fault(facts).value().cause, "Kafka refuses the relay's login");
}

TEST(PipelineFault, AStallKeepsItsCodeSideAndRemedy) {
  FaultFacts facts = kafka_outage();
  facts.broker.reset();
  facts.stall = on_side(ErrorSide::sink, transient("too few", "bring them back", "TOO_FEW"));
  const PipelineFault fault = explain_fault(facts).value();
  EXPECT_EQ(fault.code, "TOO_FEW");
  EXPECT_EQ(fault.side, ErrorSide::sink);
  EXPECT_EQ(fault.remedy, "bring them back");
}

TEST(PipelineFault, AnUnreachableServerIsNamedWithoutTheLibrarysText) {
  const auto cause_of = [](const char* text) {
    FaultFacts facts = kafka_outage();
    facts.source = classify_connect_failure(text, false, {"db:5432"});
    return explain_fault(facts).value().cause;
  };
  EXPECT_EQ(cause_of("server at \"db\" (10.0.0.1), port 5432 failed: No route to host"),
            "PostgreSQL is unreachable (db:5432: no route to the host)");
  EXPECT_THAT(cause_of("server at \"db\", port 5432 failed: FATAL: no such role"),
              Not(HasSubstr("unreachable")));
}

TEST(StatusText, BeginsWithTheWorstPipelineOnOneLine) {
  const auto status = JsonDom::parse(R"({"pipelines":[{"name":"a","ready":true},
      {"name":"b","ready":false,"paused_by_operator":true},
      {"name":"c","ready":false,"message":"x\ny"}]})");
  EXPECT_THAT(status_text(status.value()), StartsWith("pipeline c: x\\ny\n"));
}

}  // namespace
}  // namespace outrider
