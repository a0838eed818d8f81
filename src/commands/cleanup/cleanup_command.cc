#include "commands/cleanup/cleanup_command.h"

#include <fmt/core.h>
#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <memory>
#include <optional>
#include <utility>

#include "base/loop/shown_wait.h"
#include "commands/shared/database/admin_session.h"
#include "commands/shared/flags/pipeline_choice.h"
#include "commands/shared/terminal/shown_text.h"
#include "core/route/outbox_layout.h"
#include "formats/debezium/outbox_columns.h"
#include "postgres/cleanup/cleanup_obstacles.h"
#include "postgres/cleanup/cleanup_sql.h"
#include "postgres/cleanup/other_slots.h"
#include "postgres/client/sql_text.h"
#include "postgres/snapshot/table_parts.h"
#include "service/pipeline/file_neighbours.h"
#include "service/pipeline/pipeline.h"

namespace outrider {
namespace {

constexpr char kName[] = "outrider_cleanup";
/// An idle server flushes a record without a commit only with the background writer's next one,
/// which can take 25 s. The relay cannot confirm it before then.
constexpr std::chrono::seconds kPatience{40};
/// How long the other slots get to reach the position that ours has reached.
constexpr int kOthersTenths = 50;
/// One statement reads so many pages of a table, which takes about a second.
constexpr std::int64_t kSlicePages = 4'096;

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
    if (!polls(config_)) OUTRIDER_TRY(take_mark());
    OUTRIDER_TRY(find_readers());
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
  Result<> take_mark() {
    OUTRIDER_TRY(QueryResult rows, session_->query(CleanupSql::horizon()));
    mark_.xid = rows.text(0, "xid");
    OUTRIDER_TRY(rows, session_->query(CleanupSql::wal_end()));
    mark_lsn_ = Lsn::parse(rows.text(0, "lsn")).value_or(Lsn::max());
    return wait_for(rows.text(0, "lsn"));
  }

  Result<> find_readers() {
    OtherSlots others(config_);
    // An idle pipeline with receipts takes up to ten seconds more.
    const int patience = (facts_.has_receipts ? 3 : 1) * kOthersTenths;
    for (int tenths = 0; tenths == 0 || (tenths < patience && others.behind(mark_lsn_)); ++tenths) {
      OUTRIDER_TRY(session_->pause(std::chrono::milliseconds(tenths == 0 ? 0 : 100)));
      OUTRIDER_TRY(const QueryResult rows, session_->query(others.statement()));
      others.take(rows);
    }
    DatabaseReaders readers(facts_, config_.source.slot);
    while (const std::optional<std::string> sql = readers.next_statement()) {
      OUTRIDER_TRY(const QueryResult rows, session_->query(*sql));
      readers.take(rows, config_.cleanup);
    }
    readers.add_to(facts_, others, false);
    if (const std::optional<Error> warning = others.unheeded(); warning && !polls(config_)) {
      std::printf("Warning: %s.\n", describe(*warning).c_str());
    }
    if (const std::optional<CleanupObstacle> held = others.behind(mark_lsn_)) {
      std::printf("The rows that are there now are kept: %s.\n", held->message.c_str());
      mark_ = {};
      for (CleanupTable& table : facts_.tables) table.needs_mark = true;
    }
    return {};
  }

  Result<> wait_for(const std::string& lsn) {
    const ShownWait shown("waiting for the relay to confirm its position");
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

  struct Counts {
    std::int64_t old = 0;
    std::int64_t removable = 0;
    std::int64_t undated = 0;
    std::int64_t unselected = 0;
  };

  Result<Counts> count(CleanupLeaf& leaf) {
    if (leaf.lacks_bounds()) {
      OUTRIDER_TRY(const QueryResult bounds, session_->query(part_bounds_sql(leaf.oid)));
      leaf.bounds = bounds.text(0, "bounds");
    }
    const std::string step = "counting the rows of " + shown_text(leaf.name);
    ShownWait shown(step);
    Counts counts;
    for (std::int64_t page = 0; page < leaf.pages; page += kSlicePages) {
      shown.change(fmt::format("{}: {} %", step, 100 * page / leaf.pages));
      OUTRIDER_TRY(const QueryResult rows,
                   session_->query(sql_.count(facts_, leaf, page, page + kSlicePages, mark_)));
      counts.old += rows.number(0, "old").value_or(0);
      counts.removable += rows.number(0, "removable").value_or(0);
      counts.undated += rows.number(0, "undated").value_or(0);
      counts.unselected += rows.number(0, "unselected").value_or(0);
    }
    return counts;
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
      OUTRIDER_TRY(const Counts counts, count(leaf));
      const std::int64_t here = counts.old;
      const std::int64_t gone = counts.removable;
      undated += counts.undated;
      const std::int64_t left_out = counts.unselected;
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
    if (some_stay && (!polls(config_) || facts_.tables[table].readers.size() > 1)) {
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
  Lsn mark_lsn_;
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
  OUTRIDER_TRY(CleanupSql sql, CleanupSql::create(known, pipelines_elsewhere(known)));
  return DryRun(known, std::move(sql)).run();
}

}  // namespace outrider
