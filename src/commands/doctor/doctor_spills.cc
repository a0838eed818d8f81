// Doctor's check 37: reports whether logical decoding for this slot has spilled transactions to
// disk, and suggests a remedy.
#include <fmt/format.h>

#include <string>

#include "base/text.h"
#include "commands/doctor/doctor_input.h"
#include "postgres/client/sql_text.h"

namespace outrider {
namespace {

const char* streaming_remedy(const DoctorInput& in) {
  if (slot_plugin(in) != "pgoutput") {
    return "move to a slot of pgoutput, which streams open transactions";
  }
  if (!in.pipeline.source.streaming) return "set source.streaming: true";
  return "if outbox_streaming_suspensions_total rises, publish only the outbox tables or raise "
         "source.streaming_bytes_max";
}

}  // namespace

Outcome check_spills(const DoctorInput& in) {
  const DoctorFacts& facts = in.more;
  const std::string memory = bytes_words(facts.decoding_memory_bytes);
  if (facts.spilled_transactions == 0) {
    return passed("none was spilled to disk; logical_decoding_work_mem is " + memory);
  }
  return warned(
      fmt::format("the server has spilled {} to disk for {} transaction{} beyond "
                  "logical_decoding_work_mem ({}); events waited meanwhile, and none was lost",
                  bytes_words(facts.spilled_bytes), facts.spilled_transactions,
                  facts.spilled_transactions == 1 ? "" : "s", memory),
      fmt::format("{}; or commit bulk jobs in parts, or raise logical_decoding_work_mem for "
                  "role {} (docs/guides/large-transactions.md). SELECT "
                  "pg_stat_reset_replication_slot({}) resets the count",
                  streaming_remedy(in), quote_identifier(in.server.role),
                  quote_literal(in.pipeline.source.slot)));
}

}  // namespace outrider
