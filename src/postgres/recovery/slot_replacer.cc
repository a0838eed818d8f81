#include "postgres/recovery/slot_replacer.h"

#include <fmt/core.h>

#include <chrono>
#include <random>
#include <utility>

#include "postgres/client/sql_text.h"
#include "postgres/client/sqlstate.h"
#include "postgres/preflight/preflight_judge.h"
#include "postgres/receipts/position_sql.h"
#include "postgres/receipts/receipt_registry.h"

namespace outrider {
namespace {

constexpr std::chrono::seconds kReplacerTimeout{30};
/// A promoted server may have no synchronous standby yet.
constexpr char kLocalCommit[] = "SET LOCAL synchronous_commit = local; ";

}  // namespace

bool replaces_before_stop(const PipelineConfig& config) {
  const DeliveryConfig& delivery = config.delivery;
  return delivery.witness && delivery.on_slot_lost != OnSlotLost::stop;
}

SlotReplacer::SlotReplacer(std::unique_ptr<SqlConnection> walsender, const PipelineConfig& config,
                           NoteSink note)
    : source_(config.source),
      wants_receipts_(wants_receipts(config)),
      note_(std::move(note)),
      runner_(std::move(walsender), Backoff(std::chrono::milliseconds(source_.reconnect_first_ms),
                                            std::chrono::milliseconds(source_.reconnect_max_ms),
                                            std::random_device{}())) {}

void SlotReplacer::begin(const std::optional<StoredPosition>& known) {
  runner_.close();
  state_ = State::busy;
  known_ = known ? std::optional(LostSlot::of(*known)) : std::nullopt;
  checkpoint_.reset();
  had_receipts_ = was_missing_ = false;
  failures_ = 0;
  new_slot_ = Lsn();
}

void SlotReplacer::cancel() {
  runner_.close();
  state_ = State::idle;
}

std::optional<MonoTime> SlotReplacer::deadline() const {
  if (state_ != State::busy) return std::nullopt;
  return runner_.idle() ? MonoTime{} : runner_.deadline();
}

void SlotReplacer::drive(Now now) {
  if (state_ != State::busy && runner_.closed()) return;
  Result<> driven = runner_.drive(now);
  if (driven && state_ == State::busy && runner_.idle()) {
    driven = send("IDENTIFY_SYSTEM", &SlotReplacer::on_identity, now);
  }
  if (!driven) {
    const Error& error = driven.error();
    runner_.back_off(now);
    if (error.code != kLockNotAvailable && ++failures_ >= (insists_ ? 1 : kFailuresMax)) {
      decline("each attempt has failed: " + error.message);
    } else {
      note_({LogLevel::warn, "the lost slot is not replaced yet", {{"error", describe(error)}}});
    }
  }
  if (!driven || state_ == State::idle) runner_.close();
}

void SlotReplacer::take_checkpoint(const std::optional<StoredPosition>& stored) {
  if (!stored) {
    runner_.close();
    return decline("there is no checkpoint that could hold its gap");
  }
  checkpoint_ = LostSlot::of(*stored);
  catalog_ = stored->catalog;
  had_receipts_ = stored->receipts_from != Lsn::max();
  state_ = State::busy;
}

/// Without `on_rows`, the next round of questions follows.
Result<> SlotReplacer::send(const std::string& sql, OnRows on_rows, Now now) {
  const auto timeout = std::chrono::milliseconds(source_.lock_timeout_ms) + kReplacerTimeout;
  return runner_.submit(sql, now, timeout, [this, on_rows](const Answer& answer, Now at) {
    if (answer.error) {
      return Result<>(fail(classify_server_error("cannot replace the slot", *answer.error)));
    }
    return on_rows != nullptr ? (this->*on_rows)(answer.rows, at) : Result<>();
  });
}

Result<> SlotReplacer::on_identity(const QueryResult& rows, Now now) {
  server_ = {};
  server_.system_id = rows.text(0, "systemid");
  server_.timeline = static_cast<std::uint32_t>(rows.number(0, "timeline").value_or(0));
  server_.wal_end = Lsn::parse(rows.text(0, "xlogpos")).value_or(Lsn());
  server_.facts.version_num = runner_.connection().server_version();
  return send(slot_statement(server_.facts.version_num, source_.slot), &SlotReplacer::on_slot, now);
}

Result<> SlotReplacer::on_slot(const QueryResult& rows, Now now) {
  take_slot(rows, server_.facts);
  const std::string sql = fmt::format(
      R"(SELECT pg_catalog.pg_is_in_recovery() AS in_recovery,
  setting AS keep_mb,
  EXISTS ({publication}) AS has_publication,
  {has_receipts} AS has_receipts
FROM pg_catalog.pg_settings
WHERE name = 'max_slot_wal_keep_size')",
      fmt::arg("publication", publication_statement(source_.publication)),
      fmt::arg("has_receipts", receipts_usable_sql()));
  return send(sql, &SlotReplacer::on_settings, now);
}

Result<> SlotReplacer::on_settings(const QueryResult& rows, Now now) {
  server_.facts.in_recovery = rows.is_true(0, "in_recovery");
  server_.facts.max_slot_wal_keep_mb = rows.number(0, "keep_mb").value_or(-1);
  server_.has_publication = rows.is_true(0, "has_publication");
  if (!wants_receipts_ || !rows.is_true(0, "has_receipts")) return take_next_step(now);
  return send(load_position_sql(source_.slot, false), &SlotReplacer::on_receipts, now);
}

Result<> SlotReplacer::on_receipts(const QueryResult& rows, Now now) {
  server_.is_registered = !rows.rows.empty();
  server_.receipts = LostSlot::take(rows);
  // The position that `init` stores names no server.
  if (server_.receipts && server_.receipts->system_id.empty()) server_.receipts.reset();
  return take_next_step(now);
}

Result<> SlotReplacer::take_next_step(Now now) {
  const std::optional<SlotFacts>& slot = server_.facts.slot;
  if (slot && !slot->is_invalidated()) return finish(*slot, now);
  was_missing_ = true;
  std::optional<LostSlot> lost = server_.receipts ? server_.receipts : checkpoint_;
  if (lost && slot) lost->kind = slot_kind_text(slot->plugin, slot->failover);
  std::string why = known_ ? server_obstacle(*known_) : "";
  if (why.empty() && lost) why = obstacle(*lost);
  if (!why.empty()) {
    decline(why);
  } else if (!lost) {
    state_ = State::needs_checkpoint;
  } else {
    return lost->note == LostSlot::Note::none ? write_note(*lost, LostSlot::Note::lost, now)
                                              : create(*lost, now);
  }
  return {};
}

/// There is a slot, which a note shows to be the replacement.
Result<> SlotReplacer::finish(const SlotFacts& slot, Now now) {
  OUTRIDER_TRY(check_slot_created(slot, source_.slot));
  const std::optional<LostSlot>& stored = server_.receipts ? server_.receipts : checkpoint_;
  const LostSlot lost = stored.value_or(known_.value_or(LostSlot()));
  state_ = State::idle;
  if (lost.note == LostSlot::Note::none) return {};
  if (!std::exchange(new_slot_, slot.confirmed_flush_lsn).is_valid()) {
    note_({LogLevel::warn,
           "the lost slot is replaced: a new slot keeps later events, and retains WAL until a "
           "relay reads it",
           {{"gap_ends_at", new_slot_.to_string()},
            {"hint", "do not drop it, and watch the server's disk until then"}},
           ErrorCause::slot_lost});
  }
  if (lost.note == LostSlot::Note::replaced) return {};
  if (stored) return write_note(lost, LostSlot::Note::replaced, now);
  state_ = State::needs_checkpoint;
  return {};
}

Result<> SlotReplacer::write_note(LostSlot lost, LostSlot::Note note, Now now) {
  if (server_.receipts) {
    state_ = State::busy;
    const std::string sql = note == LostSlot::Note::lost
                                ? note_lost_slot_sql(source_.slot, lost.position)
                                : note_replaced_slot_sql(source_.slot);
    return send(kLocalCommit + sql, nullptr, now);
  }
  lost.note = note;
  catalog_ = lost.noted_in(catalog_);
  checkpoint_ = std::move(lost);
  state_ = State::needs_write;
  return {};
}

Result<> SlotReplacer::create(const LostSlot& lost, Now now) {
  const ServerFacts& facts = server_.facts;
  const bool failover = (source_.failover_slot || lost.chooses_failover(source_)) &&
                        check_new_failover_slot(facts).has_value();
  note_({LogLevel::info,
         "creating a slot in place of the lost one, which waits for open transactions to end",
         {{"slot", source_.slot}}});
  return send(fmt::format("{}SELECT pg_catalog.pg_create_logical_replication_slot({}, '{}'{})",
                          facts.slot ? drop_invalidated_sql(source_.slot, *facts.slot) + "; " : "",
                          quote_literal(source_.slot), to_string(plugin_for(lost)),
                          failover ? ", failover => true" : ""),
              nullptr, now);
}

Plugin SlotReplacer::plugin_for(const LostSlot& lost) const {
  SourceConfig source = source_;
  lost.imitate(source);
  return source.plugin == PluginChoice::wal2json ? Plugin::wal2json : Plugin::pgoutput;
}

std::string SlotReplacer::server_obstacle(const LostSlot& lost) const {
  if (lost.system_id != server_.system_id ||
      std::pair(server_.timeline, server_.wal_end) < std::pair(lost.timeline, lost.position)) {
    return "this is another server, or an older copy";
  }
  if (server_.facts.in_recovery && !server_.facts.slot) {
    return "this server is a standby, and the slot may be on another one";
  }
  if (!insists_ && server_.timeline == lost.timeline && server_.facts.max_slot_wal_keep_mb < 0) {
    return "max_slot_wal_keep_size is unlimited, so a slot that nobody reads could fill the disk";
  }
  return {};
}

std::string SlotReplacer::obstacle(const LostSlot& lost) const {
  if (!insists_ && lost.note == LostSlot::Note::replaced) {
    return "it was already replaced once for this gap";
  }
  if (lost.kind.empty() || (had_receipts_ && !server_.is_registered && !server_.facts.slot)) {
    return "the pipeline was torn down, or no relay of this release has read the slot";
  }
  if (plugin_for(lost) == Plugin::pgoutput && !server_.has_publication) {
    return "its publication is gone too";
  }
  return server_obstacle(lost);
}

void SlotReplacer::decline(const std::string& why) {
  state_ = State::idle;
  if (!was_missing_ && failures_ == 0) return;
  note_(
      {LogLevel::warn,
       "no slot is made in place of the lost one, because " + why,
       {{"hint", "until there is a slot, only events that stay in the table can be sent later"}}});
}

}  // namespace outrider
