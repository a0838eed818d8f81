#include "postgres/catalog/catalog_watch.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/murmur2.h"
#include "base/text.h"
#include "core/route/outbox_layout.h"
#include "postgres/catalog/catalog_matches.h"

namespace outrider {
namespace {

using Weight = CatalogFinding::Weight;
using Evidence = CatalogFinding::Evidence;

/// Each new checkpoint costs a position record, so an unchanged one is renewed only this often.
constexpr int kChecksPerCheckpoint = 20;
/// DDL can skip the event trigger, which only a full look finds. A look costs in proportion to the
/// tables, so the more there are, the more probes come between two looks.
constexpr int kProbesPerTable = 2;
constexpr int kProbesPerLookMin = 20;
constexpr int kProbesPerLookMax = 1'000;
/// Each repeated look may find further tables in doubt, while the stream waits.
constexpr int kRepeatsForSuspectsMax = 3;

/// A table whose rows of any age are in doubt needs no second doubt for a mere trace.
void drop_covered_traces(Findings& findings) {
  std::set<std::vector<QualifiedName>> doubted;
  for (const CatalogFinding& each : findings) {
    if (each.evidence == Evidence::window && each.older_rows && each.members.empty()) {
      doubted.insert(each.tables);
    }
  }
  std::erase_if(findings, [&doubted](const CatalogFinding& each) {
    return each.evidence == Evidence::trace && doubted.contains(each.tables);
  });
}

bool stops_at_once(const CatalogFinding& finding) { return finding.weight == Weight::drift; }

std::string members_trace(const CatalogTable& table) {
  return trace_of(TraceKind::members, fmt::format("{}.{}", table.oid, murmur2(table.leaves)));
}

/// Marks a table in the stored state from a stop for drift until the next good look.
std::string stopped_trace(const std::string& oid) { return 'h' + oid; }

/// Rows stayed hidden from the stop until the repair, which may have left no trace of its own.
Findings find_repairs(const Traces& old, const CatalogFacts& seen, const Findings& found) {
  Findings repairs;
  for (const auto* tables : {&seen.tables, &seen.matches}) {
    for (const CatalogTable& table : *tables) {
      const auto doubts_table = [&table](const CatalogFinding& each) {
        return each.weight != Weight::harmless && each.members.empty() &&
               (each.tables.empty() || std::ranges::count(each.tables, table.name) > 0);
      };
      if (old.contains(stopped_trace(table.oid)) && std::ranges::none_of(found, doubts_table)) {
        repairs.push_back(doubt_about(table, Evidence::window,
                                      "a change of outbox table " + quote_table_name(table.name) +
                                          " stopped the relay, and was undone since"));
      }
    }
  }
  return repairs;
}

}  // namespace

CatalogWatch::CatalogWatch(const SourceConfig& source, const OutboxConfig& outbox)
    : slot_(source.slot),
      rule_(TableRule::create(outbox).value_or(TableRule())),
      rule_trace_(trace_of(
          TraceKind::rule,
          std::to_string(murmur2(join(rule_.names(), ",", quote_table_name) + rule_.regex())))),
      rules_{Plugin::pgoutput, source.publication, source.allow_row_filter} {}

void CatalogWatch::begin(const Stream& stream) {
  stream_ = stream;
  rules_.plugin = stream.plugin;
  stream_has_looked_ = false;
}

void CatalogWatch::remember(std::string_view seen, bool unused, const Known& known) {
  CatalogState stored = CatalogState::decode(seen);
  gaps_.adopt(stored.gaps);
  if (!good_) state_ = {stored.identity, stored.checkpoint};
  is_stored_ = known.is_stored;
  // Before the first look this repeats what an earlier process has noted, so that a crash keeps it.
  encode();
  unused_ = unused;
  flushed_ = stream_.new_slot ? Lsn() : known.flushed;
}

void CatalogWatch::end_tenure() {
  state_ = {};
  good_.reset();
  doubts_.clear();
  suspects_.clear();
}

CatalogQuestion CatalogWatch::question() const {
  CatalogQuestion question{rule_, state_.checkpoint, rules_.publication, slot_, flushed_, log_};
  question.version_num = stream_.version_num;
  question.wal2json = rules_.plugin == Plugin::wal2json;
  question.resume_log = !good_ || log_may_be_stale_;
  question.asks_for_slot = !good_ && !stream_.new_slot;
  question.asks_for_server_run = !stream_has_looked_;
  question.asks_for_marks = stream_.asks_for_marks;
  question.suspects = suspects_;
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
  Floor floor;
  Findings found = look(seen, floor);
  std::vector<TableDoubt> doubts = doubts_of(found, seen, floor);
  const auto stop = std::ranges::find_if(found, stops_at_once);
  if (stop == found.end() && needs_more_facts(doubts)) return {CatalogReport::Kind::repeat};
  // A publication that is gone concerns no table of a pattern that has no match.
  if (stop != found.end() && doubts.empty()) doubts.push_back(doubt_of(*stop, {}, seen, floor));
  for (Gap& gap : possible_gaps(doubts)) gaps_.open(std::move(gap));
  if (stop != found.end()) {
    for (const TableDoubt& doubt : doubts) {
      if (state_.checkpoint && !doubt.oid.empty()) {
        state_.checkpoint->traces.insert(stopped_trace(doubt.oid));
      }
    }
    encode();
    return report_on(CatalogReport::Kind::drift, doubts);
  }
  settle(std::move(seen));
  doubts_.insert(doubts_.end(), doubts.begin(), doubts.end());
  std::erase_if(found, [&doubts](const CatalogFinding& each) {
    return each.weight != Weight::harmless && (!doubts.empty() || each.evidence == Evidence::faint);
  });
  if (found.empty()) return {};
  for (CatalogFinding& each : found) {
    if (each.weight != Weight::harmless) each.what += " (no row was missed: none was written)";
  }
  return {CatalogReport::Kind::changed, findings_text(found)};
}

bool CatalogWatch::needs_more_facts(const std::vector<TableDoubt>& doubts) {
  const std::size_t asked = suspects_.size();
  for (const TableDoubt& doubt : doubts) {
    if (!doubt.oid.empty() && std::ranges::count(suspects_, doubt.oid) == 0) {
      suspects_.push_back(doubt.oid);
    }
  }
  if (suspects_.size() > asked && ++repeats_for_suspects_ <= kRepeatsForSuspectsMax) return true;
  suspects_.clear();
  repeats_for_suspects_ = 0;
  return false;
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
  if (!good_ || !good_->settled) return false;
  int tables = 0;
  for (const auto* outboxes : {&good_->tables, &good_->matches}) {
    for (const CatalogTable& table : *outboxes) tables += static_cast<int>(table.members.size());
  }
  const int probes = std::clamp(kProbesPerTable * tables, kProbesPerLookMin, kProbesPerLookMax);
  return probes_since_look_ < probes && question().trusts_log();
}

void CatalogWatch::passed(Lsn lsn) {
  if (lsn >= members_unseen_until_) members_unseen_until_ = {};
  if (lsn >= unconfirmed_.lsn) confirmed_ms_ = std::exchange(unconfirmed_, floor_).time_ms;
}

void CatalogWatch::unchanged(const CatalogFacts& probed) {
  ++probes_since_look_;
  floor_ = {probed.lsn, probed.oldest_xid, probed.time_ms};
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
          std::min(slot.xid, state_.checkpoint->xid, xid_precedes), state_.checkpoint->time_ms};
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
        if (good_ && !gap.column.empty() && tables == &seen.tables) finding.weight = Weight::drift;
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
    if (!infers) append(found, find_unrecorded_returns(*state_.checkpoint, seen, rules_));
  }
  floor = infers || !found.empty() ? floor_of(seen) : Floor{seen.lsn, seen.oldest_xid};
  append(found, find_recorded(seen, floor));
  if (state_.checkpoint) {
    const Findings repairs = find_repairs(state_.checkpoint->traces, seen, found);
    if (const Floor last = floor_of(seen); !repairs.empty()) {
      floor = {std::min(floor.lsn, last.lsn), std::min(floor.xid, last.xid, xid_precedes)};
    }
    append(found, repairs);
  }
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
  floor_ = seen.settled ? Floor{seen.lsn, seen.oldest_xid, seen.time_ms} : floor_of(seen);
  if (std::exchange(stream_has_looked_, true) && good_) seen.server_run = good_->server_run;
  if (!seen.server_run.empty()) {
    seen.checkpoint.traces.insert(trace_of(TraceKind::server_run, seen.server_run));
  }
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
  // The clock alone must not renew the checkpoint of an idle server.
  const bool is_idle = state_.checkpoint && state_.checkpoint->lsn == floor_.lsn;
  checkpoint.time_ms = is_idle ? state_.checkpoint->time_ms : floor_.time_ms;
  checkpoint.confirmed_ms = std::max(is_idle ? 0 : confirmed_ms_,
                                     state_.checkpoint ? state_.checkpoint->confirmed_ms : 0);
  // Without a stored time, the gap of a lost slot would have no beginning.
  const bool has_first_time =
      checkpoint.confirmed_ms != 0 && state_.checkpoint && state_.checkpoint->confirmed_ms == 0;
  CatalogState next{state_.identity, std::move(checkpoint)};
  if (!good_ || has_first_time || !next.renews(state_) ||
      ++checks_since_checkpoint_ >= kChecksPerCheckpoint) {
    state_ = std::move(next);
    checks_since_checkpoint_ = 0;
  }
  encode();
}

std::string_view CatalogWatch::seen() const {
  if (encoded_revision_ != gaps_.revision()) encode();
  return seen_;
}

void CatalogWatch::note_owner(std::string text) {
  owner_ = std::move(text);
  encode();
}

void CatalogWatch::encode() const {
  CatalogState stored = state_;
  stored.gaps = gaps_.encode();
  stored.owner = owner_;
  // A pipeline of logical messages alone never checks the catalog.
  if (!stored.identity.empty() || rule_.empty()) stored.slot_kind = stream_.slot_kind;
  seen_ = stored.encode();
  encoded_revision_ = gaps_.revision();
}

/// Whether a table that held rows of this outbox may have left it: a predecessor of the same name,
/// a partition or a child.
bool CatalogWatch::has_lost_table(const CatalogTable& table, const CatalogFacts& seen) const {
  const auto has_left = [&table](const CatalogMember& member) {
    return std::ranges::count(table.members, member.oid, &CatalogMember::oid) == 0;
  };
  if (!table.gaps.empty() && std::ranges::any_of(table.past_members, has_left)) return true;
  if (good_) {
    const auto has_lost = [&](const CatalogTable& before) {
      return (before.oid == table.oid || before.name == table.name) &&
             std::ranges::any_of(before.members, has_left);
    };
    return std::ranges::any_of(good_->tables, has_lost) ||
           std::ranges::any_of(good_->matches, has_lost);
  }
  if (is_recorded(seen) || stream_.new_slot || unused_) return false;
  if (!state_.checkpoint) return !table.leaves.empty();
  const Traces& old = state_.checkpoint->traces;
  if (!old.contains(trace_of(TraceKind::table, table.oid))) {
    return !rule_changed() && std::ranges::count(rule_.names(), table.name) > 0;
  }
  const std::string any_members = trace_of(TraceKind::members, table.oid + '.');
  const auto before = old.lower_bound(any_members);
  return before != old.end() && before->starts_with(any_members) && *before != members_trace(table);
}

/// By a TRUNCATE, which looks like VACUUM FULL, or by a crash while the table was unlogged. A crash
/// ends the stream and the server's run, and empties the event trigger's log.
bool CatalogWatch::may_have_been_emptied(const CatalogTable& table,
                                         const CatalogFacts& seen) const {
  const Traces none;
  const Traces& old = state_.checkpoint ? state_.checkpoint->traces : none;
  if (!has_trace(table.traces, TraceKind::rewrite, old)) {
    return has_trace(table.traces, TraceKind::later_file, old);
  }
  const bool may_have_crashed = !stream_has_looked_ && !is_recorded(seen) &&
                                !old.contains(trace_of(TraceKind::server_run, seen.server_run));
  // A match that was not relayed may have been unlogged since before the last look.
  return may_have_crashed || old.contains(trace_of(TraceKind::unrelayed, table.oid));
}

TableDoubt CatalogWatch::doubt_of(const CatalogFinding& finding, const CatalogTable& table,
                                  const CatalogFacts& seen, const Floor& floor) const {
  const Traces none;
  const Traces& old = state_.checkpoint ? state_.checkpoint->traces : none;
  TableDoubt doubt{finding, table.name, table.oid, {floor.lsn, floor.xid, seen.lsn, seen.next_xid}};
  const Floor last_good = floor_of(seen);
  if (!finding.older_rows && floor.lsn >= last_good.lsn) {
    doubt.span.from_time = WallTime(std::chrono::milliseconds(last_good.time_ms));
  }
  doubt.span.until_time = WallTime(std::chrono::milliseconds(seen.now_ms));
  doubt.is_listed = std::ranges::count(rule_.names(), table.name) > 0;
  doubt.is_rewritten = has_trace(table.traces, TraceKind::rewrite, old);
  // A row that was sent without one of its columns has a receipt all the same.
  const bool lacks_column = finding.evidence == Evidence::certain && finding.repair.empty();
  const bool is_renamed = table.oid.empty() && !table.moved_to.table.empty();
  doubt.rows_may_be_gone =
      !is_renamed && (table.oid.empty() || lacks_column || !table.bad_leaf.empty() ||
                      finding.evidence == Evidence::elsewhere || has_lost_table(table, seen) ||
                      may_have_been_emptied(table, seen));
  return doubt;
}

/// A finding that names no table concerns all. A table that is not relayed now is judged when it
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
          // A table that has left may have taken hidden rows along, but not those of a newcomer.
          const bool is_newcomer =
              !finding.members.empty() ||
              (finding.older_rows && state_.checkpoint &&
               !state_.checkpoint->traces.contains(trace_of(TraceKind::table, table.oid)));
          if (is_ruled_out(finding, table) && (is_newcomer || !has_lost_table(table, seen))) {
            continue;
          }
          doubts.push_back(doubt_of(finding, table, seen, floor));
        }
      }
    }
  }
  return doubts;
}

}  // namespace outrider
