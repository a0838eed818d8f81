// Doctor's checks 120 to 122: whether the pipeline and its tables have receipts, and at what cost.
#include <fmt/format.h>

#include <array>
#include <functional>

#include "base/text.h"
#include "commands/doctor/doctor_input.h"
#include "core/route/outbox_layout.h"
#include "postgres/client/advice.h"
#include "postgres/receipts/table_directory.h"
#include "postgres/schema/init_receipts.h"

namespace outrider {
namespace {

constexpr char kWithoutReceipts[] =
    "Without receipts a row that the stream has missed is not found, and the clean-up deletes "
    "nothing";

constexpr char kNoRecovery[] =
    "a lost slot stops the relay in spite of delivery.on_missed_rows: send";

bool requires_receipts(const DoctorInput& in) {
  return in.pipeline.delivery.receipts == Receipts::on;
}

bool may_keep_receipts(const DoctorInput& in) {
  return wants_receipts(in.pipeline) && !in.server.in_recovery;
}

bool keeps_receipts(const DoctorInput& in) {
  const ReceiptState& state = in.receipts.state;
  return may_keep_receipts(in) && state.is_writable &&
         (state.is_registered || requires_receipts(in));
}

Outcome lacks_receipts(const DoctorInput& in, const std::string& why, Fix fix) {
  if (requires_receipts(in)) {
    return {Verdict::fail, "delivery.receipts is on, but " + why, std::move(fix)};
  }
  return {Verdict::warn, fmt::format("{}. {}", why, kWithoutReceipts), std::move(fix)};
}

/// For a pipeline that has none by its user's choice, which deserves no warning.
Outcome does_without_receipts(const std::string& why) {
  return skipped(fmt::format("{}. {}", why, kWithoutReceipts));
}

Outcome pipeline_has_receipts(const DoctorInput& in) {
  const ReceiptState& state = in.receipts.state;
  if (const Trouble obstacle = receipts_obstacle(in.pipeline)) {
    if (requires_receipts(in)) return failed(*obstacle);
    const bool has_use = in.pipeline.source.mode == SourceMode::wal && !in.server.rule.empty();
    return has_use ? does_without_receipts(obstacle->message) : skipped(obstacle->message);
  }
  if (in.pipeline.delivery.receipts == Receipts::off) {
    if (!state.is_registered) return does_without_receipts("delivery.receipts is off");
    return warned("delivery.receipts is off, but the pipeline's old receipts are still stored",
                  "run outrider init --apply with this configuration, which removes them");
  }
  if (in.server.in_recovery) {
    const std::string why = "the source is a standby, where no receipt can be written";
    return requires_receipts(in) ? failed(why, "read the primary, or set delivery.receipts: auto")
                                 : does_without_receipts(why);
  }
  if (keeps_receipts(in)) return passed("the relay records which rows it has sent");
  if (!gets_receipts_by_default(in.pipeline)) {
    return does_without_receipts(
        "a connector's file gets receipts only with delivery.receipts: on and outrider init");
  }
  if (state.is_installed && !state.is_writable) {
    return lacks_receipts(
        in, fmt::format("role \"{}\" may not read and write the receipts", in.server.role),
        {FixKind::sql, replace_all(receipt_grants_sql(in.server.role), "\n", " "), {}});
  }
  if (!in.receipts.carrier.empty()) {
    return lacks_receipts(
        in,
        fmt::format("receipts are not prepared, and publication \"{}\" would carry them to its "
                    "subscribers",
                    in.receipts.carrier),
        {FixKind::none,
         {},
         "run on each subscriber what outrider sql receipts prints, then outrider init --with "
         "receipts --apply, and restart the relay"});
  }
  return lacks_receipts(in, "receipts are not prepared for this pipeline",
                        {FixKind::none,
                         {},
                         "run outrider init --apply with this configuration and an administrator's "
                         "--dsn, and restart the relay; or set delivery.receipts: off"});
}

Outcome tables_suit_recovery(const DoctorInput& in) {
  std::vector<Error> faults;
  for (const CandidateTable& table : in.receipts.tables) {
    if (table.is_sortable || !insists_on_recovery(in.pipeline)) continue;
    if (const Trouble obstacle = recovery_obstacle(table)) faults.push_back(*obstacle);
  }
  if (faults.empty()) return passed("each outbox table has a primary key and a time");
  Outcome outcome = as_warning(failed(faults, "the next run names the other tables"));
  outcome.found += fmt::format(". Events are sent, but {}", kNoRecovery);
  return outcome;
}

Outcome tables_suit_receipts(const DoctorInput& in) {
  if (!may_keep_receipts(in) || !(keeps_receipts(in) || gets_receipts_by_default(in.pipeline))) {
    return skipped("the pipeline has no receipts (check 120)");
  }
  if (in.receipts.tables.empty()) return skipped("there is no outbox table yet");
  std::vector<Error> faults;
  for (const CandidateTable& table : in.receipts.tables) {
    if (table.obstacle) {
      faults.push_back(*table.obstacle);
    } else if (!table.is_readable && keeps_receipts(in)) {
      faults.push_back((grant_hint("SELECT", table.name, in.server.role) +
                        "; a table with row security also needs BYPASSRLS")
                           .error(ErrorKind::configuration,
                                  fmt::format("role \"{}\" may not read all rows of {}",
                                              in.server.role, quote_table_name(table.name))));
    }
  }
  if (faults.empty()) return tables_suit_recovery(in);
  Outcome outcome = as_warning(failed(faults, "the next run names the other tables"));
  outcome.found += ". Events are sent, but a missed row is not found there";
  if (insists_on_recovery(in.pipeline)) outcome.found += fmt::format(", and {}", kNoRecovery);
  return outcome;
}

Outcome times_are_indexed(const DoctorInput& in) {
  if (!keeps_receipts(in)) return skipped("the pipeline has no receipts (check 120)");
  std::vector<Error> faults;
  for (const CandidateTable& table : in.receipts.tables) {
    if (!table.definition || table.has_time_index) continue;
    faults.push_back(Advice::run(time_index_advice(in.server, table.name, table.definition->time))
                         .error(ErrorKind::configuration,
                                fmt::format("{} has no index on \"{}\"",
                                            quote_table_name(table.name), table.definition->time)));
  }
  if (faults.empty()) return passed("each table with receipts has an index on its time");
  Outcome outcome = as_warning(failed(faults, "the next run names the other tables"));
  outcome.found +=
      ". Each search for missed rows reads the whole table, so it runs less often as the table "
      "grows. A table whose rows are deleted at once needs no index";
  return outcome;
}

constexpr std::array kReceiptRows = {
    CheckRow{120, "Receipts", "receipts", pipeline_has_receipts, Needs::server},
    CheckRow{121, "Receipts", "tables for receipts", tables_suit_receipts, Needs::server},
    CheckRow{122, "Receipts", "index on the time", times_are_indexed, Needs::server},
};

}  // namespace

Result<> read_receipt_facts(SqlSession& session, DoctorInput& in) {
  if (receipts_obstacle(in.pipeline) || in.server.rule.empty()) return {};
  const SourceConfig& source = in.pipeline.source;
  OUTRIDER_TRY(in.receipts.state,
               read_receipt_state(std::bind_front(&SqlSession::query, &session), source.slot));
  OUTRIDER_TRY(QueryResult rows, session.query(candidate_tables_sql(in.pipeline, in.server.rule)));
  in.receipts.tables = take_candidate_tables(rows, in.pipeline);
  OUTRIDER_TRY(rows, session.query(receipt_carriers_sql(source)));
  if (!rows.rows.empty()) in.receipts.carrier = rows.text(0, "pubname");
  return {};
}

std::span<const CheckRow> receipt_checks() { return kReceiptRows; }

}  // namespace outrider
