#include "commands/init/setup_questions.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/text.h"
#include "commands/init/first_setup.h"
#include "commands/shared/database/pipeline_traces.h"
#include "core/route/outbox_layout.h"
#include "postgres/client/brief_look.h"
#include "postgres/client/message_schema.h"
#include "postgres/client/sql_text.h"
#include "postgres/peers/unfinished_setup.h"
#include "postgres/polling/mark_proposal.h"
#include "postgres/preflight/event_warnings.h"
#include "service/pipeline/file_neighbours.h"

namespace outrider {
namespace {

constexpr std::size_t kOfferedTablesMax = 3;

std::string yaml_list(const std::vector<std::string>& entries) {
  const auto as_yaml = [](const std::string& entry) {
    return is_alnum_or(entry, "._") ? entry : quote_doubling(entry, '\'');
  };
  return "[" + join(entries, ", ", as_yaml) + "]";
}

constexpr char kUnchanged[] = "nothing was changed";

/// A connector's file has made these choices already.
bool may_be_asked(const PipelineConfig& pipeline) {
  return pipeline.route.router != RouterKind::debezium;
}

tl::unexpected<Error> open_question(const std::string& danger, const std::string& answers,
                                    const char* outcome = kUnchanged) {
  return fail(ErrorKind::configuration, danger + "; " + outcome,
              "choose, and run init again; the line can stay in the configuration" + answers);
}

/// `option` has two parts or three. Its section is named apart, since a file may have it already.
std::string answer_text(std::string_view purpose, const std::string& option,
                        const std::string& value, const PipelineConfig& pipeline,
                        const InitRun& init) {
  const std::vector<std::string_view> path = split_at(option, '.');
  const std::string line = path.size() == 2
                               ? fmt::format("{}: {}", path[1], value)
                               : fmt::format("{}: {{{}: {}}}", path[1], path[2], value);
  return fmt::format("\n  {}, write under \"{}:\"\n    {}\n    (as a flag: {})", purpose, path[0],
                     line, set_flag(option + "=" + value, pipeline, init));
}

bool hears_emit_message(const std::vector<std::string>& prefixes) {
  return std::ranges::count(prefixes, std::string_view(kHelperPrefix)) > 0;
}

bool has_listener_in_file(const PipelineConfig& pipeline) {
  const auto& file = pipeline.cleanup.file_pipelines;
  if (!file) return false;
  const std::set<std::string> elsewhere = pipelines_elsewhere(pipeline);
  return std::ranges::any_of(*file, [&elsewhere](const PipelineConfig& each) {
    return hears_emit_message(each.outbox.messages.prefixes) && !elsewhere.contains(each.name);
  });
}

class SetupQuestions {
 public:
  SetupQuestions(SqlSession& session, const PipelineConfig& pipeline, const ServerFacts& facts,
                 const InitRun& init)
      : session_(session), pipeline_(pipeline), facts_(facts), init_(init) {}

  Result<> about_other_outbox() {
    // A table of init's layout may be from a migration, which could not look at the database.
    const auto is_new = [this](const QualifiedName& name) {
      const OutboxFacts* table = facts_.find_table(name);
      return table == nullptr || has_own_layout(*table);
    };
    if (std::ranges::none_of(facts_.rule.names(), is_new)) return {};
    const auto unread = find_unread_outboxes(session_, pipeline_, facts_, init_);
    if (unread.empty()) return {};
    std::vector<std::string> excluded = pipeline_.outbox.exclude_tables;
    std::string offers;
    for (std::size_t i = 0; i < unread.size(); ++i) {
      excluded.push_back(quote_table_name(unread[i].table));
      if (i >= kOfferedTablesMax) continue;
      offers += fmt::format(
          "\n  To relay {} (see also docs/guides/frameworks.md), name it in outbox.tables,\n"
          "  or use these flags in place of any --table:{}",
          excluded.back(), unread[i].flags);
    }
    return open_question(
        fmt::format("table {} looks like an outbox that nobody reads, and its events would never "
                    "be sent: outbox.tables has {}, which is new",
                    quote_table_name(unread.front().table), join(pipeline_.outbox.tables, ", ")),
        offers +
            answer("To go on with the new table", "outbox.exclude_tables", yaml_list(excluded)));
  }

  Result<> about_large_objects() {
    const QueryResult domains = brief_look(
        session_, fmt::format("SELECT oid FROM pg_type WHERE typbasetype = {}", kOidOid));
    for (const OutboxFacts& table : facts_.tables) {
      std::vector<Column> columns = table.columns;
      for (Column& column : columns) {
        for (std::size_t row = 0; row < domains.rows.size(); ++row) {
          if (domains.number(row, "oid") == column.type_oid) column.type_oid = kOidOid;
        }
      }
      const auto fault =
          large_object_warning(table.name, columns, pipeline_.outbox, pipeline_.route);
      if (!fault) continue;
      return open_question(
          fault->message,
          "\n  To send the content, store it as text, jsonb or bytea (with Hibernate, without "
          "@Lob)." +
              answer("To send the number", "outbox.payload_encoding", "none"));
    }
    return {};
  }

  Result<> about_messages(bool installs) {
    if (!installs && !facts_.has_emit_message) return {};
    Result<> asked = ask_about_messages_by_file(pipeline_, init_);
    const bool is_settled =
        asked || std::ranges::any_of(selections_of_other_owners(session_, pipeline_),
                                     hears_emit_message, &Selection::prefixes);
    return is_settled ? Result<>() : asked;
  }

  /// The slot is not dropped here, since it may hold messages, or rows that were deleted at once.
  Result<> about_slot_without_snapshot() {
    const bool has_slot = facts_.slot && facts_.slot->database == facts_.database;
    if (!has_slot || !may_want_older_rows(pipeline_) || leaves_older_rows_open(pipeline_))
      return {};
    const OutboxFacts* table = table_with_rows();
    if (table == nullptr) return {};
    const std::string& slot = pipeline_.source.slot;
    return fail(ErrorKind::configuration,
                fmt::format("{} has rows, but only a new slot gets a snapshot, and an unfinished "
                            "set-up has left slot \"{}\"; {}",
                            quote_table_name(table->name), slot, kUnchanged),
                fmt::format("drop the slot, which gives up any events in it that are not in the "
                            "table, and run init again:\n    SELECT pg_drop_replication_slot({})",
                            quote_literal(slot)));
  }

  Result<> about_older_rows(const char* outcome = kUnchanged) {
    const SourceConfig& source = pipeline_.source;
    const OutboxFacts* table = leaves_older_rows_open(pipeline_) ? table_with_rows() : nullptr;
    if (table == nullptr) return {};
    const std::string name = quote_table_name(table->name);
    const MarkProposal marks = propose_marks(session_, table->name, source.polling);
    std::string answers =
        answer("To send every row first, also those that were sent before", "source.snapshot",
               "initial") +
        answer("To send only the rows that are written from now on", "source.snapshot", "never");
    if (!marks.column().empty()) {
      answers += fmt::format(
          "\n  To send the rows that still wait, perhaps after newer events{}, choose never, start "
          "the relay and run:\n    {}",
          marks.note_on_others(), republish_command(table->name, marks.waits, pipeline_, init_));
    }
    return open_question(
        name +
            " has rows from before the slot, and source.snapshot does not say whether to send "
            "them",
        answers, outcome);
  }

 private:
  std::string answer(std::string_view purpose, const std::string& option,
                     const std::string& value) const {
    return answer_text(purpose, option, value, pipeline_, init_);
  }

  const OutboxFacts* table_with_rows() const {
    const std::set<std::string> unused = tables_without_pages();
    const auto table = std::ranges::find_if(facts_.tables, [&](const OutboxFacts& each) {
      return !unused.contains(each.oid) && may_have_rows(each);
    });
    return table == facts_.tables.end() ? nullptr : &*table;
  }

  /// One statement rules out the new outboxes of hundreds of tenants. If it fails, none is.
  std::set<std::string> tables_without_pages() const {
    const QueryResult rows =
        brief_look(session_, fmt::format(R"(SELECT outbox FROM unnest('{{{}}}'::oid[]) outbox
WHERE NOT EXISTS (
  SELECT FROM unnest({}) member
  WHERE (pg_relation_size(member) = 0
    AND (SELECT relkind IN ('r', 'p') FROM pg_class WHERE oid = member)) IS NOT TRUE))",
                                         join(facts_.tables, ",", &OutboxFacts::oid),
                                         table_tree_sql("outbox")));
    std::set<std::string> oids;
    for (std::size_t row = 0; row < rows.rows.size(); ++row) oids.insert(rows.text(row, "outbox"));
    return oids;
  }

  /// If the role cannot see the rows, the size decides, and for a locked table the statistics.
  bool may_have_rows(const OutboxFacts& table) const {
    const QueryResult known =
        brief_look(session_, fmt::format(R"(SELECT
  has_table_privilege({0}::oid, 'SELECT') AND NOT row_security_active({0}::oid) AS is_readable,
  EXISTS (SELECT FROM pg_class WHERE oid = ANY ({1})
          AND (reltuples > 0 OR pg_stat_get_live_tuples(oid) > 0)) AS was_written)",
                                         table.oid, table_tree_sql(table.oid + "::oid")));
    if (known.rows.empty()) return true;
    const std::string look =
        known.is_true(0, "is_readable")
            ? "SELECT EXISTS (SELECT FROM " + quote_table_name(table.name) + ") AS has_rows"
            : "SELECT sum(pg_relation_size(t)) > 0 AS has_rows FROM unnest(" +
                  table_tree_sql(table.oid + "::oid") + ") t";
    const QueryResult seen = brief_look(session_, look);
    return seen.rows.empty() ? known.is_true(0, "was_written") : seen.is_true(0, "has_rows");
  }

  SqlSession& session_;
  const PipelineConfig& pipeline_;
  const ServerFacts& facts_;
  const InitRun& init_;
};

}  // namespace

Result<> ask_about_messages_by_file(const PipelineConfig& pipeline, const InitRun& init) {
  if (!skipped_messages_warning(true, pipeline.source, pipeline.outbox, pipeline.route) ||
      has_listener_in_file(pipeline)) {
    return {};
  }
  std::vector<std::string> prefixes = pipeline.outbox.messages.prefixes;
  std::string answers;
  if (pipeline.source.mode == SourceMode::wal) {
    prefixes.emplace_back(kHelperPrefix);
    answers = answer_text("To send them, and so to let any role that may connect write an event",
                          "outbox.messages.prefixes", yaml_list(prefixes), pipeline, init);
  }
  if (pipeline.outbox.messages.prefixes.empty()) {
    answers += answer_text("To skip them", "outbox.messages.prefixes", "[]", pipeline, init);
  }
  return open_question(
      "no pipeline takes the events of outrider.emit_message(), so each would be skipped for good",
      answers);
}

Result<> ask_setup_questions(SqlSession& session, const PipelineConfig& pipeline,
                             const ServerFacts& facts, const InitOptions& options,
                             const InitRun& init) {
  if (!may_be_asked(pipeline)) return {};
  SetupQuestions ask(session, pipeline, facts, init);
  OUTRIDER_TRY(ask.about_other_outbox());
  OUTRIDER_TRY(ask.about_large_objects());
  OUTRIDER_TRY(ask.about_messages(options.helpers.contains("messages")));
  OUTRIDER_TRY(ask.about_slot_without_snapshot());
  return ask.about_older_rows();
}

Result<> ask_about_added_messages(SqlSession& session, const PipelineConfig& pipeline,
                                  const ServerFacts& facts, const InitOptions& options,
                                  const InitRun& init) {
  if (facts.has_emit_message || !options.helpers.contains("messages")) return {};
  return SetupQuestions(session, pipeline, facts, init).about_messages(true);
}

Result<> ask_about_rows_before_new_slot(SqlSession& session, const PipelineConfig& pipeline,
                                        const InitRun& init, bool has_made_it) {
  if (!leaves_older_rows_open(pipeline)) return {};
  if (!has_made_it && !is_unfinished_setup(session, pipeline.source)) return {};
  ServerFacts facts;
  OUTRIDER_TRY(read_catalogue(session, pipeline, facts));
  Result<> asked =
      SetupQuestions(session, pipeline, facts, init)
          .about_older_rows(has_made_it ? "the rows are safe, and the new slot was dropped again"
                                        : "the rows are safe");
  if (asked || !has_made_it) return asked;
  // A relay that could not see the set-up's record may have taken the slot, so it is too late.
  const Result<QueryResult> dropped = session.query(fmt::format(
      "SELECT pg_catalog.pg_drop_replication_slot({})", quote_literal(pipeline.source.slot)));
  return dropped ? asked : Result<>();
}

}  // namespace outrider
