#include "postgres/catalog/catalog_watch.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <span>
#include <utility>

#include "outrider/base/murmur2.h"
#include "outrider/base/text.h"
#include "outrider/route/outbox_layout.h"
#include "postgres/cleanup/coverage_update.h"
#include "postgres/tenants/catalog_matches.h"

namespace outrider {
namespace {

using Weight = CatalogFinding::Weight;

/// Each new checkpoint costs a position record, so an unchanged one is renewed only this often.
constexpr int kChecksPerCheckpoint = 20;
/// A superuser can run DDL with event triggers switched off, which only a full look finds.
constexpr int kProbesPerLook = 1'000;
constexpr std::size_t kFindingsShown = 10;

Weight heaviest(const Findings& findings) {
  const auto found = std::ranges::max_element(findings, {}, &CatalogFinding::weight);
  return found == findings.end() ? Weight::harmless : found->weight;
}

// Rows are selected by their transaction, since a row does not know its position. To write them
// again, with their ids, is right whether they arrived or not: consumers know ids.
std::string republish_sql(const Findings& findings, const std::vector<QualifiedName>& all,
                          const std::string& where) {
  std::set<QualifiedName> tables;
  for (const CatalogFinding& finding : findings) {
    const std::vector<QualifiedName>& whose = finding.tables.empty() ? all : finding.tables;
    if (finding.weight != Weight::harmless) tables.insert(whose.begin(), whose.end());
  }
  return join(tables, "; ", [&where](const QualifiedName& table) {
    return fmt::format(
        "WITH gone AS (DELETE FROM {0} WHERE {1} RETURNING *) INSERT INTO {0} "
        "OVERRIDING SYSTEM VALUE SELECT * FROM gone",
        quote_table_name(table), where);
  });
}

}  // namespace

CatalogWatch::CatalogWatch(const SourceConfig& source, const OutboxConfig& outbox, SinkKind sink)
    : slot_(source.slot),
      verifiable_(capabilities_of(sink).verifiable),
      snapshots_(source.snapshot != SnapshotMode::never),
      rule_(TableRule::create(outbox).value_or(TableRule())),
      rule_trace_(trace_of(
          TraceKind::rule,
          std::to_string(murmur2(join(rule_.names(), ",", quote_table_name) + rule_.regex())))),
      rules_{Plugin::pgoutput, source.publication, source.allow_row_filter} {}

void CatalogWatch::begin(const Stream& stream) {
  stream_ = stream;
  rules_.plugin = stream.plugin;
}

void CatalogWatch::remember(std::string_view seen, bool unused, const Known& known) {
  CatalogState stored = CatalogState::decode(seen);
  Coverage& coverage = state_.coverage;
  // A reconnect brings the same checkpoint again. It must not replace a coverage that began since,
  // which after a failover can be at a lower LSN.
  if (std::exchange(remembered_, seen) != seen) coverage.adopt(stored.coverage);
  if (stream_.new_slot || stream_.confirmed > known.confirmed || stream_.restart > known.flushed ||
      !coverage.since.is_valid()) {
    coverage.restart(stream_.confirmed, known.confirmed.is_valid() && coverage.since.is_valid());
  }
  if (stored.checkpoint && stored.checkpoint->lsn > floor_.lsn) {
    good_.reset();  // Another relay held the slot, and has dealt with the changes of its time.
  }
  if (!good_) state_ = {stored.identity, stored.checkpoint, coverage};
  // Before the first look this repeats what an earlier process has noted, so that a crash keeps it.
  seen_ = state_.encode();
  unused_ = unused;
  flushed_ = stream_.new_slot ? Lsn() : known.flushed;
}

void CatalogWatch::note_rows_after(std::string times, std::string columns) {
  state_.coverage.rows_after = std::move(times);
  state_.coverage.time_columns = std::move(columns);
  seen_ = state_.encode();
}

CatalogQuestion CatalogWatch::question() const {
  CatalogQuestion question{rule_, state_.checkpoint, rules_.publication, slot_, flushed_, log_};
  question.version_num = stream_.version_num;
  question.wal2json = rules_.plugin == Plugin::wal2json;
  question.resume_log = !good_ || log_may_be_stale_;
  question.asks_for_slot = !good_ && !stream_.new_slot;
  question.asks_for_rows =
      rule_changed() || (rule_.has_patterns() ? state_.checkpoint && !question.is_recorded()
                                              : state_.identity.empty());
  for (std::size_t i = 0; good_ && i < good_->tables.size(); ++i) {
    question.known_oids.push_back(good_->tables[i].oid.empty() ? "0" : good_->tables[i].oid);
  }
  return question;
}

// Releases up to 3226b44 stored no trace of the rule, only the number of tables.
bool CatalogWatch::rule_changed() const {
  if (!state_.checkpoint) return false;
  const Traces& traces = state_.checkpoint->traces;
  if (has_trace(traces, TraceKind::rule)) return !traces.contains(rule_trace_);
  return rule_.has_patterns() ||
         !state_.identity.ends_with(fmt::format("-{}", rule_.names().size()));
}

CatalogReport CatalogWatch::take(const QueryResult& rows) {
  CatalogFacts seen = take_catalog(rows);
  const bool log_failed = std::exchange(log_failed_, false);
  if (std::exchange(log_, seen.log) < seen.log && !log_failed) {
    return {CatalogReport::Kind::repeat, {}, {}, {}};
  }
  seen.checkpoint.traces.insert(rule_trace_);
  unrelayed_ = mark_unrelayed(seen, rules_);
  CatalogReport result = look(seen);
  if (result.kind != CatalogReport::Kind::drift) {
    state_.coverage = coverage_after_look(state_, seen, rules_,
                                          {.missed = result.kind >= CatalogReport::Kind::doubt,
                                           .recorded = is_recorded(seen),
                                           .fresh = !good_ && (stream_.new_slot || unused_),
                                           .snapshot = snapshots_ && stream_.new_slot});
    settle(std::move(seen));
  }
  return result;
}

bool CatalogWatch::failed() {
  log_failed_ = std::exchange(log_, TriggerLog::none) != TriggerLog::none;
  return log_failed_;
}

bool CatalogWatch::probe_suffices() const {
  return good_ && good_->settled && probes_since_look_ < kProbesPerLook && question().trusts_log();
}

void CatalogWatch::unchanged(const CatalogFacts& probed) {
  ++probes_since_look_;
  floor_ = {probed.lsn, probed.oldest_xid};
  if (state_.checkpoint) store(*state_.checkpoint);
}

/// Whether the event trigger's log holds all DDL since the last good look.
bool CatalogWatch::is_recorded(const CatalogFacts& seen) const {
  const Lsn since = seen.checkpoint.recorded_since;
  if (state_.checkpoint) {
    return since.is_valid() && since == state_.checkpoint->recorded_since;
  }
  return since.is_valid() && state_.identity.empty() && since <= seen.slot_restart_lsn;
}

CatalogWatch::Floor CatalogWatch::floor_of(const CatalogFacts& seen) const {
  if (good_) {
    return floor_;
  }
  const Lsn restart = seen.slot_restart_lsn.is_valid() ? seen.slot_restart_lsn : stream_.from;
  const Floor slot{std::min(stream_.from, restart),
                   seen.slot_catalog_xmin.value_or(seen.oldest_xid)};
  if (!state_.checkpoint) {
    return slot;
  }
  return {std::min(slot.lsn, state_.checkpoint->lsn),
          std::min(slot.xid, state_.checkpoint->xid, xid_precedes)};
}

bool CatalogWatch::matters(const RecordedGap& gap) const {
  if (gap.kind == "unpublished" && rules_.plugin == Plugin::wal2json) {
    return false;
  }
  if (gap.kind == "filtered") {
    return rules_.plugin == Plugin::pgoutput && !rules_.allow_row_filter;
  }
  return gap.column.empty() || stream_.used_columns.empty() ||
         stream_.used_columns.contains(gap.column);
}

/// From the catalog alone. At the first look that is known only from the transactions that wrote
/// its rows.
Findings CatalogWatch::infer(const CatalogFacts& seen) const {
  Findings found = good_ ? find_drift(*good_, seen, rules_) : find_flaws(seen, rules_);
  // A slot starts with the catalog_xmin of older slots and open transactions.
  const bool inherited =
      state_.identity.empty() && (unused_ || (seen.other_slots && keeps_checkpoints_));
  CatalogFacts unseen = seen;
  if (unseen.slot_catalog_xmin) {
    unseen.slot_catalog_xmin = floor_of(seen).xid;  // The slot may have passed the change.
  }
  if (!good_ && found.empty() && state_.identity != identity_of(seen)) {
    found = find_remade(unseen, rules_, inherited);
  }
  if (heaviest(found) != Weight::drift) {
    append(found, find_doubts(state_.checkpoint, seen, rules_, inherited));
    append(found,
           find_match_changes(good_, state_.checkpoint, std::move(unseen), rules_, inherited));
  }
  return found;
}

CatalogReport CatalogWatch::look(const CatalogFacts& seen) const {
  const bool recorded = is_recorded(seen);
  const bool infers = !recorded || !find_flaws(seen, rules_).empty();
  Findings found = infers ? infer(seen) : Findings();
  if (state_.checkpoint) {
    append(found, find_earlier_rows(*state_.checkpoint, seen, rules_, rule_changed(), recorded));
  }
  Floor floor = infers || !found.empty() ? floor_of(seen) : Floor{seen.lsn, seen.oldest_xid};
  for (const auto* tables : {&seen.tables, &seen.matches}) {
    for (const CatalogTable& table : *tables) {
      for (const RecordedGap& gap : table.gaps) {
        if (!matters(gap)) continue;
        // As without the trigger: a running relay stops, and the next start warns and goes on.
        const bool stops = good_ && gap.kind != "joined" && tables == &seen.tables;
        found.push_back({stops ? Weight::drift : Weight::gap,
                         "outbox table " + quote_table_name(table.name) + ": " + gap.what,
                         "",
                         {table.name},
                         gap.kind == "joined"});
        floor = {std::min(floor.lsn, gap.lsn), std::min(floor.xid, gap.xid, xid_precedes)};
      }
    }
  }
  if (found.empty() && question().is_recorded() &&
      (!recorded || !seen.checkpoint.bookmark.empty())) {
    found.push_back({Weight::harmless,
                     recorded ? "the event trigger recorded DDL that hid no row"
                              : "the event trigger's log is incomplete, and the catalog shows no "
                                "harmful change"});
  }
  return report(std::move(found), seen, floor);
}

void CatalogWatch::settle(CatalogFacts seen) {
  floor_ = seen.settled ? Floor{seen.lsn, seen.oldest_xid} : floor_of(seen);
  if (state_.checkpoint && seen.checkpoint.bookmark.empty()) {
    seen.checkpoint.bookmark = state_.checkpoint->bookmark;
  }
  // REASSIGN OWNED changes the identity and fires no event trigger.
  const std::string before = std::exchange(state_.identity, identity_of(seen));
  log_may_be_stale_ = !seen.checkpoint.recorded_since.is_valid() || state_.identity != before;
  store(seen.checkpoint);
  good_ = std::move(seen);
  probes_since_look_ = 0;
  probe_ = catalog_probe(question());
}

void CatalogWatch::store(CatalogCheckpoint checkpoint) {
  checkpoint.lsn = floor_.lsn;
  checkpoint.xid = floor_.xid;
  CatalogState next{state_.identity, std::move(checkpoint), state_.coverage};
  if (!good_ || !next.renews(state_) || ++checks_since_checkpoint_ >= kChecksPerCheckpoint) {
    state_ = std::move(next);
    checks_since_checkpoint_ = 0;
  }
  seen_ = state_.encode();
}

CatalogReport CatalogWatch::report(Findings findings, const CatalogFacts& seen,
                                   const Floor& floor) const {
  if (findings.empty()) return {};
  std::ranges::stable_sort(findings, std::greater(), &CatalogFinding::weight);
  const std::span shown(findings.data(), std::min(findings.size(), kFindingsShown));
  using Kind = CatalogReport::Kind;
  constexpr std::array kKinds = {Kind::changed, Kind::doubt, Kind::gap, Kind::drift};  // By Weight.
  CatalogReport result{kKinds.at(static_cast<std::size_t>(heaviest(findings))),
                       join(shown, "; ", &CatalogFinding::what),
                       {},
                       {}};
  if (shown.size() < findings.size())
    result.what += fmt::format("; and {} more", findings.size() - shown.size());
  if (result.kind == CatalogReport::Kind::changed) return result;
  std::vector<std::string> repairs;
  for (const CatalogFinding& finding : shown) {
    if (!finding.repair.empty()) repairs.push_back(finding.repair);
  }
  result.rows = fmt::format(
      fmt::runtime(
          repairs.empty()
              ? "rows written after {} and before {} may never arrive"
              : "rows written after {} may never arrive (the change was still in force at {})"),
      floor.lsn.to_string(), seen.lsn.to_string());
  result.hint = verifiable_ ? "run \"outrider verify --republish-missing\""
                            : "send what the consumers lack with \"outrider republish\"";
  // No statement is offered for rows of any age, or for all of a pattern's tables.
  if (std::ranges::none_of(findings, [this](const CatalogFinding& each) {
        return each.older_rows || (each.tables.empty() && rule_.has_patterns());
      })) {
    const Traces old = state_.checkpoint ? state_.checkpoint->traces : Traces();
    result.hint += has_trace(seen.checkpoint.traces, TraceKind::rewrite, old)
                       ? ", or send again what may be every row, since a rewrite renews xmin: "
                       : ", or send again what the table still has: ";
    const std::string until = fmt::format(" AND age(xmin) > age('{}'::xid)", seen.next_xid);
    result.hint += republish_sql(
        findings, rule_.names(),
        fmt::format("age(xmin) <= age('{}'::xid){}", floor.xid, repairs.empty() ? until : ""));
  }
  result.hint += " (docs/operations/troubleshooting.md, \"Missing rows\")";
  if (!repairs.empty()) {
    result.hint = "put it back: " + join(repairs, "; ") + "; start the relay, then " + result.hint;
  } else if (result.kind == CatalogReport::Kind::drift) {
    result.hint = "start the relay again and " + result.hint;
  }
  return result;
}

}  // namespace outrider
