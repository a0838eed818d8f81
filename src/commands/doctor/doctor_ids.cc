#include "commands/doctor/doctor_ids.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <utility>

#include "base/text.h"
#include "commands/doctor/doctor_input.h"
#include "core/route/column_plan.h"
#include "core/route/outbox_layout.h"
#include "core/route/topic_router.h"
#include "service/pipeline/pipeline_sink.h"

namespace outrider {
namespace {

Fix fix_for_equal_ids(const DoctorInput& in, const NumberedOutbox& own,
                      const NumberedOutbox& other) {
  // outbox.source_headers adds only the schema and table names to a record. Do not suggest it for
  // tables of the same name in two databases, which a consumer still could not tell apart.
  if (own.table == other.table) {
    return {FixKind::none, {}, "give each pipeline its own topics, or use UUIDs as ids"};
  }
  const bool native = in.pipeline.route.router == RouterKind::native;
  return {FixKind::config, "outbox.source_headers: true",
          fmt::format("then deduplicate by the headers outrider.schema, outrider.table and id "
                      "together (docs/reference/sql-helpers.md); or {}use UUIDs as ids",
                      native ? "put ${schema} and ${table} into the topic, or " : "")};
}

}  // namespace

std::string numeric_columns_statement(const DoctorInput& in) {
  return fmt::format(
      R"(SELECT a.attrelid, a.attname,
  (SELECT pg_catalog.min(s.oid)
   FROM pg_catalog.pg_attrdef f
   JOIN pg_catalog.pg_depend d ON d.classid = f.tableoid AND d.objid = f.oid
   JOIN pg_catalog.pg_class s ON s.tableoid = d.refclassid AND s.oid = d.refobjid
   WHERE f.adrelid = a.attrelid AND f.adnum = a.attnum AND s.relkind = 'S') AS sequence
FROM pg_catalog.pg_attribute a
JOIN pg_catalog.pg_type t ON t.oid = a.atttypid
WHERE a.attrelid = ANY ('{{{tables}}}'::pg_catalog.oid[])
  AND a.attnum > 0
  AND t.typcategory = 'N')",
      fmt::arg("tables", join(in.server.tables, ",", &OutboxFacts::oid)));
}

std::vector<NumberedOutbox> numbered_outboxes(const DoctorInput& in, const QueryResult& columns) {
  const Result<TopicRouter> router = TopicRouter::create(in.pipeline.route);
  if (!router) return {};  // Doctor's configuration check reports invalid route settings.
  std::map<std::pair<std::string, std::string>, std::string> sequences;
  for (std::size_t row = 0; row < columns.rows.size(); ++row) {
    sequences[{columns.text(row, "attrelid"), columns.text(row, "attname")}] =
        columns.text(row, "sequence");
  }
  const OutboxConfig& outbox = in.pipeline.outbox;
  const std::string destination = driver_of(in.pipeline.sink()).destination(in.pipeline);
  std::vector<NumberedOutbox> found;
  for (const OutboxFacts& table : in.server.tables) {
    const std::optional<std::size_t> id = find_named_columns(table.columns, outbox.columns).id;
    const auto sequence =
        id ? sequences.find({table.oid, table.columns[*id].name}) : sequences.end();
    if (sequence == sequences.end()) continue;
    NumberedOutbox& one = found.emplace_back();
    one.pipeline = in.pipeline.name;
    one.table = quote_table_name(table.name);
    one.counter = fmt::format("{}\n{}\n{}", in.identity.system_id, in.server.database,
                              sequence->second.empty() ? table.oid : sequence->second);
    one.topic = router->topics_of(EventSource::of(table.name));
    one.audience = fmt::format("{}\n{}\n{}\n{}", destination, one.topic, outbox.cloudevents.source,
                               outbox.source_headers ? one.table : "");
  }
  return found;
}

Outcome check_ids_differ(const DoctorInput& in) {
  std::map<std::string_view, std::vector<const NumberedOutbox*>> by_audience;
  for (const std::vector<NumberedOutbox>* some : {&in.numbered_before, &in.numbered}) {
    for (const NumberedOutbox& one : *some) by_audience[one.audience].push_back(&one);
  }
  for (const NumberedOutbox& own : in.numbered) {
    const std::vector<const NumberedOutbox*>& meeting = by_audience[own.audience];
    const auto other = std::ranges::find_if(
        meeting, [&own](const NumberedOutbox* one) { return one->counter != own.counter; });
    if (other == meeting.end()) continue;
    const std::string whose = (*other)->pipeline == own.pipeline
                                  ? ""
                                  : fmt::format(" of pipeline \"{}\"", (*other)->pipeline);
    const std::string more =
        meeting.size() > 2 ? fmt::format(" (and {} more)", meeting.size() - 2) : "";
    return {Verdict::warn,
            fmt::format("{} and {}{}{} number their events separately and can send the same id to "
                        "topic \"{}\". All events are delivered, but a consumer that deduplicates "
                        "by id alone drops some of them",
                        own.table, (*other)->table, whose, more, own.topic),
            fix_for_equal_ids(in, own, **other)};
  }
  return passed("no two outboxes send ids from different sequences to one topic unmarked");
}

}  // namespace outrider
