#include "commands/verify/resender.h"

#include <fmt/format.h>

#include <cstdio>
#include <utility>

#include "commands/verify/packing.h"
#include "core/route/outbox_layout.h"
#include "postgres/client/sql_text.h"
#include "postgres/snapshot/row_identity.h"
#include "service/pipeline/republish.h"

namespace outrider::verify {

Resender::Resender(const PipelineConfig& config, const Options& options, Activity& activity,
                   Log& log)
    : config_(config),
      options_(options),
      activity_(activity),
      log_(log),
      selected_(options.spill_directory, [&activity] { return activity.advance(0); }) {}

Result<> Resender::consider(const Row& row, Verdict verdict, bool may_compact) {
  const bool missing = verdict.status == Status::missing;
  // Never resend a row whose record may lie behind an open Kafka transaction, since a later run can
  // tell. Nor one that was either delivered or given up.
  const bool may_be_missing =
      verdict.status == Status::undecidable && verdict.reason != Reason::open_transaction &&
      verdict.reason != Reason::perhaps_discarded && verdict.reason != Reason::receipt_alone;
  if (!options_.republish_missing ||
      !(missing || (may_be_missing && options_.include_undecidable))) {
    return {};
  }
  if (may_compact && !options_.allow_compacted) {
    ++counts_.held_back;
    return {};
  }
  ++counts_.selected;
  if (missing) ++counts_.selected_missing;
  return selected_.add(
      Packer().ordered(row.facts.table).value(htobe64(row.facts.rank)).text(row.identity).bytes());
}

Result<> Resender::run(const std::vector<PagedTable>& tables, std::size_t listed) {
  if (counts_.selected == 0) return {};
  activity_.begin("republishing", counts_.selected);
  std::uint32_t table = 0;
  std::vector<std::string> keys;
  const auto send_keys = [&]() -> Result<> {
    Result<> sent = send(tables[table], std::exchange(keys, {}));
    if (sent || table < listed || sent.error().kind != ErrorKind::configuration) return sent;
    fmt::print(stderr, "outrider: warning: cannot republish rows of {}: {}\n",
               quote_table_name(tables[table].name), describe(sent.error()));
    return {};
  };
  const auto collect = [&](std::string_view bytes) -> Result<> {
    Unpacker entry(bytes);
    const std::uint32_t next_table = entry.ordered();
    if (!keys.empty() && (next_table != table || keys.size() == kBatchRows)) {
      OUTRIDER_TRY(send_keys());
    }
    table = next_table;
    entry.value<std::uint64_t>();  // The rank has done its work.
    keys.emplace_back(entry.text());
    return {};
  };
  OUTRIDER_TRY(selected_.drain(collect));
  return send_keys();
}

Result<> Resender::send(const PagedTable& table, const std::vector<std::string>& keys) {
  RepublishOrder order;
  order.where = "(" + join(identity_columns(table), ",") + ") IN ((" + join(keys, "),(") + "))";
  order.are_missed = true;
  order.table = quote_table_name(table.name);
  OUTRIDER_TRY(const auto republish, Republish::create(activity_.loop(), log_, activity_.clock(),
                                                       config_, nullptr, order));
  RepublishProgress before;
  MonoTime progress_at = activity_.now().mono;
  for (;;) {
    const Now now = activity_.now();
    republish->turn(now);
    RepublishProgress after = republish->progress();
    const std::uint64_t delivered = after.delivered - before.delivered;
    const std::uint64_t refused = after.refused - before.refused;
    counts_.republished += delivered;
    counts_.refused += refused;
    counts_.behind_parked_key += after.held - before.held;
    if (after.done)
      return after.error ? Result<>(fail(*after.error)) : activity_.advance(delivered);
    if (delivered + refused > 0) progress_at = now.mono;
    if (now.mono - progress_at >= std::chrono::seconds(options_.timeout_seconds)) {
      return fail(ErrorKind::transient,
                  "republishing made no progress for " + std::to_string(options_.timeout_seconds) +
                      " s" + (after.waiting ? ": " + describe(after.waiting) : ""),
                  "run the command again when that is fixed; it sends only what is still missing");
    }
    before = std::move(after);
    OUTRIDER_TRY(activity_.advance(delivered));
    OUTRIDER_TRY(activity_.wait(republish->deadline()));
  }
}

}  // namespace outrider::verify
