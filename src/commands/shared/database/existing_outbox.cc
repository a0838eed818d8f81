#include "commands/shared/database/existing_outbox.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/text.h"
#include "commands/shared/database/pipeline_traces.h"
#include "core/route/outbox_layout.h"
#include "postgres/client/sql_text.h"
#include "postgres/polling/mark_proposal.h"
#include "postgres/polling/time_proposal.h"
#include "postgres/receipts/receipt_registry.h"
#include "postgres/schema/emit_settings.h"
#include "service/pipeline/file_neighbours.h"

namespace outrider {

extern const std::string_view kLookalikesSql, kOlderRowsSql;

namespace {

constexpr std::size_t kSampledTablesMax = 100;
constexpr std::size_t kNamedLookalikesMax = 3;

/// Returns what to do with the flags that relay another table.
std::string way_to_other_table(const InitRun& init) {
  std::string way = "to relay it (see also docs/guides/frameworks.md), ";
  if (init.installs_emit) {
    way +=
        "run DROP FUNCTION outrider.emit_bytes,outrider.emit(text,text,jsonb,jsonb,text,uuid), "
        "leave out emit, ";
  }
  way += init.write_config.empty() ? "put the settings below in the configuration"
                                   : "remove " + shell_word(init.write_config);
  return way + ", and run init again with these flags in place of any --table:";
}

bool has_relayed(SqlSession& session, const std::string& slot) {
  const auto finds = [&](const std::string& sql, const char* table) {
    return !look_if_readable(session, table, sql).rows.empty();
  };
  const std::string name = quote_literal(slot);
  return finds("SELECT 1 FROM outrider.receipt_pipelines WHERE system_id IS NOT NULL AND slot = " +
                   name,
               "receipt_pipelines") ||
         finds("SELECT 1 FROM outrider.owners WHERE kind = 'slot' AND name = " + name, "owners");
}

Error maybe_sent_warning(const std::string& table) {
  return with_gap(
      {ErrorKind::configuration,
       table + " has rows from before the slot, which an earlier slot may have sent",
       "after an upgrade or a restore, see outrider adopt; after a lost slot, see "
       "docs/manual/missing-events.md; send rows that no relay has read with outrider republish "
       "--since TIME",
       {}});
}

/// A connector's file has chosen its tables and its snapshot already.
bool may_overlook_events(const PipelineConfig& pipeline, const ServerFacts& facts) {
  return pipeline.route.router != RouterKind::debezium && !facts.rule.empty();
}

std::string pipeline_flag_of(const PipelineConfig& pipeline, const InitRun& init) {
  const bool named = init.write_config.empty() && !pipeline.name.empty();
  return named ? " --pipeline " + shell_word(pipeline.name) : "";
}

void warn(std::vector<Error>& warnings, const std::string& message, const std::string& hint) {
  warnings.push_back({ErrorKind::configuration, message, hint, {}});
}

QueryResult find_lookalikes(SqlSession& session, const std::vector<OutboxFacts>& configured,
                            const std::string& slot, bool are_unfit) {
  const std::string oids = "ARRAY[" + join(configured, ", ", &OutboxFacts::oid) + "]::oid[]";
  return brief_look(
      session, fmt::format(fmt::runtime(kLookalikesSql), fmt::arg("configured", oids),
                           fmt::arg("slot", quote_literal(slot)), fmt::arg("unfit", are_unfit)));
}

/// Turns the settings of a lookalike into flags, each with a blank before it.
std::string settings_as_flags(const std::string& settings, const PipelineConfig& pipeline,
                              const InitRun& init) {
  std::string words;
  for (const std::string_view setting : split_at(settings, ' ')) {
    if (!setting.empty()) words += " " + set_flag(std::string(setting), pipeline, init);
  }
  return words;
}

TableRule excluded_tables(const OutboxConfig& outbox) {
  OutboxConfig excluded;
  excluded.tables = outbox.exclude_tables;
  return TableRule::create(excluded).value_or(TableRule());
}

}  // namespace

bool has_own_layout(const OutboxFacts& table) {
  return join(table.columns, " ", &Column::name)
      .starts_with(
          "id aggregate_type aggregate_id event_type payload created_at attempts "
          "processed_at");
}

std::string set_flag(const std::string& setting, const PipelineConfig& pipeline,
                     const InitRun& init) {
  const std::string name = pipeline_flag_of(pipeline, init).empty() ? "0" : pipeline.name;
  return "--set " + shell_word(fmt::format("pipelines.{}.{}", name, setting));
}

std::string republish_command(const QualifiedName& table, const std::string& waits,
                              const PipelineConfig& pipeline, const InitRun& init) {
  return fmt::format("outrider republish -c {}{} --table {} --where {}",
                     init.write_config.empty() ? "FILE" : shell_word(init.write_config),
                     pipeline_flag_of(pipeline, init), shell_word(quote_table_name(table)),
                     shell_word(waits));
}

std::vector<UnreadOutbox> find_unread_outboxes(SqlSession& session, const PipelineConfig& pipeline,
                                               const ServerFacts& facts, const InitRun& init) {
  if (!may_overlook_events(pipeline, facts)) return {};
  const QueryResult others =
      find_lookalikes(session, facts.tables, pipeline.source.slot, /*are_unfit=*/false);
  if (others.rows.empty()) return {};
  const OtherPipelines neighbours = other_pipelines_of(pipeline);
  std::vector<TableRule> known = {excluded_tables(pipeline.outbox)};
  for (const Selection& each : selections_of_other_owners(session, pipeline)) {
    known.push_back(each.rule());
  }
  std::vector<UnreadOutbox> unread;
  for (std::size_t row = 0; row < others.rows.size(); ++row) {
    const QualifiedName table{others.text(row, "nspname"), others.text(row, "relname")};
    const auto has_table = [&table](const TableRule& rule) { return rule.matches(table); };
    if (neighbours.own(table) || std::ranges::any_of(known, has_table) ||
        !brief_look(session, polled_present_sql(table)).rows.empty()) {
      continue;
    }
    unread.push_back({table, pipeline_flag_of(pipeline, init) + " --table " +
                                 shell_word(quote_table_name(table)) +
                                 settings_as_flags(others.text(row, "settings"), pipeline, init)});
  }
  return unread;
}

void propose_columns(SqlSession& session, const PipelineConfig& pipeline, const ServerFacts& facts,
                     const InitRun& init, std::vector<Error>& warnings) {
  if (!may_overlook_events(pipeline, facts)) return;
  const auto unfit = std::ranges::find_if(facts.tables, [&](const OutboxFacts& table) {
    return facts.rule.lists(table.name) &&
           !find_outbox_layout(table.columns, pipeline.outbox, pipeline.route);
  });
  if (unfit == facts.tables.end()) return;
  const QueryResult found =
      find_lookalikes(session, {*unfit}, pipeline.source.slot, /*are_unfit=*/true);
  if (found.rows.empty() || found.text(0, "settings").empty()) return;
  warn(warnings,
       fmt::format("outbox table {} has other columns than the configuration expects",
                   quote_table_name(unfit->name)),
       "if these options are right, put them in the configuration, or run init again with:" +
           settings_as_flags(found.text(0, "settings"), pipeline, init));
}

void warn_of_other_outboxes(SqlSession& session, const PipelineConfig& pipeline,
                            const ServerFacts& facts, const InitRun& init,
                            std::vector<Error>& warnings) {
  if (!may_overlook_events(pipeline, facts)) return;
  // This table need not look like an outbox, or have rows yet: it is known to get events.
  const std::optional<QualifiedName> emitted = emit_table(session);
  bool misses_emit = emitted && !facts.rule.matches(*emitted) &&
                     !other_pipelines_of(pipeline).own(*emitted) &&
                     !excluded_tables(pipeline.outbox).matches(*emitted);
  std::vector<UnreadOutbox> unread = find_unread_outboxes(session, pipeline, facts, init);
  unread.resize(std::min(unread.size(), kNamedLookalikesMax));
  for (const UnreadOutbox& each : unread) {
    misses_emit = misses_emit && each.table != *emitted;
    warn(warnings,
         fmt::format("table {} looks like an outbox, but its events are NOT relayed: outbox.tables "
                     "has {}, which is new or empty",
                     quote_table_name(each.table), join(pipeline.outbox.tables, ", ")),
         "if that is meant, add it to outbox.exclude_tables; " + way_to_other_table(init) +
             each.flags);
  }
  if (!misses_emit) return;
  warn(warnings,
       fmt::format("outrider.emit() writes to {}, which no pipeline of this configuration reads, "
                   "so its events are NOT relayed",
                   quote_table_name(*emitted)),
       "unless another relay reads that table, correct outbox.tables");
}

void warn_of_older_rows(SqlSession& session, const PipelineConfig& pipeline,
                        const ServerFacts& facts, const InitRun& init,
                        std::vector<Error>& warnings) {
  if (!may_overlook_events(pipeline, facts)) return;
  const SourceConfig& source = pipeline.source;
  const bool snapshots = source.snapshot != SnapshotMode::never;
  const std::size_t sampled = source.mode == SourceMode::wal ? kSampledTablesMax : 0;
  const bool was_relayed = sampled > 0 && has_relayed(session, source.slot);
  bool told_of_due_time = false;
  bool told_of_time = !wants_receipts(pipeline);
  const auto tell_once = [&warnings](bool& told, auto advise) {
    const std::optional<Error> advice = told ? std::nullopt : advise();
    if (advice) warnings.push_back(*advice);
    told = told || advice;
  };
  for (std::size_t i = 0; i < std::min(facts.tables.size(), sampled); ++i) {
    const std::string name = quote_table_name(facts.tables[i].name);
    const auto& oid = facts.tables[i].oid;
    const MarkProposal found = propose_marks(session, facts.tables[i].name, source.polling);
    const TimeProposal times(session, facts.tables[i].name, {found.columns}, pipeline);
    tell_once(told_of_due_time, [&] { return times.advice_on_due_time(found.waits); });
    tell_once(told_of_time, [&] { return times.advice_on_insertion_time(); });
    // Only a snapshot that comes too late, beside a slot that was never read, is worth a word.
    if (source.names_snapshot && (!snapshots || !facts.slot || was_relayed)) continue;
    const std::string& waits = found.waits;
    const QueryResult rows = brief_look(
        session, fmt::format(fmt::runtime(kOlderRowsSql), fmt::arg("waits", waits),
                             fmt::arg("table", name), fmt::arg("oid", oid),
                             fmt::arg("slot", facts.slot ? quote_literal(source.slot) : "NULL"),
                             fmt::arg("publication", quote_literal(source.publication))));
    if (rows.rows.empty()) continue;
    const bool marked = rows.text(0, "marked") != "0";
    // After a move to another server, every delivered row is older than the slot.
    const bool may_be_delivered =
        was_relayed || (!marked && !snapshots && has_own_layout(facts.tables[i]));
    if (may_be_delivered && rows.text(0, "waiting") != "0") {
      warnings.push_back(maybe_sent_warning(name));
      continue;
    }
    const bool has_more = rows.is_true(0, "has_more");
    if (rows.text(0, "waiting") != "0" || (marked && (has_more || !found.other_values.empty()))) {
      const std::string count = has_more ? "rows" : rows.text(0, "waiting") + " row(s)";
      warn(warnings,
           fmt::format("{} has {} from before the slot that may still wait, and the relay does NOT "
                       "send those{}{}",
                       name, count, snapshots ? ": only a new slot gets a snapshot" : "",
                       found.note_on_others()),
           "if nobody else sends them, start the relay and run this, which may deliver them after "
           "newer events: " +
               republish_command(facts.tables[i].name, waits, pipeline, init));
    }
  }
}

}  // namespace outrider
