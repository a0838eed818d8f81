#include "postgres/catalog/catalog_report.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>
#include <vector>

#include "outrider/base/text.h"
#include "outrider/route/outbox_layout.h"

namespace outrider {
namespace {

/// Joins the first few texts that differ.
std::string first_few(const std::vector<std::string>& texts) {
  std::set<std::string> seen = {""};
  std::vector<std::string> shown;
  for (const std::string& text : texts) {
    if (seen.insert(text).second && shown.size() < kFindingsShown) shown.push_back(text);
  }
  const std::size_t more = seen.size() - 1 - shown.size();
  return join(shown, "; ") + (more > 0 ? fmt::format("; and {} more", more) : "");
}

// Rows are selected by their transaction, since a row does not know its position. To write them
// again, with their ids, is right whether they arrived or not: consumers know ids.
std::string republish_sql(const std::set<QualifiedName>& tables, const std::string& where) {
  return join(tables, "; ", [&where](const QualifiedName& table) {
    return fmt::format(
        "WITH gone AS (DELETE FROM {0} WHERE {1} RETURNING *) INSERT INTO {0} "
        "OVERRIDING SYSTEM VALUE SELECT * FROM gone",
        quote_table_name(table), where);
  });
}

/// One command for each table, or one for all if they are many or have no name.
std::string republish_commands(std::span<const TableDoubt> doubts, const DoubtSpan& span) {
  std::map<QualifiedName, bool> any_age;
  for (const TableDoubt& each : doubts) {
    any_age[each.table] |= each.finding.older_rows;
  }
  if (any_age.size() > kFindingsShown || any_age.contains({})) {
    return "\"outrider republish --where true\"";
  }
  const std::string recent = fmt::format("age(xmin) <= age({}::text::xid)", span.from_xid);
  return join(any_age, " and ", [&recent](const auto& each) {
    return fmt::format("\"outrider republish --table {} --where {}\"",
                       shell_word(quote_table_name(each.first)),
                       shell_word(each.second ? "true" : recent));
  });
}

std::string sending_hint(std::span<const TableDoubt> doubts, const DoubtSpan& span, bool in_force,
                         bool verifiable) {
  std::set<QualifiedName> tables;
  bool any_age = false;
  bool rewritten = false;
  for (const TableDoubt& each : doubts) {
    tables.insert(each.table);
    any_age |= each.finding.older_rows || each.table.table.empty();
    rewritten |= each.is_rewritten;
  }
  std::string hint = verifiable ? "run \"outrider verify --republish-missing\""
                                : "run " + republish_commands(doubts, span) +
                                      " (rows that have arrived are sent again, with their ids)";
  // No statement is offered for rows of any age, or for a great many tables.
  if (!any_age && tables.size() <= kFindingsShown) {
    hint += rewritten ? ", or send again what may be every row, since a rewrite renews xmin: "
                      : ", or send again what the table still has: ";
    const std::string until = fmt::format(" AND age(xmin) > age('{}'::xid)", span.until_xid);
    hint += republish_sql(
        tables, fmt::format("age(xmin) <= age('{}'::xid){}", span.from_xid, in_force ? "" : until));
  }
  return hint +
         " (docs/operations/troubleshooting.md, \"Missing rows\"); with receipts from before the "
         "gap, republish --missing sends exactly the missed rows instead";
}

}  // namespace

std::string findings_text(const Findings& findings) {
  std::vector<std::string> texts;
  for (const CatalogFinding& finding : findings) texts.push_back(finding.what);
  return first_few(texts);
}

CatalogReport report_on(CatalogReport::Kind kind, std::span<const TableDoubt> doubts,
                        bool verifiable) {
  if (doubts.empty()) return {};
  DoubtSpan span = doubts.front().span;
  std::vector<std::string> found;
  std::vector<std::string> repairs;
  for (const TableDoubt& doubt : doubts) {
    const bool names_table = !doubt.finding.tables.empty() || doubt.table.table.empty();
    found.push_back(doubt.finding.what +
                    (names_table ? "" : fmt::format(" ({})", quote_table_name(doubt.table))));
    repairs.push_back(doubt.finding.repair);
    span = {std::min(span.from, doubt.span.from),
            std::min(span.from_xid, doubt.span.from_xid, xid_precedes),
            std::max(span.until, doubt.span.until),
            std::max(span.until_xid, doubt.span.until_xid, xid_precedes)};
  }
  const std::string repair = first_few(repairs);
  CatalogReport report{kind, first_few(found)};
  report.rows = fmt::format(
      fmt::runtime(
          repair.empty()
              ? "rows written after {} and before {} may never arrive"
              : "rows written after {} may never arrive (the change was still in force at {})"),
      span.from.to_string(), span.until.to_string());
  report.hint = sending_hint(doubts, span, !repair.empty(), verifiable);
  if (!repair.empty()) {
    report.hint = "put it back: " + repair + "; start the relay, then " + report.hint;
  } else if (kind == CatalogReport::Kind::drift) {
    report.hint = "start the relay again and " + report.hint;
  }
  return report;
}

Result<> tell_report(const CatalogReport& report, const NoteSink& note) {
  using Kind = CatalogReport::Kind;
  if (report.kind == Kind::drift) {
    return fail(with_gap(
        {ErrorKind::fatal,
         "a schema change may have hidden outbox rows: " + report.what + "; " + report.rows,
         report.hint,
         {}}));
  }
  if (report.kind == Kind::changed) {
    note({LogLevel::info, "the catalogue changed", {{"what", report.what}}});
  }
  return {};
}

void tell_doubts(std::span<const TableDoubt> doubts, bool verifiable, const NoteSink& note) {
  while (!doubts.empty()) {
    const std::size_t count = std::min(doubts.size(), kFindingsShown);
    const CatalogReport report =
        report_on(CatalogReport::Kind::doubt, doubts.first(count), verifiable);
    note({.level = LogLevel::warn,
          .message = "cannot rule out missing rows; the clean-up keeps them",
          .fields = {{"what", report.what},
                     {"rows", report.rows},
                     {"hint", "while \"outrider gaps list\" shows this gap, " + report.hint +
                                  "; then run \"outrider gaps accept\""}},
          .events_may_be_missing = true});
    doubts = doubts.subspan(count);
  }
}

}  // namespace outrider
