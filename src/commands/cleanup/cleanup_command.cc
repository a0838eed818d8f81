#include "commands/cleanup/cleanup_command.h"

#include <fmt/core.h>
#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <map>
#include <memory>
#include <optional>
#include <utility>

#include "commands/shared/database/admin_session.h"
#include "commands/shared/database/checkpoint_place.h"
#include "commands/shared/flags/pipeline_choice.h"
#include "core/route/outbox_layout.h"
#include "formats/debezium/outbox_columns.h"
#include "postgres/catalog/catalog_watch.h"
#include "postgres/cleanup/cleanup_obstacles.h"
#include "postgres/cleanup/cleanup_sql.h"
#include "postgres/cleanup/other_slots.h"
#include "postgres/cleanup/receipted_rows.h"
#include "postgres/client/sql_text.h"
#include "postgres/snapshot/table_parts.h"
#include "service/pipeline/pipeline.h"

namespace outrider {
namespace {

constexpr char kName[] = "outrider_cleanup";
/// An idle server flushes a record without a commit only with the background writer's next one,
/// which can take 25 s. The relay cannot confirm it before then.
constexpr std::chrono::seconds kPatience{40};
/// How long the other slots get to reach the position that ours has reached.
constexpr int kOthersTenths = 50;

std::string duration_text(std::int64_t ms) {
  constexpr std::pair<std::int64_t, const char*> kUnits[] = {
      {86'400'000, " days"}, {3'600'000, " h"}, {60'000, " min"}, {1'000, " s"}};
  for (const auto& [unit, name] : kUnits) {
    if (ms % unit == 0) {
      return std::to_string(ms / unit) + name;
    }
  }
  return std::to_string(ms) + " ms";
}

/// CatalogWatch::seen(), as the relay last stored it.
Result<std::string> stored_catalog(const PipelineConfig& config, SqlSession& session) {
  OUTRIDER_TRY(const auto place, checkpoint_place_of(config));
  OUTRIDER_TRY(const ServerFacts facts, read_server(session, kName));
  const SlotIdentity identity{system_identifier_of(session), facts.database, config.source.slot, 0};
  OUTRIDER_TRY(const auto found, place->read(identity));
  return found ? found->catalog : std::string();
}

class DryRun {
 public:
  DryRun(const PipelineConfig& config, CleanupSql sql) : config_(config), sql_(std::move(sql)) {}

  Result<> run() {
    OUTRIDER_TRY(session_, open_dsn(config_.source.dsn, {.application_name = kName}));
    OUTRIDER_TRY(const QueryResult rows, session_->query(sql_.facts()));
    OUTRIDER_TRY(facts_, sql_.take_facts(rows));
    if (facts_.missing) {
      return fail(*facts_.missing);
    }
    if (!polls(config_)) {
      OUTRIDER_TRY(read_receipts());
      OUTRIDER_TRY(take_mark());
    }
    std::printf("Published rows older than %s, in pipeline \"%s\":\n",
                duration_text(config_.cleanup.retention_ms).c_str(), config_.name.c_str());
    for (std::size_t table = 0; table < facts_.tables.size(); ++table) {
      OUTRIDER_TRY(facts_.tables[table].is_match ? tell_match(table) : tell(table));
    }
    if (facts_.tables.empty()) {
      std::printf("  No table matches outbox.tables.\n");
    }
    std::printf("Nothing was changed.\n");
    return {};
  }

 private:
  Result<> read_receipts() {
    OUTRIDER_TRY(QueryResult rows, session_->query("SELECT WHERE " + receipts_usable_sql()));
    if (rows.rows.empty()) return {};
    OUTRIDER_TRY(rows, session_->query(other_patterns_sql(config_.source.slot)));
    const std::vector<SelectedTables> others = take_other_patterns(rows, config_.cleanup);
    OUTRIDER_TRY(rows, session_->query(registered_tables_sql({})));
    add_receipt_readers(facts_, take_registered_tables(rows), others, config_.source.slot,
                        config_.cleanup, wants_receipts(config_));
    return {};
  }

  void tell_kept(const std::string& why) const {
    const bool all = std::ranges::all_of(facts_.tables, &CleanupTable::needs_inference);
    std::printf("The rows that are there now are kept%s: %s.\n",
                all ? "" : " unless they have receipts", why.c_str());
  }

  Result<> take_mark() {
    OUTRIDER_TRY(const std::string stored, stored_catalog(config_, *session_));
    OUTRIDER_TRY(const std::string doubt, doubt_since(stored));
    catalog_ = CatalogState::decode(stored);
    trust_examined_memberships(facts_, catalog_.examined_since());
    mark_.covered = removable_rows(catalog_.coverage, facts_, config_.cleanup.time_column);
    if (!doubt.empty()) {
      tell_kept(doubt);
      mark_.covered = {};
    } else if (!mark_.covered.is_surveyed() && !catalog_.coverage.rows_after.empty()) {
      tell_kept("their time column has changed");
    } else if (!mark_.covered.is_surveyed() &&
               std::ranges::any_of(facts_.tables, &CleanupTable::needs_inference)) {
      std::printf(
          "No relay has cleaned up yet. Rows that are there when the first one begins are kept: "
          "nobody knows whether they were published.\n");
    }
    OUTRIDER_TRY(QueryResult rows, session_->query(CleanupSql::horizon()));
    mark_.xid = rows.text(0, "xid");
    OUTRIDER_TRY(rows, session_->query(CleanupSql::wal_end()));
    if (!doubt.empty()) return {};
    OUTRIDER_TRY(wait_for(rows.text(0, "lsn")));
    return heed_other_slots(Lsn::parse(rows.text(0, "lsn")).value_or(Lsn::max()));
  }

  Result<> heed_other_slots(Lsn mark) {
    OtherSlots others(config_);
    bool anew = false;
    // An idle pipeline with receipts takes up to ten seconds more.
    const auto has_readers = [](const CleanupTable& table) { return !table.readers.empty(); };
    const int patience = (std::ranges::any_of(facts_.tables, has_readers) ? 3 : 1) * kOthersTenths;
    for (int tenths = 0; tenths == 0 || (tenths < patience && others.behind(mark)); ++tenths) {
      OUTRIDER_TRY(session_->pause(std::chrono::milliseconds(tenths == 0 ? 0 : 100)));
      OUTRIDER_TRY(const QueryResult rows, session_->query(others.statement()));
      others.take(rows);
      anew |= others.follow(catalog_.coverage.other_slots, Lsn());
    }
    if (const std::optional<Error> warning = others.unheeded()) {
      std::printf("Warning: %s.\n", describe(*warning).c_str());
    }
    const std::optional<CleanupObstacle> held = others.behind(mark);
    if (held || anew) {
      tell_kept(held ? held->message : "a slot of cleanup.other_slots may lack them");
      mark_.covered = {};
    }
    return {};
  }

  /// Why a relay that started now would hold the clean-up back; empty if it would not.
  Result<std::string> doubt_since(const std::string& stored) {
    OUTRIDER_TRY(const ServerFacts server, read_server(*session_, kName, config_.source.slot));
    if (!server.slot || stored.empty()) {
      return std::string();
    }
    CatalogWatch watch(config_.source, config_.outbox);
    watch.begin({server.slot->plugin == "wal2json" ? Plugin::wal2json : Plugin::pgoutput,
                 server.version_num, server.slot->confirmed_flush_lsn});
    watch.clean_up_by(config_.cleanup.time_column);
    watch.remember(stored, false, {});
    CatalogReport report;
    do {
      OUTRIDER_TRY(const QueryResult rows, session_->query(watch.statement()));
      report = watch.take(rows);
    } while (report.kind == CatalogReport::Kind::repeat);
    if (report.kind == CatalogReport::Kind::drift) {
      return report.what;
    }
    for (const TableDoubt& doubt : watch.take_doubts()) {
      if (doubt.is_listed) {
        return doubt.finding.what;
      }
      doubts_[doubt.oid] = doubt.finding.what;
    }
    const bool same = watch.state().coverage.since == CatalogState::decode(stored).coverage.since;
    return std::string(same ? "" : "the outbox tables have changed");
  }

  Result<> wait_for(const std::string& lsn) {
    for (int tenths = 0; tenths < 10 * kPatience.count(); ++tenths) {
      OUTRIDER_TRY(const QueryResult rows,
                   session_->query("SELECT confirmed_flush_lsn >= " + quote_literal(lsn) +
                                   "::pg_catalog.pg_lsn AS reached, pg_catalog.pg_sleep(0.1) FROM "
                                   "pg_catalog.pg_replication_slots WHERE slot_name = " +
                                   quote_literal(config_.source.slot)));
      if (rows.rows.empty()) {
        return fail(ErrorKind::configuration,
                    "slot \"" + config_.source.slot + "\" does not exist: nothing is published",
                    "start the relay first");
      }
      if (rows.text(0, "reached") == "t") {
        return {};
      }
    }
    return fail(ErrorKind::transient,
                "slot \"" + config_.source.slot + "\" is not confirmed up to " + lsn +
                    ", where the WAL ended when this command began, so it is unknown which rows "
                    "are published",
                "check that a relay is running and has caught up, then run the command again");
  }

  /// As in the relay, what is wrong with a pattern's match holds up no other table.
  Result<> tell_match(std::size_t index) {
    const CleanupTable& table = facts_.tables[index];
    std::string why;
    if (table.skipped) {
      why = table.fault ? describe(*table.fault) : "it is locked at the moment";
    } else if (!polls(config_) && !catalog_.relays(table.oid)) {
      why = "they are not relayed, or no relay has seen the table yet";
    } else if (const auto doubt = doubts_.find(table.oid); doubt != doubts_.end()) {
      why = "it may have a gap: " + doubt->second;
    } else if (const Result<> told = tell(index); !told) {
      if (told.error().code.empty()) return told;  // Only the server's refusals have a code.
      why = told.error().message;
    }
    if (!why.empty()) {
      std::printf("  %s: all rows stay, since %s\n", quote_table_name(table.name).c_str(),
                  why.c_str());
    }
    return {};
  }

  Result<> tell(std::size_t table) {
    const std::string name = quote_table_name(facts_.tables[table].name);
    const bool whole_days = config_.cleanup.method != CleanupMethod::rows;
    const bool drops = config_.cleanup.method == CleanupMethod::drop_partitions;
    std::int64_t old = 0;
    std::int64_t removable = 0;
    std::int64_t undated = 0;
    std::int64_t unselected = 0;
    bool some_stay = false;
    for (CleanupLeaf& leaf : facts_.leaves) {
      if (leaf.table != table || leaf.is_young || (whole_days && leaf.is_day && !leaf.is_over)) {
        continue;
      }
      if (leaf.lacks_bounds()) {
        OUTRIDER_TRY(const QueryResult bounds, session_->query(part_bounds_sql(leaf.oid)));
        leaf.bounds = bounds.text(0, "bounds");
      }
      OUTRIDER_TRY(const QueryResult rows, session_->query(sql_.count(facts_, leaf, mark_)));
      const std::int64_t here = rows.number(0, "old").value_or(0);
      const std::int64_t gone = rows.number(0, "removable").value_or(0);
      undated += rows.number(0, "undated").value_or(0);
      const std::int64_t left_out = rows.number(0, "unselected").value_or(0);
      unselected += left_out;
      some_stay = some_stay || gone + left_out < here || undated > 0;
      if (!whole_days || !leaf.is_day) {
        old += here - left_out;
        removable += gone;
      } else if (gone == here) {
        std::printf("  %s: would be %s, with %lld rows\n", leaf.name.c_str(),
                    drops ? "dropped" : "detached", static_cast<long long>(here));
      } else {
        std::printf("  %s: stays, since %lld of its %lld rows may not be published\n",
                    leaf.name.c_str(), static_cast<long long>(here - gone),
                    static_cast<long long>(here));
      }
    }
    std::printf("  %s: %lld rows would be deleted", name.c_str(),
                static_cast<long long>(removable));
    if (old > removable) {
      std::printf(", %lld as old stay, since they may not be published",
                  static_cast<long long>(old - removable));
    }
    if (undated > 0) {
      std::printf(", %lld stay, since their time is NULL or infinity",
                  static_cast<long long>(undated));
    }
    std::printf("\n");
    if (unselected > 0) {
      const CleanupObstacle kept = unselected_obstacle(facts_.tables[table], unselected);
      std::printf("    Also, %s: %s.\n", kept.message.c_str(), kept.hint.c_str());
    }
    if (some_stay && !polls(config_)) {
      const bool verifiable = capabilities_of(config_.sink()).verifiable;
      std::printf("    For those that stay, %s.\n",
                  kept_rows_remedy(facts_.tables[table], verifiable).c_str());
    }
    return whole_days ? tell_days(table) : Result<>();
  }

  Result<> tell_days(std::size_t table) {
    OUTRIDER_TRY(const QueryResult rows, session_->query(sql_.missing_ranges(facts_, table)));
    for (const TimeRange& range : CleanupSql::take_ranges(rows)) {
      const bool whole_day =
          range.begins.ends_with(" 00:00:00") && range.ends.ends_with(" 00:00:00");
      const std::string when = whole_day ? range.begins.substr(0, range.begins.find(' '))
                                         : fmt::format("{} to {} UTC", range.begins, range.ends);
      std::printf("  %s: a partition would be made for %s\n",
                  quote_table_name(facts_.tables[table].name).c_str(), when.c_str());
    }
    return {};
  }

  const PipelineConfig& config_;
  const CleanupSql sql_;
  std::unique_ptr<SqlSession> session_;
  CleanupFacts facts_;
  CleanupMark mark_;
  CatalogState catalog_;
  std::map<std::string, std::string> doubts_;  ///< About the matches of patterns, by OID.
};

}  // namespace

Result<> cleanup_command(const LoadRequest& request, const std::string& name) {
  OUTRIDER_TRY(const LoadedConfig loaded, load_config(request));
  OUTRIDER_TRY(const PipelineConfig* pipeline, pipeline_named(loaded.config, name));
  if (pipeline->cleanup.retention_ms == 0) {
    return fail(ErrorKind::configuration, "cleanup.retention_ms is 0: no row is ever removed",
                "set it, in the file or with --set cleanup.retention_ms=604800000 for "
                "a week");
  }
  const PipelineConfig known = with_native_columns(*pipeline);
  OUTRIDER_TRY(CleanupSql sql, CleanupSql::create(known));
  return DryRun(known, std::move(sql)).run();
}

}  // namespace outrider
