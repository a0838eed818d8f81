#include "postgres/preflight/preflight.h"

#include <deque>
#include <functional>
#include <utility>

#include "base/check.h"
#include "postgres/preflight/preflight_judge.h"
#include "postgres/preflight/server_abilities.h"
#include "postgres/preflight/server_facts.h"

namespace outrider {

const char* to_string(Plugin plugin) {
  return plugin == Plugin::wal2json ? "wal2json" : "pgoutput";
}

namespace {

using Take = void (*)(const QueryResult&, ServerFacts&);

struct Question {
  std::string statement;
  Take take;
};

std::vector<std::string> oids_of_kind(const ServerFacts& facts, std::string_view kinds) {
  std::vector<std::string> oids;
  for (const OutboxFacts& table : facts.tables) {
    if (kinds.find(table.kind) != std::string_view::npos) {
      oids.push_back(table.oid);
    }
  }
  return oids;
}

}  // namespace

/// The questions come in stages, because a later one is worded by the answers to the earlier ones.
struct Preflight::Facts {
  using Stage = void (Facts::*)(const SourceConfig&);

  ServerFacts server;
  std::deque<Stage> stages = {&Facts::ask_objects, &Facts::ask_tables, &Facts::ask_members};
  std::deque<Question> questions;
  std::optional<Take> pending;

  void ask_objects(const SourceConfig& source);
  void ask_tables(const SourceConfig& source);
  void ask_members(const SourceConfig& source);
};

void Preflight::Facts::ask_objects(const SourceConfig& source) {
  const bool streams = source.mode != SourceMode::polling;  // Polling also runs on PostgreSQL 12.
  // No logical slot exists at a lower wal_level, where Aurora refuses the WAL functions.
  if (streams && (can_decode(server) || decodes_on_demand(server.version_num))) {
    questions.push_back({slot_statement(server.version_num, source.slot), take_slot});
  }
  if (streams) {
    questions.push_back({publication_statement(source.publication), take_publication});
  }
  if (streams && server.rule.has_patterns() && server.has_event_trigger && !server.in_recovery) {
    questions.push_back({trigger_log_statement(source.slot, server.rule), take_trigger_log});
  }
  if (!server.rule.empty()) {
    questions.push_back({tables_statement(server.rule), take_tables});
  }
}

// From here on tables are named by OID, so that one which is created meanwhile is in no answer.
void Preflight::Facts::ask_tables(const SourceConfig& /*source*/) {
  if (const auto oids = oids_of_kind(server, "rp"); !oids.empty()) {
    questions.push_back({columns_statement(oids), take_columns});
    questions.push_back({partitions_statement(oids), take_partitions});
  }
  std::vector<QualifiedName> missing;
  for (const QualifiedName& name : server.rule.names()) {
    if (server.find_table(name) == nullptr) missing.push_back(name);
  }
  if (!missing.empty()) {
    questions.push_back({near_names_statement(missing, server.tables.size()), take_near_names});
  }
}

void Preflight::Facts::ask_members(const SourceConfig& source) {
  std::set<std::string> oids;  // A listed table may also be the child of another.
  for (const OutboxFacts& table : server.tables) {
    for (const PartitionFacts& member : published_members(table)) oids.insert(member.oid);
  }
  if (server.publication && !oids.empty()) {
    questions.push_back({published_tables_statement(server.version_num, source.publication,
                                                    {oids.begin(), oids.end()}),
                         take_published_tables});
  }
}

Preflight::Preflight(const SourceConfig& source, const OutboxConfig& outbox,
                     const RouteConfig& route)
    : facts_(std::make_unique<Facts>()), source_(source), outbox_(outbox), route_(route) {
  // check_tables() reports a rule that cannot be read.
  facts_->server.rule = TableRule::create(outbox_).value_or(TableRule());
  facts_->server.wanted = facts_->server.rule.names();
  facts_->questions.push_back(
      {server_statement(walsender_application_name(source_.slot)), take_server});
}

Preflight::~Preflight() = default;

std::optional<std::string> Preflight::next_statement() {
  OUTRIDER_CHECK(!facts_->pending, "the rows of the last statement are taken before the next one");
  while (facts_->questions.empty() && !facts_->stages.empty()) {
    std::invoke(facts_->stages.front(), *facts_, source_);
    facts_->stages.pop_front();
  }
  if (facts_->questions.empty()) {
    return std::nullopt;
  }
  Question question = std::move(facts_->questions.front());
  facts_->questions.pop_front();
  facts_->pending = question.take;
  return std::move(question.statement);
}

void Preflight::take(const QueryResult& rows) {
  OUTRIDER_CHECK(facts_->pending, "rows answer a statement that was given out");
  (*std::exchange(facts_->pending, std::nullopt))(rows, facts_->server);
}

void Preflight::disregard_slot() {
  facts_->server.slot.reset();
  --facts_->server.slots_used;
}

const ServerFacts& Preflight::facts() const { return facts_->server; }

Result<StartPlan> Preflight::judge(std::optional<Plugin> instead) const {
  OUTRIDER_CHECK(facts_->stages.empty() && facts_->questions.empty() && !facts_->pending,
                 "all facts are in before they are judged");
  return judge_case({facts_->server, source_, outbox_, route_}, instead);
}

}  // namespace outrider
