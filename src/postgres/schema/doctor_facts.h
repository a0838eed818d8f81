// DoctorFacts: what `outrider doctor` asks PostgreSQL beyond preflight's questions, as plain data.
//
// Each statement is one read-only SELECT that a role without any grant but CONNECT may run on
// PostgreSQL 14 to 18, and takes no lock on a user's table. Pure, no state; the judgement is in
// src/commands/doctor. Units are in the names.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "core/model/change.h"
#include "core/route/table_rule.h"
#include "postgres/client/query_result.h"

namespace outrider {

/// How much an outbox table holds, partitions included, as the statistics say.
struct TableUse {
  QualifiedName name;
  std::int64_t rows = 0;
  std::int64_t bytes = 0;
  std::int64_t deleted = 0;  ///< Since the statistics began.
  bool partitioned = false;
  std::string privileges = {};  ///< Ours, as an array's text; empty without USAGE on the schema.
  bool fills_headers = false;   ///< ANALYZE or a sample has found values in a column "headers".
  std::int64_t inserted = 0;    ///< Since the statistics began.
};

/// A slot in synchronized_standby_slots.
struct AwaitedSlot {
  std::string name;
  std::string fault;  ///< Why it confirms nothing, as words after its name; or empty.
};

/// A column of an outbox's partition key that looks like a mark for sent rows.
struct MovingKey {
  QualifiedName table;
  std::string column;
};

struct DoctorFacts {
  std::string version;  ///< "15.20 (Debian …)".
  std::int64_t clock_ms = 0;
  bool tls = false;
  std::int64_t max_wal_size_mb = 0;
  std::int64_t wal_bytes = 0;    ///< Written in wal_seconds.
  std::int64_t wal_seconds = 0;  ///< 0: not known.
  std::int64_t physical_slots = 0;  ///< With the standbys that stream without one.
  bool sees_all_settings = false;  ///< Superuser, or member of pg_read_all_settings.

  std::int64_t retained_bytes = 0;     ///< Of the slot.
  std::int64_t unconfirmed_bytes = 0;  ///< Of the slot.
  std::optional<std::int64_t> safe_wal_bytes;
  std::int64_t spilled_transactions = 0;  ///< Since the slot's statistics were reset.
  std::int64_t spilled_bytes = 0;
  std::int64_t decoding_memory_bytes = 0;  ///< logical_decoding_work_mem of the relay's role.
  std::int64_t decoded_transactions = 0;   ///< Since the slot's statistics were reset.
  std::optional<std::int64_t> slot_counted_seconds;  ///< Since that reset, if there was one.
  /// The statistics of the tables have counted inserts for as long as those of the slot have run.
  bool counts_inserts_as_long = false;
  std::string holder_application;  ///< Empty: another role's, or nobody.
  std::string holder_sync_state;
  std::string holder_wait_event;

  std::vector<AwaitedSlot> awaited_slots;

  std::vector<TableUse> tables;
  std::vector<MovingKey> moving_keys;
  QueryResult trigger;          ///< Of event_trigger_state_sql().
  bool records_ddl = false;  ///< The event trigger is enabled and watches every outbox table.
};

std::string doctor_server_statement();
std::string doctor_wal_rate_statement();  ///< Aurora refuses it.
std::string doctor_slot_statement(const std::string& slot);
std::string doctor_tables_statement(const TableRule& rule);
std::string doctor_awaited_slots_statement();  ///< From PostgreSQL 17 on.
std::string doctor_moving_keys_statement(const TableRule& rule);

void take_doctor_server(const QueryResult& rows, DoctorFacts& facts);
void take_doctor_wal_rate(const QueryResult& rows, DoctorFacts& facts);
void take_doctor_slot(const QueryResult& rows, DoctorFacts& facts);
void take_doctor_tables(const QueryResult& rows, DoctorFacts& facts);
void take_doctor_awaited_slots(const QueryResult& rows, DoctorFacts& facts);
void take_doctor_moving_keys(const QueryResult& rows, DoctorFacts& facts);

/// The columns of the dead-letter table and of its view, by name.
std::string dead_letter_columns_statement();

struct DeadLetterColumns {
  std::vector<std::string> missing;  ///< From the table.
  bool has_view = false;
};
DeadLetterColumns read_dead_letter_columns(const QueryResult& rows);

/// What the table has to have (sql/dead_letters.sql).
const std::vector<std::string>& dead_letter_column_names();

}  // namespace outrider
