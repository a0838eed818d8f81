#include "postgres/catalog/catalog_watch.h"

#include <algorithm>
#include <utility>

#include "outrider/route/outbox_layout.h"
#include "postgres/client/sql_text.h"

namespace outrider {
namespace {

using Weight = CatalogFinding::Weight;

Weight heaviest(const std::vector<CatalogFinding>& findings) {
  Weight weight = Weight::harmless;
  for (const CatalogFinding& finding : findings) {
    weight = std::max(weight, finding.weight);
  }
  return weight;
}

/// Between identity, coverage's beginning and rows_after, none of which holds it.
constexpr char kBetween = '@';
/// Behind coverage's beginning.
constexpr char kNoGap = '=';

/// Each new checkpoint costs a position record, so an unchanged one is renewed only this often.
constexpr int kLooksPerCheckpoint = 20;

std::string xid_age(std::uint32_t xid) { return "age('" + std::to_string(xid) + "'::xid)"; }

}  // namespace

Coverage coverage_of(std::string_view seen) {
  const std::size_t first = seen.find(kBetween);
  const std::size_t second =
      first == std::string_view::npos ? first : seen.find(kBetween, first + 1);
  if (second == std::string_view::npos) {
    return {};
  }
  std::string_view position = seen.substr(first + 1, second - first - 1);
  const bool gap = !position.ends_with(kNoGap);
  position.remove_suffix(gap ? 0 : 1);
  const std::optional<Lsn> since = Lsn::parse(position);
  return since ? Coverage{*since, std::string(seen.substr(second + 1)), gap} : Coverage{};
}

bool is_renewal(std::string_view before, std::string_view seen) {
  const auto without_place = [](std::string_view text) {
    const std::string_view head = text.substr(0, text.find(kBetween));
    std::optional<CatalogCheckpoint> checkpoint = CatalogCheckpoint::parse(head);
    if (!checkpoint) {
      return std::string(text);
    }
    checkpoint->lsn = Lsn{};
    checkpoint->xid = 0;
    return std::string(head.substr(0, head.find(';'))) + checkpoint->to_string() +
           std::string(text.substr(head.size()));
  };
  return without_place(before) == without_place(seen);
}

CatalogWatch::CatalogWatch(const SourceConfig& source, const OutboxConfig& outbox, SinkKind sink)
    : slot_(source.slot),
      verifiable_(sink == SinkKind::kafka),
      rules_{Plugin::pgoutput, source.publication, source.allow_row_filter} {
  for (const std::string& text : outbox.tables) {
    // A name that is none was refused by preflight.
    if (Result<QualifiedName> name = parse_table_name(text)) {
      tables_.push_back(std::move(*name));
    }
  }
}

void CatalogWatch::begin(const Stream& stream) {
  stream_ = stream;
  rules_.plugin = stream.plugin;
  probe_ = catalog_probe(tables_, false);
  last_layout_ = 0;
  layouts_.clear();
  met_.clear();
}

// What was noted by somebody else counts only if it is the younger: a gap found since then is not
// forgotten by it.
void CatalogWatch::remember(std::string_view seen, bool unused, const Known& known) {
  if (Coverage noted = coverage_of(seen); noted.since > coverage_.since) {
    coverage_ = std::move(noted);
    sign();
  }
  if (stream_.new_slot || stream_.confirmed > known.confirmed || stream_.restart > known.flushed ||
      !coverage_.since.is_valid()) {
    cover_from(stream_.confirmed, known.confirmed.is_valid() && coverage_.since.is_valid());
  }
  const std::string_view head = seen.substr(0, seen.find(kBetween));
  std::optional<CatalogCheckpoint> stored = CatalogCheckpoint::parse(head);
  if (stored && stored->lsn > floor_.lsn) {
    good_.reset();  // Another relay held the slot, and has dealt with the changes of its time.
  }
  if (!good_) {
    identity_ = head.substr(0, head.find(';'));
    checkpoint_ = std::move(stored);
    sign();
  }
  unused_ = unused;
}

/// Rows committed before may never have come; those behind it do, until a gap shows.
void CatalogWatch::cover_from(Lsn since, bool gap) {
  coverage_ = {since, {}, gap};
  sign();
}

void CatalogWatch::note_rows_after(std::string created_at) {
  coverage_.rows_after = std::move(created_at);
  sign();
}

/// Before the first look this repeats what an earlier process has noted, so that a crash keeps it.
void CatalogWatch::sign() {
  if (!identity_.empty()) {
    seen_ = identity_ + (checkpoint_ ? checkpoint_->to_string() : "") + kBetween +
            coverage_.since.to_string() + (coverage_.gap ? "" : std::string(1, kNoGap)) + kBetween +
            coverage_.rows_after;
  }
}

std::string CatalogWatch::statement() const {
  CatalogQuestion question;
  question.version_num = stream_.version_num;
  question.publication = rules_.publication;
  question.tables = tables_;
  question.wal2json = rules_.plugin == Plugin::wal2json;
  question.checkpoint = checkpoint_;
  if (log_ == Log::read) {
    question.log_of_slot = slot_;
    question.resume_log = !good_ || log_may_be_stale_;
  }
  if (!good_ && !stream_.new_slot) {
    question.slot = slot_;
  }
  if (good_) {
    for (const CatalogTable& table : good_->tables) {
      question.known_oids.push_back(table.oid);
    }
  }
  return catalog_statement(question);
}

CatalogReport CatalogWatch::take(const QueryResult& rows) {
  CatalogFacts seen = take_catalog(rows);
  if (seen.tables.empty()) {
    return {};
  }
  const bool has_log = has_trace(seen.checkpoint.traces, TraceKind::trigger);
  if (std::exchange(log_, has_log ? Log::read : Log::absent) == Log::absent && has_log) {
    return {CatalogReport::Kind::repeat, {}, {}, {}};
  }
  CatalogReport result = look(seen);
  if (result.kind != CatalogReport::Kind::drift) {
    update_coverage(seen, result.kind);
    settle(std::move(seen));
  }
  return result;
}

bool CatalogWatch::failed() {
  const bool read_log = log_ == Log::read;
  log_ = read_log ? Log::failed : Log::absent;
  return read_log;
}

/// Whether the event trigger's log holds all DDL since the last good look.
bool CatalogWatch::is_recorded(const CatalogFacts& seen) const {
  const Lsn since = seen.checkpoint.recorded_since;
  if (checkpoint_) {
    return since.is_valid() && since == checkpoint_->recorded_since;
  }
  return since.is_valid() && identity_.empty() && since <= seen.slot_restart_lsn;
}

CatalogWatch::Floor CatalogWatch::floor_of(const CatalogFacts& seen) const {
  if (good_) {
    return floor_;
  }
  const Lsn restart = seen.slot_restart_lsn.is_valid() ? seen.slot_restart_lsn : stream_.from;
  const Floor slot{std::min(stream_.from, restart),
                   seen.slot_catalog_xmin.value_or(seen.oldest_xid)};
  if (!checkpoint_) {
    return slot;
  }
  return {std::min(slot.lsn, checkpoint_->lsn), std::min(slot.xid, checkpoint_->xid, xid_precedes)};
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
std::vector<CatalogFinding> CatalogWatch::infer(const CatalogFacts& seen) const {
  std::vector<CatalogFinding> found =
      good_ ? find_drift(*good_, seen, rules_) : find_flaws(seen, rules_);
  // A slot starts with the catalog_xmin of older slots and open transactions.
  const bool inherited = identity_.empty() && (unused_ || (seen.other_slots && keeps_checkpoints_));
  if (!good_ && found.empty() && identity_ != identity_of(seen)) {
    CatalogFacts unseen = seen;
    if (unseen.slot_catalog_xmin) {
      unseen.slot_catalog_xmin = floor_of(seen).xid;  // The slot may have passed the change.
    }
    found = find_remade(unseen, rules_, inherited);
  }
  if (heaviest(found) != Weight::drift) {
    const std::vector<CatalogFinding> doubts = find_doubts(checkpoint_, seen, rules_, inherited);
    found.insert(found.end(), doubts.begin(), doubts.end());
  }
  return found;
}

CatalogReport CatalogWatch::look(const CatalogFacts& seen) const {
  std::vector<CatalogFinding> found;
  Floor floor{seen.lsn, seen.oldest_xid};
  const bool recorded = is_recorded(seen);
  if (!recorded || !find_flaws(seen, rules_).empty()) {
    found = infer(seen);
    floor = floor_of(seen);
  }
  for (const CatalogTable& table : seen.tables) {
    for (const RecordedGap& gap : table.gaps) {
      if (!matters(gap)) {
        continue;
      }
      // As without the trigger: a running relay stops, and the next start warns and goes on.
      found.push_back({good_ && gap.kind != "joined" ? Weight::drift : Weight::gap,
                       "outbox table " + quote_table_name(table.name) + ": " + gap.what,
                       "",
                       {table.name},
                       gap.kind == "joined"});
      floor = {std::min(floor.lsn, gap.lsn), std::min(floor.xid, gap.xid, xid_precedes)};
    }
  }
  if (found.empty() && checkpoint_ && checkpoint_->recorded_since.is_valid() &&
      (!recorded || !seen.checkpoint.bookmark.empty())) {
    found.push_back({Weight::harmless,
                     recorded ? "the event trigger recorded DDL that hid no row"
                              : "the event trigger's log is incomplete, and the catalog shows no "
                                "harmful change",
                     "",
                     {}});
  }
  return report(found, seen, floor);
}

void CatalogWatch::update_coverage(const CatalogFacts& seen, CatalogReport::Kind kind) {
  const Traces old = checkpoint_ ? checkpoint_->traces : Traces();
  const auto is_new = [&](TraceKind trace) {
    return has_trace(seen.checkpoint.traces, trace, old);
  };
  const bool missed = kind >= CatalogReport::Kind::doubt;
  if (!missed && !good_ && (stream_.new_slot || unused_)) {
    return;
  }
  if (!missed && identity_.empty()) {
    // A run that ended before its first look has noted nothing, which says nothing against older
    // rows.
    cover_from(seen.lsn, coverage_.gap);
    return;
  }
  // Another table may bring rows of its own. A rewrite renews each row's xmin, by which the
  // clean-up knows rows older than their ATTACH. Relays that kept no checkpoint ignored children.
  const bool has_leaves =
      std::any_of(seen.tables.begin(), seen.tables.end(),
                  [](const CatalogTable& each) { return !each.leaves.empty(); });
  const bool other_rows = is_new(checkpoint_ ? TraceKind::table : TraceKind::children) ||
                          (has_leaves && is_new(TraceKind::rewrite));
  if (missed || other_rows || (!is_recorded(seen) && identity_ != identity_of(seen))) {
    cover_from(seen.lsn, true);
  }
}

void CatalogWatch::settle(CatalogFacts seen) {
  floor_ = seen.settled ? Floor{seen.lsn, seen.oldest_xid} : floor_of(seen);
  if (checkpoint_ && seen.checkpoint.bookmark.empty()) {
    seen.checkpoint.bookmark = checkpoint_->bookmark;
  }
  if (checkpoint_) {
    seen.checkpoint.lsn = checkpoint_->lsn;
    seen.checkpoint.xid = checkpoint_->xid;
  }
  if (!good_ || checkpoint_ != seen.checkpoint ||
      ++looks_since_checkpoint_ >= kLooksPerCheckpoint) {
    seen.checkpoint.lsn = floor_.lsn;
    seen.checkpoint.xid = floor_.xid;
    looks_since_checkpoint_ = 0;
  }
  checkpoint_ = seen.checkpoint;
  // REASSIGN OWNED changes the identity and fires no event trigger.
  const std::string identity = identity_of(seen);
  log_may_be_stale_ = !seen.checkpoint.recorded_since.is_valid() || identity != identity_;
  identity_ = identity;
  probe_ = catalog_probe(tables_, seen.checkpoint.recorded_since.is_valid());
  sign();
  good_ = std::move(seen);
}

CatalogReport CatalogWatch::report(const std::vector<CatalogFinding>& findings,
                                   const CatalogFacts& seen, const Floor& floor) const {
  CatalogReport result;
  if (findings.empty()) {
    return result;
  }
  const Weight weight = heaviest(findings);
  std::vector<std::string> what;
  std::vector<std::string> repairs;
  for (const CatalogFinding& finding : findings) {
    what.push_back(finding.what);
    if (!finding.repair.empty()) {
      repairs.push_back(finding.repair);
    }
  }
  result.what = join(what, "; ");
  if (weight == Weight::harmless) {
    result.kind = CatalogReport::Kind::changed;
    return result;
  }
  result.kind = weight == Weight::gap ? CatalogReport::Kind::gap : CatalogReport::Kind::drift;
  if (weight == Weight::doubt) {
    result.kind = CatalogReport::Kind::doubt;
  }
  result.rows = "rows written after " + floor.lsn.to_string() +
                (repairs.empty() ? " and before " + seen.lsn.to_string() + " may never arrive"
                                 : " may never arrive (the change was still in force at " +
                                       seen.lsn.to_string() + ")");
  result.hint = verifiable_ ? "run \"outrider verify --republish-missing\""
                            : "send what the consumers lack with \"outrider republish\"";
  if (std::ranges::none_of(findings, &CatalogFinding::older_rows)) {
    const Traces old = checkpoint_ ? checkpoint_->traces : Traces();
    result.hint += has_trace(seen.checkpoint.traces, TraceKind::rewrite, old)
                       ? ", or send again what may be every row, since a rewrite renews xmin: "
                       : ", or send again what the table still has: ";
    result.hint += republish(findings, seen, floor);
  }
  result.hint += " (docs/TROUBLESHOOTING.md, \"Missing rows\")";
  if (!repairs.empty()) {
    result.hint = "put it back: " + join(repairs, "; ") + "; start the relay, then " + result.hint;
  } else if (result.kind == CatalogReport::Kind::drift) {
    result.hint = "start the relay again and " + result.hint;
  }
  return result;
}

// By the number of the inserting transaction, since a row does not know its position. To write the
// rows again, with their ids, is right whether they arrived or not: consumers know ids.
std::string CatalogWatch::republish(const std::vector<CatalogFinding>& findings,
                                    const CatalogFacts& seen, const Floor& floor) const {
  std::set<QualifiedName> tables;
  bool lasts = false;
  for (const CatalogFinding& finding : findings) {
    if (finding.weight == Weight::harmless) {
      continue;
    }
    const std::vector<QualifiedName>& whose = finding.tables.empty() ? tables_ : finding.tables;
    tables.insert(whose.begin(), whose.end());
    lasts = lasts || !finding.repair.empty();
  }
  std::string where = "age(xmin) <= " + xid_age(floor.xid);
  if (!lasts) {
    where += " AND age(xmin) > " + xid_age(seen.next_xid);
  }
  std::vector<std::string> statements;
  for (const QualifiedName& table : tables) {
    const std::string name = quote_table_name(table);
    statements.push_back("WITH gone AS (DELETE FROM " + name + " WHERE " + where +
                         " RETURNING *) INSERT INTO " + name +
                         " OVERRIDING SYSTEM VALUE SELECT * FROM gone");
  }
  return join(statements, "; ");
}

bool CatalogWatch::needs_look(const Relation& relation) {
  if (relation.layout_id == last_layout_ || tables_.empty()) [[likely]] {
    return false;
  }
  last_layout_ = relation.layout_id;
  if (layouts_.size() >= kLayoutsMax) {
    layouts_.clear();
  }
  if (!layouts_.insert(relation.layout_id).second) {
    return false;
  }
  const bool is_outbox = std::find(tables_.begin(), tables_.end(), relation.name) != tables_.end();
  return !is_outbox || !met_.insert(relation.name).second;
}

std::optional<Lsn> CatalogWatch::last_good() const {
  return good_ ? std::optional<Lsn>(floor_.lsn) : std::nullopt;
}

}  // namespace outrider
