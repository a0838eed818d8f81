#include "postgres/catalog/catalog_watch.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "outrider/base/murmur2.h"
#include "outrider/base/text.h"
#include "outrider/route/event_filter.h"
#include "outrider/route/outbox_layout.h"
#include "postgres/cleanup/coverage_update.h"
#include "postgres/tenants/catalog_matches.h"

namespace outrider {
namespace {

using Weight = CatalogFinding::Weight;
using Evidence = CatalogFinding::Evidence;

/// Each new checkpoint costs a position record, so an unchanged one is renewed only this often.
constexpr int kChecksPerCheckpoint = 20;
/// A superuser can run DDL with event triggers switched off, which only a full look finds.
constexpr int kProbesPerLook = 1'000;

/// A table whose rows of any age are examined needs no second look for a mere trace.
void drop_covered_traces(Findings& findings) {
  std::set<std::vector<QualifiedName>> examined;
  for (const CatalogFinding& each : findings) {
    if (each.evidence == Evidence::window && each.older_rows && each.members.empty()) {
      examined.insert(each.tables);
    }
  }
  std::erase_if(findings, [&examined](const CatalogFinding& each) {
    return each.evidence == Evidence::trace && examined.contains(each.tables);
  });
}

bool stops_at_once(const CatalogFinding& finding) {
  return finding.weight == Weight::drift && finding.evidence == Evidence::certain;
}

std::string members_trace(const CatalogTable& table) {
  return trace_of(TraceKind::members, fmt::format("{}.{}", table.oid, murmur2(table.leaves)));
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
      rules_{Plugin::pgoutput, source.publication, source.allow_row_filter, filter_digest(outbox)} {
}

void CatalogWatch::begin(const Stream& stream) {
  stream_ = stream;
  rules_.plugin = stream.plugin;
  if (stream.after_another || stream.new_slot) ours_since_xid_ = 0;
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
  } else if (!stored.identity.empty() && !rules_.allow_row_filter &&
             coverage.row_filters != rules_.filter_digest) {
    // The first look would notice the other filter too, but a checkpoint may be written before it.
    coverage.restart(std::max({coverage.since, stream_.confirmed, known.flushed}), true);
  }
  if (stored.checkpoint && stored.checkpoint->lsn > floor_.lsn) {
    good_.reset();  // Another relay held the slot, and has dealt with the changes of its time.
  }
  if (!good_) state_ = {stored.identity, stored.checkpoint, coverage};
  is_current_ = stream_.confirmed <= known.flushed &&
                !(stored.checkpoint && has_trace(stored.checkpoint->traces, TraceKind::doubt));
  is_stored_ = known.is_stored;
  // Before the first look this repeats what an earlier process has noted, so that a crash keeps it.
  encode();
  unused_ = unused;
  flushed_ = stream_.new_slot ? Lsn() : known.flushed;
}

void CatalogWatch::note_rows_after(std::string times, std::string columns) {
  state_.coverage.rows_after = std::move(times);
  state_.coverage.time_columns = std::move(columns);
  encode();
}

CatalogQuestion CatalogWatch::question() const {
  CatalogQuestion question{rule_, state_.checkpoint, rules_.publication, slot_, flushed_, log_};
  question.version_num = stream_.version_num;
  question.wal2json = rules_.plugin == Plugin::wal2json;
  question.resume_log = !good_ || log_may_be_stale_;
  question.asks_for_slot = !good_ && !stream_.new_slot;
  question.asks_for_rows = !rule_.has_patterns() && state_.identity.empty();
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
    return {CatalogReport::Kind::repeat};
  }
  seen.checkpoint.traces.insert(rule_trace_);
  trace_members(seen);
  unrelayed_ = mark_unrelayed(seen, rules_);
  const bool fresh = !good_ && (stream_.new_slot || unused_);
  if (ours_since_xid_ == 0 || !good_) {
    ours_since_xid_ = seen.next_xid;
    began_empty_ = fresh && !rule_.has_patterns() &&
                   std::ranges::none_of(seen.tables, &CatalogTable::may_have_rows);
    empty_at_ = began_empty_ ? seen.lsn : Lsn();
  }
  Floor floor;
  Findings found = look(seen, floor);
  std::vector<TableDoubt> doubts = doubts_of(found, seen, floor);
  if (const auto stop = std::ranges::find_if(found, stops_at_once); stop != found.end()) {
    // A publication that is gone concerns no table of a pattern that has no match.
    if (doubts.empty()) doubts.push_back(doubt_of(*stop, {}, seen, floor));
    std::vector<SettledDoubt> settled;
    settled.reserve(doubts.size());
    for (TableDoubt& doubt : doubts) settled.push_back({std::move(doubt)});
    return report_on(CatalogReport::Kind::drift, settled, verifiable_);
  }
  open(std::move(doubts));
  const bool continues = !state_.identity.empty() && !fresh;
  const std::vector<std::string> left_out = tables_to_leave_out(state_, seen);
  state_.coverage = coverage_after_look(state_, seen, rules_,
                                        {.followed = good_ || is_recorded(seen),
                                         .fresh = fresh,
                                         .snapshot = snapshots_ && stream_.new_slot});
  settle(std::move(seen));
  for (const std::string& oid : left_out) {
    if (continues) keep_rows(oid);
  }
  std::erase_if(found, [](const CatalogFinding& each) { return each.weight != Weight::harmless; });
  if (found.empty()) return {};
  return {CatalogReport::Kind::changed, findings_text(found)};
}

void CatalogWatch::trace_members(CatalogFacts& seen) {
  Traces& traces = seen.checkpoint.traces;
  for (const auto* tables : {&seen.tables, &seen.matches}) {
    for (const CatalogTable& table : *tables) {
      if (!table.leaves.empty()) traces.insert(members_trace(table));
    }
  }
  const auto is_gone = [&traces](const std::string& trace) {
    const auto kind = static_cast<TraceKind>(trace.front());
    return kind == TraceKind::members_unseen ||
           (kind == TraceKind::members &&
            !traces.contains(trace_of(TraceKind::table, trace.substr(1, trace.find('.') - 1))));
  };
  if (!good_ && rule_.has_patterns() && !is_recorded(seen) &&
      (!state_.checkpoint || std::ranges::any_of(state_.checkpoint->traces, is_gone))) {
    members_unseen_until_ = seen.lsn;
  }
  if (members_unseen_until_.is_valid()) traces.insert(trace_of(TraceKind::members_unseen, "0"));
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
  // A slot starts with the catalog_xmin of older slots and open transactions. One that was read
  // without leaving a checkpoint was another program's, and has that program's.
  const bool inherited = state_.identity.empty() &&
                         (unused_ || ((seen.other_slots || !is_stored_) && keeps_checkpoints_));
  CatalogFacts unseen = seen;
  if (unseen.slot_catalog_xmin) {
    unseen.slot_catalog_xmin = floor_of(seen).xid;  // The slot may have passed the change.
  }
  if (!good_ && found.empty() && state_.identity != identity_of(seen)) {
    found = find_remade(unseen, rules_, inherited);
  }
  if (std::ranges::none_of(found, stops_at_once)) {
    append(found, find_doubts(state_.checkpoint, seen, rules_, inherited));
    append(found,
           find_match_changes(good_, state_.checkpoint, std::move(unseen), rules_, inherited));
  }
  return found;
}

/// Lowers `floor` to where the earliest of them begins.
Findings CatalogWatch::find_recorded(const CatalogFacts& seen, Floor& floor) const {
  Findings found;
  for (const auto* tables : {&seen.tables, &seen.matches}) {
    for (const CatalogTable& table : *tables) {
      for (const RecordedGap& gap : table.gaps) {
        if (!matters(gap)) continue;
        const bool joined = gap.kind == "joined";
        CatalogFinding finding =
            doubt_about(table, gap.column.empty() ? Evidence::window : Evidence::certain,
                        "outbox table " + quote_table_name(table.name) + ": " + gap.what);
        // As without the trigger: a running relay stops, and the next start warns and goes on.
        if (good_ && !joined && tables == &seen.tables) finding.weight = Weight::drift;
        if (joined && state_.relays(table.oid) && !table.leaves.empty()) {
          finding.members = table.attached;
          if (finding.members.empty()) finding.evidence = Evidence::elsewhere;
        }
        finding.older_rows = joined && (!state_.relays(table.oid) || !table.leaves.empty());
        found.push_back(std::move(finding));
        floor = {std::min(floor.lsn, gap.lsn), std::min(floor.xid, gap.xid, xid_precedes)};
      }
    }
  }
  return found;
}

Findings CatalogWatch::look(const CatalogFacts& seen, Floor& floor) const {
  const bool recorded = is_recorded(seen);
  const bool infers = !recorded || !find_flaws(seen, rules_).empty();
  Findings found = infers ? infer(seen) : Findings();
  if (state_.checkpoint) {
    append(found, find_earlier_rows(*state_.checkpoint, seen, rules_, rule_changed(), recorded));
  }
  floor = infers || !found.empty() ? floor_of(seen) : Floor{seen.lsn, seen.oldest_xid};
  append(found, find_recorded(seen, floor));
  drop_covered_traces(found);
  if (found.empty() && question().is_recorded() &&
      (!recorded || !seen.checkpoint.bookmark.empty())) {
    found.push_back({Weight::harmless,
                     recorded ? "the event trigger recorded DDL that hid no row"
                              : "the event trigger's log is incomplete, and the catalog shows no "
                                "harmful change"});
  }
  return found;
}

void CatalogWatch::settle(CatalogFacts seen) {
  floor_ = seen.settled ? Floor{seen.lsn, seen.oldest_xid} : floor_of(seen);
  if (state_.checkpoint && seen.checkpoint.bookmark.empty()) {
    seen.checkpoint.bookmark = state_.checkpoint->bookmark;
  }
  if (rule_.has_patterns()) {
    const std::int64_t since = state_.examined_since();
    seen.checkpoint.traces.insert(
        trace_of(TraceKind::examined, std::to_string(since != 0 ? since : seen.moment.next_xid)));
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
    note_departures(next);
    state_ = std::move(next);
    checks_since_checkpoint_ = 0;
  }
  encode();
}

// The rows of a table that leaves are skipped, and it may come back without a trace. An older state
// that is stored for a doubt must therefore not tell the next process that it never left.
void CatalogWatch::note_departures(const CatalogState& next) {
  if (doubted_states_.empty() || !state_.checkpoint) return;
  for (const std::string& trace : state_.checkpoint->traces) {
    const std::string oid = trace.substr(1);
    if (static_cast<TraceKind>(trace.front()) != TraceKind::table || next.relays(oid)) continue;
    for (const auto& each : doubted_states_) {
      if (const auto state = each.lock(); state && state->checkpoint && state->relays(oid)) {
        state->checkpoint->traces.insert(trace_of(TraceKind::unrelayed, oid));
      }
    }
  }
}

void CatalogWatch::encode() {
  while (!doubted_states_.empty() && doubted_states_.front().expired()) doubted_states_.pop_front();
  CatalogState stored = doubted_states_.empty() ? state_ : *doubted_states_.front().lock();
  stored.coverage = state_.coverage;
  seen_ = stored.encode();
}

// With one table, the whole coverage begins anew: it then tells later rows from the start.
void CatalogWatch::keep_rows(const std::string& oid) {
  if (oid.empty() || !good_) return;
  ++tables_left_out_;
  left_out_at_ = good_->lsn;
  const bool alone = !rule_.has_patterns() && rule_.names().size() == 1;
  if (alone || time_column_.empty() || !state_.coverage.leave_out(oid, time_column_)) {
    restart_coverage(good_->lsn);
  }
  encode();
}

// `since` stays, or two clean-ups that name each other's slots would restart each other for ever.
void CatalogWatch::note_other_slots(std::string noted, bool anew) {
  if (anew) restart_coverage(state_.coverage.since);
  state_.coverage.other_slots = std::move(noted);
  encode();
}

void CatalogWatch::restart_coverage(Lsn since) {
  Coverage& coverage = state_.coverage;
  const std::uint32_t row_filters = coverage.row_filters;
  coverage.restart(since, true);
  if (good_) coverage.origin = good_->moment;
  coverage.row_filters = row_filters;
}

/// `all_seen`: no check has found a member that is gone, or the event trigger has listed those.
std::vector<std::string> CatalogWatch::members_in_span(const CatalogTable& table,
                                                       bool all_seen) const {
  std::vector<std::string> oids;
  const auto add = [&oids](const std::vector<CatalogMember>& members) {
    for (const CatalogMember& member : members) oids.push_back(std::to_string(member.oid));
  };
  add(table.members);
  if (!table.gaps.empty()) add(table.past_members);
  if (!good_) {
    if (!all_seen && !table.leaves.empty()) oids.emplace_back("0");
    return oids;
  }
  for (const auto* tables : {&good_->tables, &good_->matches}) {
    const auto before = std::ranges::find(*tables, table.oid, &CatalogTable::oid);
    if (before != tables->end()) add(before->members);
  }
  return oids;
}

TableDoubt CatalogWatch::doubt_of(const CatalogFinding& finding, const CatalogTable& table,
                                  const CatalogFacts& seen, const Floor& floor) const {
  const Traces none;
  const Traces& old = state_.checkpoint ? state_.checkpoint->traces : none;
  TableDoubt doubt{finding, table.name, table.oid, {floor.lsn, floor.xid, seen.lsn, seen.next_xid}};
  if (xid_precedes(table.created_xmin, seen.next_xid)) doubt.created_xid = table.created_xmin;
  doubt.is_listed = std::ranges::count(rule_.names(), table.name) > 0;
  doubt.is_rewritten = has_trace(table.traces, TraceKind::rewrite, old);
  doubt.is_filtered = rules_.allow_row_filter && rules_.plugin == Plugin::pgoutput;
  doubt.ours_since_xid = ours_since_xid_;
  const bool is_new = state_.checkpoint && !old.contains(trace_of(TraceKind::table, table.oid));
  const bool had_name =
      good_ && std::ranges::count(good_->matches, table.name, &CatalogTable::name);
  doubt.may_hold_copies =
      is_new && !began_empty_ && ((doubt.is_listed && !rule_changed()) || had_name);
  doubt.may_be_successor = doubt.is_listed || had_name || !good_;
  doubt.is_recorded = !table.gaps.empty();
  const bool all_seen = is_new || is_recorded(seen) || old.contains(members_trace(table)) ||
                        stream_.new_slot || unused_;
  if (finding.members.empty()) doubt.members = members_in_span(table, all_seen);
  const bool is_young = doubt.created_xid != 0 && !xid_precedes(doubt.created_xid, ours_since_xid_);
  doubt.is_ours_alone =
      finding.members.empty() && ((is_new && finding.older_rows && (good_ || is_current_)) ||
                                  (doubt.is_listed ? began_empty_ : is_young));
  return doubt;
}

/// A finding that names no table concerns all. A table that is not relayed now is examined when it
/// is again.
std::vector<TableDoubt> CatalogWatch::doubts_of(const Findings& findings, const CatalogFacts& seen,
                                                const Floor& floor) const {
  std::vector<TableDoubt> doubts;
  for (const CatalogFinding& finding : findings) {
    if (finding.weight == Weight::harmless) continue;
    for (const auto* tables : {&seen.tables, &seen.matches}) {
      for (const CatalogTable& table : *tables) {
        const bool named = std::ranges::count(finding.tables, table.name) > 0;
        if ((named || (finding.tables.empty() && !table.oid.empty())) &&
            !seen.checkpoint.traces.contains(trace_of(TraceKind::unrelayed, table.oid))) {
          doubts.push_back(doubt_of(finding, table, seen, floor));
        }
      }
    }
  }
  return doubts;
}

void CatalogWatch::open(std::vector<TableDoubt> doubts) {
  if (doubts.empty()) return;
  auto before = std::make_shared<CatalogState>(state_);
  if (before->checkpoint) before->checkpoint->traces.insert(trace_of(TraceKind::doubt, "0"));
  doubted_states_.emplace_back(before);
  for (TableDoubt& doubt : doubts) {
    doubt.state_before = before;
    doubts_.push_back(std::move(doubt));
  }
}

}  // namespace outrider
