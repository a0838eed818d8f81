// Doctor's check 37: reports whether logical decoding for this slot has spilled transactions to
// disk, and suggests a remedy.
#include <fmt/format.h>

#include <algorithm>
#include <bit>
#include <cstdint>
#include <string>

#include "base/text.h"
#include "commands/doctor/doctor_input.h"
#include "postgres/client/sql_text.h"

namespace outrider {
namespace {

constexpr std::int64_t kDecodingMegabyte = 1024 * 1024;
/// PostgreSQL's own default of logical_decoding_work_mem.
constexpr std::int64_t kUsualDecodingMb = 64;
/// Doctor does not know the server's memory, so it suggests no more than this.
constexpr std::int64_t kSuggestedDecodingMbMax = 4096;

const char* streaming_remedy(const DoctorInput& in) {
  if (slot_plugin(in) != "pgoutput") {
    return "move to a slot of pgoutput, which streams open transactions";
  }
  if (!in.pipeline.source.streaming) return "set source.streaming: true";
  return "if outbox_streaming_suspensions_total rises, publish only the outbox tables or raise "
         "source.streaming_bytes_max";
}

/// The logical_decoding_work_mem of the relay's WAL sender.
std::int64_t decoding_memory_bytes(const DoctorInput& in) {
  const std::int64_t own_mb = in.pipeline.source.decoding_work_mem_mb;
  return own_mb > 0 ? own_mb * kDecodingMegabyte : in.more.decoding_memory_bytes;
}

/// Returns a power of two above the present limit that holds the transaction with a quarter to
/// spare.
std::int64_t suggested_decoding_mb(std::int64_t transaction_bytes, std::int64_t present_bytes) {
  const std::int64_t bytes = std::max(transaction_bytes + transaction_bytes / 4, present_bytes);
  const std::int64_t megabytes = std::max(bytes / kDecodingMegabyte + 1, kUsualDecodingMb);
  return static_cast<std::int64_t>(std::bit_ceil(static_cast<std::uint64_t>(megabytes)));
}

Fix spill_fix(const DoctorInput& in) {
  const std::int64_t memory = decoding_memory_bytes(in);
  const std::int64_t average = in.more.spilled_bytes / in.more.spilled_transactions;
  const std::string reset =
      "SELECT pg_stat_reset_replication_slot(" + quote_literal(in.pipeline.source.slot) + ")";
  const std::string others = fmt::format(
      "{}; or commit bulk jobs in parts (docs/guides/large-transactions.md)", streaming_remedy(in));
  // The server's count includes what was spilled before the user raised the limit.
  const bool was_raised =
      in.pipeline.source.decoding_work_mem_mb > 0 || memory > kUsualDecodingMb * kDecodingMegabyte;
  if (was_raised && average < memory) {
    return {FixKind::sql, reset,
            fmt::format("their average of {} fits into the present limit, so they may date from "
                        "before it was raised; this resets the count. If it rises again, raise the "
                        "limit further; or {}",
                        bytes_words(average), others)};
  }
  const std::int64_t suggested_mb = suggested_decoding_mb(average, memory);
  if (suggested_mb > kSuggestedDecodingMbMax) {
    return {FixKind::none, "",
            fmt::format("{}. To keep them off the disk, source.decoding_work_mem_mb would have to "
                        "take more than {} of the server's memory. {} resets the count",
                        others, bytes_words(average), reset)};
  }
  return {
      FixKind::config,
      fmt::format("pipelines.{}.source.decoding_work_mem_mb: {}", in.pipeline.name, suggested_mb),
      fmt::format("this holds their average of {}, but lets the relay's WAL sender take about {} "
                  "of the server's memory. If the server cannot spare that: {}. {} resets the "
                  "count",
                  bytes_words(average), bytes_words(suggested_mb * kDecodingMegabyte), others,
                  reset)};
}

}  // namespace

Outcome check_spills(const DoctorInput& in) {
  const DoctorFacts& facts = in.more;
  const std::string memory = bytes_words(decoding_memory_bytes(in));
  const char* limit = in.pipeline.source.decoding_work_mem_mb > 0 ? "source.decoding_work_mem_mb"
                                                                  : "logical_decoding_work_mem";
  if (facts.spilled_transactions == 0) {
    return passed(fmt::format("none was spilled to disk; {} is {}", limit, memory));
  }
  return {Verdict::warn,
          fmt::format("the server has spilled {} to disk for {} transaction{}, and {} is {}; "
                      "events waited meanwhile, and none was lost",
                      bytes_words(facts.spilled_bytes), facts.spilled_transactions,
                      facts.spilled_transactions == 1 ? "" : "s", limit, memory),
          spill_fix(in)};
}

}  // namespace outrider
