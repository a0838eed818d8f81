#include "postgres/catalog/catalog_report.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <vector>

#include "base/text.h"
#include "core/model/remedy.h"
#include "core/route/outbox_layout.h"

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

/// A row does not know its position, so this names the rows by their transactions. It is empty if
/// they can be of any age, or a rewrite has renewed their xmin.
std::string transactions_words(std::span<const TableDoubt> doubts, const DoubtSpan& span,
                               bool in_force) {
  const auto hides_age = [](const TableDoubt& each) {
    return each.finding.older_rows || each.table.table.empty() || each.is_rewritten;
  };
  if (std::ranges::any_of(doubts, hides_age)) return {};
  return fmt::format(
      "; unless updated since, they have age(xmin) <= age('{}'::xid){}", span.from_xid,
      in_force ? "" : fmt::format(" AND age(xmin) > age('{}'::xid)", span.until_xid));
}

}  // namespace

std::string findings_text(const Findings& findings) {
  std::vector<std::string> texts;
  for (const CatalogFinding& finding : findings) texts.push_back(finding.what);
  return first_few(texts);
}

CatalogReport report_on(CatalogReport::Kind kind, std::span<const TableDoubt> doubts) {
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
  report.rows += transactions_words(doubts, span, !repair.empty());
  report.hint = kRepairAdvice;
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

void tell_doubts(std::span<const TableDoubt> doubts, const NoteSink& note) {
  while (!doubts.empty()) {
    const std::size_t count = std::min(doubts.size(), kFindingsShown);
    const CatalogReport report = report_on(CatalogReport::Kind::doubt, doubts.first(count));
    note({.level = LogLevel::warn,
          .message = "cannot rule out missing rows; the clean-up keeps them",
          .fields = {{"what", report.what},
                     {"rows", report.rows},
                     {"hint", "while \"outrider gaps list\" shows this gap, " + report.hint}},
          .events_may_be_missing = true});
    doubts = doubts.subspan(count);
  }
}

}  // namespace outrider
