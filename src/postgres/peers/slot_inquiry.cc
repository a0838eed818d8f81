#include "postgres/peers/slot_inquiry.h"

#include <fmt/core.h>

#include <algorithm>
#include <cstddef>
#include <utility>

#include "base/parse_number.h"
#include "base/text.h"
#include "core/route/outbox_layout.h"
#include "postgres/client/sql_text.h"
#include "postgres/peers/relay_tables.h"
#include "postgres/peers/unfinished_setup.h"

namespace outrider {
namespace {

/// A lock's first key is the base, plus a step for each Aspect, plus the walsender's pid. Its
/// second key is the digest. The step after the last Aspect has the profile's keys.
constexpr std::int64_t kAnnouncedBase = 0x6000'0000;
constexpr std::int64_t kAnnouncedStep = 0x0100'0000;
/// The server's table of locks is small, so a pipeline with more keys announces none.
constexpr std::size_t kAnnouncedKeysMax = 8;

std::vector<JsonDom> pairs_in(const std::string& json) {
  return JsonDom::parse(json).value_or(JsonDom()).elements();
}

std::optional<PipelineProfile> take_announced(const std::string& json) {
  std::optional<PipelineProfile> profile;
  for (const JsonDom& lock : pairs_in(json)) {
    if (!profile) profile.emplace();
    const std::uint64_t part = lock.elements().front().as_uint64().value_or(0);
    const auto word = parse_number<std::uint32_t>(lock.elements().back().text()).value_or(0);
    if (part < kAspectNames.size()) profile->digests.at(part) = word;
    if (part == kAspectNames.size()) profile->keys.insert(word);
  }
  return profile;
}

// Receipts that the slot has passed are not being kept, so their tables may be outdated. A table
// that is still unused before any relay has run may be one that `init` made by mistake. Its
// size is not asked while a migration holds it, because that would wait for the lock.
std::string receipted_tables_sql(const std::string& slot) {
  return fmt::format(
      R"((SELECT pg_catalog.json_agg(ARRAY[t.outbox, t.table_oid::text])
 FROM outrider.receipt_tables t
 JOIN outrider.receipt_pipelines p USING (slot)
 JOIN pg_catalog.pg_replication_slots s ON s.slot_name = p.slot
 WHERE t.slot = {slot} AND s.database = pg_catalog.current_database()
   AND p.position >= s.confirmed_flush_lsn
   AND (
     SELECT CASE WHEN p.system_id IS NOT NULL OR c.relhassubclass THEN true
       WHEN c.oid IN (
         SELECT relation FROM pg_catalog.pg_locks WHERE mode = 'AccessExclusiveLock') THEN true
       ELSE pg_catalog.pg_relation_size(c.oid) > 0 END
     FROM pg_catalog.pg_class c
     WHERE c.oid = t.table_oid)))",
      fmt::arg("slot", quote_literal(slot)));
}

std::optional<PipelineProfile> take_receipted(const std::string& json) {
  std::optional<PipelineProfile> profile;
  for (const JsonDom& table : pairs_in(json)) {
    if (!profile) profile.emplace();
    profile->selection.tables.push_back(table.elements().front().text());
    profile->add_table(profile->selection.tables.back(), table.elements().back().text());
  }
  return profile;
}

/// A name for the slot and publication of a refused pipeline. The digest keeps two refused files
/// apart whose pipelines have the same name.
std::string proposed_slot(const PipelineProfile& file) {
  constexpr std::size_t kNameBytes = 40;
  std::string name = to_lower(file.name).substr(0, kNameBytes);
  std::ranges::replace_if(
      name, [](char c) { return !is_alnum(c); }, '_');
  std::uint32_t digest = 0;
  for (const std::uint32_t each : file.digests) digest ^= each;
  return fmt::format("outrider_{}{}{:04x}", name, name.empty() ? "" : "_", digest & 0xFFFFU);
}

}  // namespace

// Any role can take such a lock, so only those of the walsender's role count.
std::string announced_sql(const std::string& slot) {
  return fmt::format(
      R"((SELECT pg_catalog.json_agg(ARRAY[k.first / {step}, l.objid::bigint])
 FROM pg_catalog.pg_replication_slots s, pg_catalog.pg_locks l,
   LATERAL (SELECT l.classid::bigint - {base} - s.active_pid) k (first)
 WHERE s.slot_name = {slot} AND s.database = pg_catalog.current_database()
   AND l.locktype = 'advisory' AND l.objsubid = 2 AND k.first >= 0 AND k.first % {step} = 0
   AND l.pid IN (
     SELECT same.pid
     FROM pg_catalog.pg_stat_get_activity(NULL) sender
     JOIN pg_catalog.pg_stat_get_activity(NULL) same USING (usesysid)
     WHERE sender.pid = s.active_pid)))",
      fmt::arg("step", kAnnouncedStep), fmt::arg("base", kAnnouncedBase), fmt::arg("slot", slot));
}

// The name's lock is taken last, so a reader that sees it has seen all the others.
std::string announce_sql(const PipelineProfile& profile, int walsender_pid, bool for_transaction) {
  std::vector<std::string> calls;
  const auto lock = [&](std::size_t part, std::uint32_t word) {
    const std::int64_t first =
        kAnnouncedBase + kAnnouncedStep * static_cast<std::int64_t>(part) + walsender_pid;
    calls.push_back(fmt::format("pg_catalog.pg_try_advisory_{}lock_shared({}, '{}')",
                                for_transaction ? "xact_" : "", first,
                                static_cast<std::int32_t>(word)));
  };
  if (profile.keys.size() <= kAnnouncedKeysMax && !profile.selection.rule().has_patterns()) {
    for (const std::uint32_t key : profile.keys) lock(kAspectNames.size(), key);
  }
  for (std::size_t part = kAspectNames.size(); part-- > 0;) lock(part, profile.digests.at(part));
  return "SELECT " + join(calls, ", ");
}

SlotInquiry::SlotInquiry(SourceConfig source, PipelineProfile file, const ServerFacts& facts)
    : source_(std::move(source)), profile_(std::move(file)), present_(profile_) {
  has_slot_ = facts.slot && facts.slot->database == facts.database &&
              facts.slot->confirmed_flush_lsn.is_valid();
  for (const OutboxFacts& table : facts.tables) {
    tables_.push_back(table.name);
    present_.add_table(quote_table_name(table.name), table.oid);
    if (facts.rule.lists(table.name)) profile_.add_table(quote_table_name(table.name), table.oid);
  }
}

std::string SlotInquiry::probe_sql() const {
  return fmt::format(
      R"(SELECT {owners} AS has_owners, {announced} AS announced,
  (SELECT pg_catalog.count(*) = 2 AND NOT pg_catalog.pg_is_in_recovery()
   FROM pg_catalog.pg_class
   WHERE relnamespace = pg_catalog.to_regnamespace('outrider')
     AND relname IN ('receipt_tables', 'receipt_pipelines')
     AND pg_catalog.has_schema_privilege(relnamespace, 'USAGE')
     AND pg_catalog.has_table_privilege(oid, 'SELECT')
     AND pg_catalog.has_table_privilege(oid, 'INSERT')) AS has_receipts)",
      fmt::arg("owners", owners_kept_sql(source_)),
      fmt::arg("announced", announced_sql(quote_literal(source_.slot))));
}

std::string SlotInquiry::read_sql() const {
  const std::string row = fmt::format(
      "(SELECT coalesce(profile, '') FROM outrider.owners WHERE kind = 'slot' AND name = {})",
      quote_literal(source_.slot));
  const std::string stand_in =
      fmt::format("(SELECT coalesce(definition, '') FROM outrider.receipt_tables WHERE slot = {})",
                  quote_literal(source_.slot + kOwnerSuffix));
  return fmt::format("SELECT coalesce({}, {}) AS recorded, {} AS receipted, {} AS unfinished",
                     has_owners_ ? row : "NULL", has_receipts_ ? stand_in : "NULL",
                     has_receipts_ ? receipted_tables_sql(source_.slot) : "NULL",
                     has_owners_ ? "EXISTS (" + unfinished_setup_sql(source_) + ")" : "false");
}

// An unchanged row is not even locked, so that a reconnect writes no WAL.
std::string SlotInquiry::record_sql(int walsender_pid) const {
  const std::string profile = quote_literal(profile_.encode());
  const std::string stand_in = quote_literal(source_.slot + kOwnerSuffix);
  const std::string held =
      fmt::format("pg_catalog.pg_replication_slots WHERE slot_name = {} AND active_pid = {}",
                  quote_literal(source_.slot), walsender_pid);
  std::string sql =
      "SET TRANSACTION READ WRITE, ISOLATION LEVEL READ COMMITTED;\n"
      "SET LOCAL synchronous_commit = off;\n";
  if (!has_owners_) {
    return sql + fmt::format(R"(INSERT INTO outrider.receipt_tables (slot, outbox, definition)
SELECT {0}, 'profile', {1} FROM outrider.receipt_pipelines WHERE slot IN (SELECT slot_name FROM {2})
EXCEPT SELECT slot, outbox, definition FROM outrider.receipt_tables WHERE slot = {0}
ON CONFLICT (slot, outbox) DO UPDATE SET definition = excluded.definition)",
                             stand_in, profile, held);
  }
  if (has_receipts_) sql += "DELETE FROM outrider.receipt_tables WHERE slot = " + stand_in + ";\n";
  return sql + fmt::format(R"(INSERT INTO outrider.owners (kind, name, profile)
SELECT 'slot', slot_name, {} FROM {}
EXCEPT SELECT kind, name, profile FROM outrider.owners
ON CONFLICT (kind, name) DO UPDATE SET profile = excluded.profile)",
                           profile, held);
}

std::optional<std::string> SlotInquiry::next_statement() const {
  if (step_ == Step::done) return std::nullopt;
  return step_ == Step::probe ? probe_sql() : read_sql();
}

void SlotInquiry::take(const QueryResult& rows) {
  if (std::exchange(step_, step_ == Step::probe ? Step::read : Step::done) == Step::probe) {
    has_owners_ = rows.is_true(0, "has_owners");
    has_receipts_ = rows.is_true(0, "has_receipts");
    holder_ = take_announced(rows.text(0, "announced"));
    if (holder_ && holder_->digests.front() == 0) holder_.reset();
    return;
  }
  has_row_ = rows.value(0, "recorded").has_value();
  is_setup_unfinished_ = rows.is_true(0, "unfinished");
  recorded_ = PipelineProfile::read(JsonDom::parse(rows.text(0, "recorded")).value_or(JsonDom()));
  receipted_ = take_receipted(rows.text(0, "receipted"));
}

std::string SlotInquiry::replacement_advice() const {
  const std::string stop = "stop the owner's relays and run ";
  if (has_owners_) return stop + release_owner_sql("slot", source_.slot);
  if (!has_row_) return "see \"A slot's owner\" in docs/guides/filters.md";
  return stop + "UPDATE outrider.receipt_tables SET definition = NULL WHERE slot = " +
         quote_literal(source_.slot + kOwnerSuffix);
}

Result<> SlotInquiry::judge(const std::optional<PipelineProfile>& owner) const {
  const std::string objection = owner ? objection_to(present_, tables_, *owner) : "";
  if (objection.empty()) return {};
  return fail(other_owner_error(
      "replication slot \"" + source_.slot + '"', *owner, objection,
      fmt::format("give this pipeline its own slot: write \"slot: {0}\" and \"publication: {0}\" "
                  "under source, and run outrider init --apply; if it is to replace the owner, {1}",
                  proposed_slot(profile_), replacement_advice())));
}

Result<> SlotInquiry::verdict() const {
  if (has_row_) return judge(recorded_);
  OUTRIDER_TRY(judge(receipted_));
  return judge(holder_);
}

Result<> SlotInquiry::verdict_by(const PipelineProfile& owner) const {
  return has_row_ ? Result<>() : judge(owner);
}

std::vector<std::string> SlotInquiry::differences() const {
  return holder_ ? profile_.differences(*holder_) : std::vector<std::string>();
}

Error disagreement_warning(const std::vector<std::string>& differences) {
  return transient(
      "this configuration differs from another running relay's in: " + join(differences, ", ") +
          "; which events are sent, and where, depends on which relay has them",
      "unless a rollout is under way, give all relays of the pipeline the same configuration");
}

}  // namespace outrider
