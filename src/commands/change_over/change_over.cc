#include "commands/change_over/change_over.h"

#include <fmt/core.h>

#include <cstdint>
#include <cstdio>
#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "base/text.h"
#include "commands/change_over/rows_to_mark.h"
#include "commands/shared/database/admin_session.h"
#include "commands/shared/database/checkpoint_place.h"
#include "commands/shared/database/pipeline_traces.h"
#include "commands/shared/flags/pipeline_choice.h"
#include "commands/shared/losses/damage.h"
#include "commands/shared/losses/kept_gaps.h"
#include "commands/shared/losses/receipt_changes.h"
#include "commands/shared/start/start_check.h"
#include "config/secrets.h"
#include "core/route/outbox_layout.h"
#include "core/route/table_rule.h"
#include "formats/debezium/outbox_columns.h"
#include "postgres/client/sql_text.h"
#include "postgres/polling/mark_proposal.h"
#include "postgres/polling/polling_sql.h"
#include "postgres/preflight/preflight.h"
#include "postgres/schema/receipt_state.h"
#include "service/admin/gap_words.h"
#include "service/daemon/daemon.h"
#include "service/pipeline/pipeline.h"

namespace outrider {
namespace {

constexpr char kName[] = "outrider_change_over";
/// For batches that are under way; a relay gives up one that takes longer.
constexpr char kPatience[] = "55s";
constexpr char kSlotIsUnread[] =
    "NOTHING IS PUBLISHED while the slot exists and nobody reads it: run the command again";

void tell(const std::string& text) {
  std::printf("%s\n", text.c_str());
  std::fflush(stdout);
}

class ChangeOver {
 public:
  ChangeOver(const Config& config, const PipelineConfig& pipeline) : config_(config) {
    config_.pipelines = {pipeline};
    config_.http.listen.clear();  // A relay of the same file may run.
    config_.control.socket.clear();
    source().mode = SourceMode::wal;
    source().snapshot = SnapshotMode::never;
  }

  Result<int> to_wal() {
    OUTRIDER_TRY(open());
    source().create_slot = true;
    source().create_publication = true;
    source().snapshot = SnapshotMode::only;
    for (const Table& table : tables_) {
      source().left_by_polling[quote_table_name(table.name)] = table.book.waits();
    }
    OUTRIDER_TRY(const bool was_there, slot_exists());
    // Once the slot exists, polling has ended, and a refusal would hold up every event.
    OUTRIDER_TRY(check_wal_relay_starts(was_there));
    if (!was_there) OUTRIDER_TRY(check_all_are_due());
    if (!was_there) OUTRIDER_TRY(restart_receipts(*session_, source().slot));
    for (const std::string& warning : order_warnings_) tell(warning);
    const auto pause = [](const Table& table) { return pause_polling_sql(table.name); };
    OUTRIDER_TRY(session_->query(fmt::format("BEGIN; SET LOCAL lock_timeout = '{}'; {}", kPatience,
                                             join(tables_, "; ", pause))));
    tell("polling is paused; slot \"" + source().slot + "\" " +
         (was_there ? "is there: what an interrupted change-over has left is published"
                    : "is made, and what is not processed yet is published"));
    OUTRIDER_TRY(const int code, run({}));
    if (code == kExitOk) {
      tell("done: relays that poll wait now; start relays with source.mode: wal");
    }
    if (code != kExitOk && slot_exists().value_or(true)) tell(kSlotIsUnread);
    if (code == kExitOk && was_there) {
      tell(
          "if the slot was made without this command, rows from before it were left out: send them "
          "with outrider republish --where " +
          shell_word(tables_.front().book.waits()));
    }
    return code;
  }

  Result<int> to_polling(const ChangeOverFlags& flags) {
    if (!config_.pipelines.front().outbox.filter.empty()) {
      return fail(ErrorKind::configuration,
                  "a change-over to polling would mark the rows that the filter has left out as "
                  "published; nothing was changed",
                  "keep source.mode: wal, or remove the filter first");
    }
    OUTRIDER_TRY(open());
    OUTRIDER_TRY(const QueryResult slot, find_slot());
    if (slot.rows.empty()) {
      OUTRIDER_TRY(check_gaps(flags));
      OUTRIDER_TRY(check_lost_slot(flags));
      tell("slot \"" + source().slot + "\" is gone already: nothing reads the log");
      tell("if that slot was lost, polling cannot send its deleted rows or logical messages");
      OUTRIDER_TRY(forget_slot());
      return kExitOk;
    }
    if (slot.text(0, "active") == "t") {
      return fail(ErrorKind::configuration, "slot \"" + source().slot + "\" is in use",
                  "stop every relay with source.mode: wal, then run the command again", "55006");
    }
    OUTRIDER_TRY(leave_pooler());
    RowsToMark rows(config_.pipelines.front(), *session_, tables_);
    OUTRIDER_TRY(const Lsn point, remember_rows(rows));
    tell("publishing from the log what was committed before " + point.to_string());
    RunUntil until;
    until.bound.lsn = point;
    OUTRIDER_TRY(const int code, run(until));
    if (code != kExitOk) {
      return code;
    }
    OUTRIDER_TRY(check_gaps(flags));
    OUTRIDER_TRY(mark_rows(rows, flags));
    OUTRIDER_TRY(session_->query("SELECT pg_catalog.pg_drop_replication_slot(" +
                                 quote_literal(source().slot) + ")"));
    OUTRIDER_TRY(forget_slot());
    return code;
  }

 private:
  using Table = RowsToMark::Table;

  SourceConfig& source() { return config_.pipelines.front().source; }

  Result<SlotIdentity> identity() {
    OUTRIDER_TRY(const ServerFacts facts, read_server(*session_, kName));
    return SlotIdentity{system_identifier_of(*session_), facts.database, source().slot, 0};
  }

  /// Polling sends the rows of a gap that are still in the table. Of the others, the checkpoint is
  /// the only record.
  Result<> check_gaps(const ChangeOverFlags& flags) {
    if (flags.gap_is_filled || !keeps_checkpoints()) return {};
    OUTRIDER_TRY(const auto place, checkpoint_place_of(config_.pipelines.front()));
    OUTRIDER_TRY(const SlotIdentity here, identity());
    OUTRIDER_TRY(const auto checkpoint, place->read(here));
    std::vector<Gap> gaps = CheckpointContents::of(checkpoint).gaps;
    OUTRIDER_TRY(const std::vector<Gap> kept, read_kept_gaps(*session_, source().slot));
    gaps.insert(gaps.end(), kept.begin(), kept.end());
    for (const Gap& gap : gaps) {
      if (gap.is_accepted || !gap.rows_may_be_gone) continue;
      return fail(ErrorKind::configuration,
                  fmt::format("polling cannot fill gap {}, so no row is marked: {}", gap.number,
                              gap_message(gap)),
                  "with source.mode: wal, " + gap_remedy(gap).text, "UNSENT_EVENTS");
    }
    return {};
  }

  /// Polling sends the missed rows that are in its tables. Of others, the receipts are the only
  /// evidence.
  Result<> check_lost_slot(const ChangeOverFlags& flags) {
    if (flags.poll_unknown) return {};
    OUTRIDER_TRY(const Damage damage,
                 examine_damage(*session_, config_.pipelines.front(), std::nullopt));
    OUTRIDER_TRY(const Departures departures, find_departures(*session_, damage));
    std::string harm = departures.clause();
    if (!damage.uncounted.empty()) {
      OUTRIDER_TRY(const QueryResult left_out, session_->query(unpolled_tables_sql()));
      if (!left_out.rows.empty()) {
        harm = left_out.text(0, "outbox") + " may have unsent rows, but is gone or not polled";
      }
    }
    if (harm.empty()) return mark_sent_rows(damage);
    return fail(ErrorKind::configuration,
                fmt::format("slot \"{}\" is missing, and {}; nothing was changed", source().slot,
                            harm),
                "with source.mode: wal, run \"outrider repair --apply\" until it exits with 0, and "
                "only then this command with --gap-is-filled; or add --poll-unknown to go on all "
                "the same");
  }

  /// Lists the tables with receipts that are polled neither under their name nor under a new one.
  std::string unpolled_tables_sql() {
    const auto name = [](const Table& table) {
      return quote_literal(quote_table_name(table.name));
    };
    return fmt::format(R"(SELECT outbox
FROM outrider.receipt_tables
WHERE slot = {slot} AND absent_since IS NULL AND first_second IS NOT NULL
  AND NOT EXISTS (SELECT FROM pg_catalog.unnest(ARRAY[{names}]) polled
    WHERE polled = outbox OR pg_catalog.to_regclass(polled) = table_oid))",
                       fmt::arg("slot", quote_literal(source().slot)),
                       fmt::arg("names", join(tables_, ", ", name)));
  }

  /// A change-over marks the sent rows before it drops the slot, so unmarked ones show a loss.
  Result<> mark_sent_rows(const Damage& damage) {
    if (damage.tables.empty()) return {};
    std::vector<TableReceipts> receipts;
    for (const Damage::Table& table : damage.tables) receipts.push_back(table.receipts);
    OUTRIDER_TRY(leave_pooler());
    RowsToMark rows(config_.pipelines.front(), *session_, tables_);
    OUTRIDER_TRY(rows.remember(""));
    OUTRIDER_TRY(rows.leave_dead_letters());
    OUTRIDER_TRY(rows.leave_unknown(receipts, kSentKinds));
    OUTRIDER_TRY(const std::int64_t marked, rows.mark());
    if (marked == 0) return {};
    tell(fmt::format("warning: the slot was lost. {} rows with a receipt are marked as processed, "
                     "and polling sends all other unprocessed rows, some perhaps a second time",
                     marked));
    return {};
  }

  /// A temporary table needs a session of its own, and no pooler shares a walsender.
  Result<> leave_pooler() {
    if (!session_->pooled()) return {};
    OUTRIDER_TRY(session_,
                 SqlSession::open(conninfo_, {.application_name = kName, .replication = true}));
    return {};
  }

  Result<> forget_slot() {
    OUTRIDER_TRY(const bool had_receipts, end_receipts(*session_, source().slot));
    if (had_receipts) {
      tell("the receipts are removed: run outrider init again before a return to the WAL");
    }
    OUTRIDER_TRY(const auto place, checkpoint_place_of(config_.pipelines.front()));
    OUTRIDER_TRY(const SlotIdentity here, identity());
    OUTRIDER_TRY(place->forget(here, false));
    return {};
  }

  Result<> open() {
    const PipelineConfig known = with_native_columns(config_.pipelines.front());
    OUTRIDER_TRY(const TableRule rule, TableRule::create(known.outbox));
    if (rule.has_patterns() || rule.empty()) {
      return fail(ErrorKind::configuration,
                  "change-over needs a fixed list of tables, and outbox.tables has a pattern or is "
                  "empty; nothing was changed",
                  "run it with a copy of the file that names each outbox table, and create or drop "
                  "none until it is done");
    }
    OUTRIDER_TRY(conninfo_, resolve_conninfo(source().dsn));
    OUTRIDER_TRY(session_, SqlSession::open(conninfo_, {.application_name = kName}));
    for (const QualifiedName& name : rule.names()) {
      OUTRIDER_TRY(const QueryResult columns, session_->query(polled_table_sql(name)));
      OUTRIDER_TRY(const PolledTable polled, take_polled_table(columns, name, known));
      OUTRIDER_TRY(check_has_marks(polled, "change-over"));
      source().polling.order_by = polled.order.name;
      const std::string& id = polled.table.columns[polled.id].name;
      if (!polled.exact_order() && (polled.has_ties() || polled.serial->name != id)) {
        order_warnings_.push_back(fmt::format(
            "warning: rows of {} that still wait and have the same {} are published in the order "
            "of the primary key, which may not be the order in which they were written; none is "
            "lost. See docs/guides/change-over.md, \"From polling to the WAL\"",
            quote_table_name(name), quote_identifier(polled.order.name)));
      }
      if (polled.due) scheduled_.push_back(polled);
      if (polled.book.status) warn_of_other_values(name, polled.book.marks);
      tables_.push_back({name, quote_always(id), polled.book});
    }
    return {};
  }

  Result<> check_all_are_due() {
    for (const PolledTable& table : scheduled_) {
      const std::string name = quote_table_name(table.table.name);
      const std::string sql = fmt::format("SELECT 1 FROM {} WHERE {} AND NOT {} LIMIT 1", name,
                                          table.book.waits(), table.due->has_come());
      OUTRIDER_TRY(const QueryResult early, session_->query(sql));
      if (early.rows.empty()) continue;
      return fail(ErrorKind::configuration,
                  fmt::format("rows of {} are not yet due, and a change-over would send them at "
                              "once; nothing was changed",
                              name),
                  "keep polling this table, or move those rows to a table of their own: see "
                  "docs/guides/scheduled-events.md");
    }
    return {};
  }

  void warn_of_other_values(const QualifiedName& table, const MarkConfig& marks) {
    const MarkProposal found = propose_marks(*session_, table, marks);
    if (found.other_values.empty()) return;
    fmt::print(
        "warning: rows of {} whose {} is {} stay as they are, because "
        "source.polling.waiting_values lacks that value; if they wait, send them with outrider "
        "republish --where\n",
        quote_table_name(table), marks.status_column, join(found.other_values, " or "));
  }

  Result<> check_wal_relay_starts(bool has_slot) {
    auto checked = check_start(config_.pipelines.front());
    if (checked) return {};
    if (has_slot) {
      tell(kSlotIsUnread);
    } else {
      checked.error().hint +=
          "; init and doctor need a file with source.mode: wal; polling goes on meanwhile";
    }
    return fail(std::move(checked).error());
  }

  /// Has one row if the slot exists.
  Result<QueryResult> find_slot() {
    return session_->query("SELECT active FROM pg_catalog.pg_replication_slots WHERE slot_name = " +
                           quote_literal(source().slot));
  }

  Result<bool> slot_exists() {
    OUTRIDER_TRY(const QueryResult slot, find_slot());
    return !slot.rows.empty();
  }

  /// The rows that were committed before the point that is returned.
  Result<Lsn> remember_rows(RowsToMark& to_mark) {
    OUTRIDER_TRY(const auto sender,
                 SqlSession::open(conninfo_, {.application_name = kName, .replication = true}));
    OUTRIDER_TRY(const ServerFacts facts, read_server(*session_, kName));
    StartPlan plan;
    plan.plugin = Plugin::pgoutput;
    plan.server_version_num = facts.version_num;
    // The names of slots are shared by all databases of a server.
    OUTRIDER_TRY(QueryResult rows, sender->query("SELECT pg_catalog.pg_backend_pid() AS pid"));
    const std::string slot = fmt::format("{}_{}", kName, rows.text(0, "pid"));
    OUTRIDER_TRY(rows, sender->query(create_slot_sql(slot, plan, true, true)));
    const std::optional<Lsn> point = Lsn::parse(rows.text(0, "consistent_point"));
    if (!point) {
      return fail(ErrorKind::fatal, "the server named no consistent point",
                  "this is a fault of the server or of this program; report it");
    }
    OUTRIDER_TRY(to_mark.remember(rows.text(0, "snapshot_name")));
    return *point;
  }

  Result<std::vector<TableReceipts>> read_receipts() {
    const auto query = std::bind_front(&SqlSession::query, session_.get());
    OUTRIDER_TRY(const ReceiptState state, read_receipt_state(query, source().slot));
    std::vector<TableReceipts> receipts;
    for (const RegisteredTable& table : state.tables) {
      if (!table.definition) continue;
      // A short run writes receipts before they have begun. Any row without one is then earlier.
      receipts.push_back(
          {table.slot, table.outbox, *table.definition, table.first_second.value_or(kEndOfTime)});
    }
    return receipts;
  }

  Result<> mark_rows(RowsToMark& rows, const ChangeOverFlags& flags) {
    OUTRIDER_TRY(const RowsToMark::Letters letters, rows.leave_dead_letters());
    RowsToMark::Unknown unknown;
    if (!flags.gap_is_filled) {
      OUTRIDER_TRY(const std::vector<TableReceipts> receipts, read_receipts());
      OUTRIDER_TRY(unknown, rows.leave_unknown(receipts, kSettledKinds));
    }
    if (unknown.need_a_decision && !flags.poll_unknown) {
      return fail(
          ErrorKind::configuration,
          fmt::format(
              "{} rows are not known to be published: slot \"{}\" keeps no receipts for them, or "
              "they are older than its receipts; no row is marked, and the slot is kept",
              unknown.rows, source().slot),
          "run the command again with --poll-unknown, and the relays that poll send them all, also "
          "those that have arrived before; or send those that are missing (outrider verify "
          "--republish-missing, or outrider republish), and run it again with --gap-is-filled, "
          "which marks them all");
    }
    OUTRIDER_TRY(const std::int64_t marked, rows.mark());
    tell(fmt::format("{} rows that came from the log are marked as processed", marked));
    if (unknown.rows > 0) {
      tell(fmt::format(
          "{} rows are not known to be published, and stay unprocessed: they may be older than the "
          "slot, or a gap or a row filter may have hidden them. A relay with source.mode: polling "
          "(outrider run) sends them first. They arrive after newer events of their keys, and a "
          "second time if they were published before",
          unknown.rows));
    }
    if (letters.rows > 0) {
      tell(fmt::format(
          "{} rows are dead letters, and stay unprocessed. A relay that polls tries them again; "
          "those that are refused again hold back their keys, and outrider dead-letters list shows "
          "them",
          letters.rows));
    }
    if (letters.stored > letters.rows) {
      tell(fmt::format(
          "{} dead letters have no unprocessed row in the outbox, so no relay that polls shows or "
          "sends them. They stay in the table outrider.dead_letters",
          letters.stored - letters.rows));
    }
    return {};
  }

  bool keeps_checkpoints() const {
    const DeliveryConfig& delivery = config_.pipelines.front().delivery;
    return delivery.witness || delivery.guarantee == Delivery::exactly_once;
  }

  /// A relay within this process. It is not torn down: that could wait for a broker that is gone.
  Result<int> run(const RunUntil& until) {
    log_ = std::make_unique<Log>(config_.log);
    RunRequest request;
    request.until = until;
    OUTRIDER_TRY(auto created, Daemon::create(config_, request, *log_, clock_));
    Daemon* app = created.release();
    const int code = app->run();
    if (app->interrupted()) {
      tell("interrupted: run the command again");
      return kExitUnconfirmed;
    }
    return code;
  }

  Config config_;
  SystemClock clock_;
  std::unique_ptr<Log> log_;
  std::string conninfo_;
  std::unique_ptr<SqlSession> session_;
  std::vector<Table> tables_;
  std::vector<PolledTable> scheduled_;  ///< Those of them that have due times.
  std::vector<std::string> order_warnings_;
};

/// Reading another pipeline's slot for this one's tables would skip its events.
Result<> check_slot_owner(const PipelineConfig& pipeline) {
  OUTRIDER_TRY(const auto session, open_dsn(pipeline.source.dsn, {.application_name = kName}));
  OUTRIDER_TRY(const SlotOwner owner, find_slot_owner(*session, pipeline));
  // An interrupted change-over to wal2json leaves a slot of unknown owner, and must be resumable.
  if (owner.kind != SlotOwner::Kind::another) return {};
  return fail(foreign_slot_error(pipeline, owner));
}

}  // namespace

Result<int> change_over_command(const LoadRequest& request, const ChangeOverFlags& flags) {
  OUTRIDER_TRY(const LoadedConfig loaded, load_config(request));
  OUTRIDER_TRY(const PipelineConfig* pipeline, pipeline_named(loaded.config, flags.pipeline));
  if (capabilities_of(pipeline->sink()).only_in_service) {
    return fail(ErrorKind::configuration,
                "a change-over sends events itself, and only the service has the handler; nothing "
                "was changed",
                "keep source.mode, or add a pipeline with the other mode and a new table, and let "
                "the writers move to that");
  }
  OUTRIDER_TRY(check_slot_owner(*pipeline));
  ChangeOver change(loaded.config, *pipeline);
  if (flags.to == "wal") {
    return change.to_wal();
  }
  OUTRIDER_TRY(const int code, change.to_polling(flags));
  if (code == kExitOk) {
    tell("done: relays with source.mode: polling go on by themselves");
  }
  return code;
}

}  // namespace outrider
