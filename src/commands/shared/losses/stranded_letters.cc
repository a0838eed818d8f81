#include "commands/shared/losses/stranded_letters.h"

#include <fmt/format.h>

#include "commands/shared/database/admin_session.h"
#include "postgres/client/sql_text.h"
#include "postgres/dead_letters/dead_letter_sql.h"
#include "service/pipeline/pipeline.h"

namespace outrider {

Result<StrandedLetters> StrandedLetters::find(SqlSession& source, const PipelineConfig& pipeline,
                                              const SlotIdentity& here, const std::string& former) {
  StrandedLetters found;
  const SecretText& apart = pipeline.dead_letters.dsn;
  if (!needs_dead_letter_table(pipeline) || (!apart.empty() && former.empty())) return found;
  found.session_ = &source;
  found.system_id_ = quote_literal(here.system_id);
  found.condition_ =
      fmt::format("slot = {} AND system_id <> {}", quote_literal(here.slot), found.system_id_);
  if (!apart.empty()) {
    OUTRIDER_TRY(found.own_session_, open_dsn(apart, {.application_name = "outrider_adopt",
                                                      .dsn_name = "dead_letters.dsn"}));
    found.session_ = found.own_session_.get();
    found.condition_ += " AND system_id = " + quote_literal(former);
  }
  const Result<QueryResult> rows = found.session_->query(fmt::format(
      R"(SELECT pg_catalog.count(*) AS letters,
  pg_catalog.count(DISTINCT parked_key) AS keys
FROM outrider.dead_letters
WHERE {condition})",
      fmt::arg("condition", found.condition_)));
  if (!rows && rows.error().code == "42P01") return found;
  if (!rows) return fail(prefixed("cannot read the dead letters: ", rows.error()));
  found.letters_ = rows->number(0, "letters").value_or(0);
  found.parked_keys_ = rows->number(0, "keys").value_or(0);
  return found;
}

// The role may not update these columns. The new place is before every row of this server's WAL.
Result<> StrandedLetters::move(const ResumePoint& committed) const {
  if (letters_ == 0) return {};
  const std::string delivered = delivered_letters_sql(condition_, retried_batch(committed));
  OUTRIDER_TRY(session_->query(fmt::format(
      R"(WITH former AS (
  DELETE FROM outrider.dead_letters d
  WHERE {condition}
  RETURNING d AS letter, number)
INSERT INTO outrider.dead_letters OVERRIDING SYSTEM VALUE
SELECT moved.*
FROM former f,
  pg_catalog.jsonb_populate_record(
    f.letter,
    pg_catalog.jsonb_build_object(
      'system_id', {system}, 'commit_lsn', '0/1', 'index_in_transaction', f.number)) moved
WHERE f.number NOT IN ({delivered}))",
      fmt::arg("condition", condition_), fmt::arg("system", system_id_),
      fmt::arg("delivered", delivered))));
  return {};
}

}  // namespace outrider
