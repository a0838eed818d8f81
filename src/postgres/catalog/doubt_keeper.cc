#include "postgres/catalog/doubt_keeper.h"

#include <algorithm>
#include <utility>

#include "outrider/route/outbox_layout.h"

namespace outrider {
namespace {

std::optional<std::size_t> find_id_column(std::span<const Column> columns,
                                          const WalSettings& settings) {
  if (settings.route.router != RouterKind::debezium) {
    const auto layout = find_outbox_layout(columns, settings.outbox, settings.route);
    return layout ? std::optional(layout->id) : std::nullopt;
  }
  const std::vector<RouterColumn>& read = settings.outbox.router_columns;  // The id is the first.
  return read.empty() ? std::nullopt : find_router_column(columns, read.front());
}

}  // namespace

DoubtKeeper::DoubtKeeper(EventLoop& loop, const WalSettings& settings, const DsnProvider& dsn,
                         CatalogWatch& catalog)
    : settings_(settings),
      catalog_(catalog),
      recent_([&settings](auto columns) { return find_id_column(columns, settings); }),
      examiner_(loop, pooled_connection(settings.source, dsn, "outrider_examine"), recent_) {}

void DoubtKeeper::on_look() {
  if (const std::optional<CatalogFacts>& facts = catalog_.facts()) recent_.follow(*facts);
  examiner_.add(catalog_.take_doubts());
}

Result<> DoubtKeeper::give_up() {
  if (examiner_.empty()) return {};
  return conclude(examiner_.give_up("this run ends too soon to examine it"));
}

Result<> DoubtKeeper::conclude(std::vector<SettledDoubt> settled) {
  if (settled.empty()) return {};
  std::vector<SettledDoubt> unknown;
  std::vector<SettledDoubt> missing;
  Findings harmless;
  for (SettledDoubt& each : settled) {
    const CatalogFinding& finding = each.doubt.finding;
    if (each.verdict == TableVerdict::missing && finding.weight == CatalogFinding::Weight::drift) {
      stopped_for_.push_back(std::move(each));
      continue;
    }
    each.doubt.state_before.reset();
    if (each.verdict != TableVerdict::whole) {
      catalog_.keep_rows(each.doubt.oid);
      (each.verdict == TableVerdict::missing ? missing : unknown).push_back(std::move(each));
    } else if (finding.evidence != CatalogFinding::Evidence::faint) {
      harmless.push_back(finding);
    }
  }
  catalog_.doubts_ended();
  using Kind = CatalogReport::Kind;
  if (!harmless.empty()) {
    settings_.note({LogLevel::info,
                    "the catalogue changed, and no row was missed",
                    {{"what", findings_text(harmless)}}});
  }
  OUTRIDER_TRY(tell(Kind::doubt, unknown));
  OUTRIDER_TRY(tell(Kind::gap, missing));
  return tell(Kind::drift, stopped_for_);
}

/// Uses as many messages as it takes to name every table.
Result<> DoubtKeeper::tell(CatalogReport::Kind kind, std::span<const SettledDoubt> settled) const {
  const bool verifiable = capabilities_of(settings_.route.sink).verifiable;
  while (!settled.empty()) {
    const std::size_t count = std::min(settled.size(), kFindingsShown);
    OUTRIDER_TRY(tell_report(report_on(kind, settled.first(count), verifiable), settings_.note));
    settled = settled.subspan(count);
  }
  return {};
}

}  // namespace outrider
