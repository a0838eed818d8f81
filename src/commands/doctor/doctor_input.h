// DoctorInput: everything the checks of `outrider doctor` are judged by, for one pipeline.
//
// Plain data, filled by doctor_reader.cc, or by hand in a test. No passwords are in it.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/json.h"
#include "base/result.h"
#include "commands/doctor/doctor_check.h"
#include "commands/doctor/doctor_ids.h"
#include "commands/doctor/server_capacity.h"
#include "commands/shared/start/owner_check.h"
#include "config/config.h"
#include "core/ports/position.h"
#include "postgres/client/query_result.h"
#include "postgres/preflight/outbox_access.h"
#include "postgres/preflight/preflight_judge.h"
#include "postgres/preflight/server_facts.h"
#include "postgres/preflight/slot_trial.h"
#include "postgres/recovery/recovery_forecast.h"
#include "postgres/schema/doctor_facts.h"
#include "postgres/schema/emit_settings.h"
#include "postgres/schema/neighbours.h"
#include "postgres/schema/receipt_state.h"
#include "postgres/snapshot/table_pages.h"

namespace outrider {

class SqlSession;
struct ServerSetting;

/// What the session to the dead-letter table's database said.
struct LetterFacts {
  std::optional<Error> unreachable;
  QueryResult facts;
  std::optional<QueryResult> version;  ///< Only where it may be read.
  DeadLetterColumns columns;
};

/// A host that source.dsn names beside the primary.
struct StandbyFacts {
  std::string address;  ///< host:port
  std::optional<Error> unreachable = {};
  std::optional<SlotFacts> slot = {};
  SlotTrial trial = {};  ///< Only of a copy that Patroni has made.
};

struct RelayFacts {
  bool running = false;
  std::optional<Error> error;
  std::optional<JsonDom> pipeline;  ///< From the relay's status, or from the note of its exit.
};

struct DoctorReceipts {
  ReceiptState state;
  std::vector<CandidateTable> tables;
  std::string carrier;  ///< A publication that would carry the receipts to a subscriber.
};

struct DoctorRecovery {
  std::vector<PagedTable> tables;
  std::int64_t stranded_letters = 0;
  bool notes_lost_slot = false;  ///< The receipts say that a relay replaces the slot.
  /// If missed rows are sent, unless a relay reads the slot and keeps its receipts.
  std::optional<RecoveryForecast> forecast;
  /// Whether the newest sent rows are gone, for each table whose receipts can tell.
  std::map<std::string, bool> deletes_sent_rows;
};

struct DoctorInput {
  PipelineConfig pipeline;
  std::string control_socket;
  bool control_folder_exists = true;
  std::string config_name;  ///< As in LoadedConfig.
  std::string http_listen;
  std::vector<Error> config_problems;
  RelayFacts relay;

  /// source.dsn as libpq understands it, without passwords.
  std::map<std::string, std::string> connection;
  std::optional<Error> server_fault;  ///< Not reached, or lost while it was asked.
  std::map<std::string, Error> login_warnings;  ///< Of all connections, by their headlines.
  ServerFacts server;
  SlotIdentity identity;  ///< Its system_id is empty if it is not known.
  Lsn wal_end;            ///< This and the forks come from the replication connection.
  std::map<std::uint32_t, Lsn> forks;
  SlotTrial trial;  ///< Of the slot, unless it is in use.
  DoctorFacts more;
  std::vector<OutboxAccess> access;
  std::optional<Error> other_slots;  ///< What the clean-up waits for in vain, or fails to heed.
  std::vector<Error> near_matches;
  EmitFindings emit;
  std::vector<Error> overlooked;        ///< See existing_outbox.h.
  std::optional<Error> snapshot_fault;  ///< Why a snapshot that is due cannot read a listed table.
  std::vector<NumberedOutbox> numbered;
  std::vector<NumberedOutbox> numbered_before;  ///< Of the pipelines that were looked at earlier.
  /// Of source.mode: polling; the first that is a fault, and the rest warnings.
  std::optional<Error> polling_fault;
  std::optional<Error> polling_warning;
  bool walsender_asked = false;
  std::optional<Error> walsender_fault;
  std::int64_t clock_ahead_ms = 0;  ///< The server's clock against this machine's.
  std::vector<StandbyFacts> standbys;
  std::optional<LetterFacts> letters;
  DoctorReceipts receipts;
  DoctorRecovery recovery;
  std::optional<bool> is_paused;  ///< Nothing if the database has no place for a pause.
  OwnerFindings owner;
  Result<std::optional<StoredPosition>> checkpoint;
  /// Of the source's database, then of those that hold dead letters or checkpoints.
  std::vector<Neighbours> neighbours;
  CapacitySurvey capacity;  ///< Of all pipelines of the file.

  std::vector<Check> sink_checks;  ///< Already evaluated by the sink's driver.

  bool has_server() const { return !server_fault; }
  std::string slot_name() const { return "slot \"" + pipeline.source.slot + "\""; }
  Case known() const { return {server, pipeline.source, pipeline.outbox, pipeline.route}; }
};

/// Asks the relay at control_socket, if one is running.
void read_relay(DoctorInput& input, const std::string& config_file);

/// After the server was read.
void read_checkpoint_table(DoctorInput& input);
Result<> read_receipt_facts(SqlSession& session, DoctorInput& in);
Result<> read_recovery_facts(SqlSession& session, DoctorInput& in);
Result<> read_stored_pause(SqlSession& session, DoctorInput& in);

/// An error as an outcome: its hint is the fix, as exact SQL where it holds some.
Outcome failed(const Error& error);

/// The first few of several, with one fix for those. `for_the_rest` is a note if there are more.
Outcome failed(const std::vector<Error>& faults, const std::string& for_the_rest);

/// These two have advice, and no command that repairs it.
Outcome failed(std::string found, std::string advice);
Outcome warned(std::string found, std::string advice);
Outcome as_warning(Outcome outcome);

/// How to change a setting of the source's server, on its platform.
Fix setting_fix(const DoctorInput& in, const ServerSetting& change, const std::string& note);

/// Check 23, and what checks 15 and 16 find for the file as a whole (doctor_capacity.cc).
Outcome check_connections(const DoctorInput& in);
std::optional<Outcome> lack_of_senders(const DoctorInput& in);
std::optional<Outcome> lack_of_slots(const DoctorInput& in);

/// Checks 34, 36 and 38: whether the slot survives a failover (doctor_failover.cc).
Outcome check_failover_slot(const DoctorInput& in);
Outcome check_patroni(const DoctorInput& in);
Outcome check_awaited_standbys(const DoctorInput& in);

/// Of check 44: why an installed event trigger cannot do its work (doctor_trigger.cc).
std::optional<Outcome> trigger_fault(const DoctorInput& in);
Fix install_trigger();

/// Check 39 (doctor_wal_only.cc). Its facts are read after those of the receipts.
Outcome check_wal_only(const DoctorInput& in);
void read_deleted_rows(SqlSession& session, DoctorInput& in);

/// Of check 35: a finding if most transactions of a wal2json slot have no event
/// (doctor_empty_transactions.cc).
std::optional<Outcome> cost_of_empty_transactions(const DoctorInput& in);

/// Check 37 (doctor_spills.cc).
Outcome check_spills(const DoctorInput& in);

/// Check 47 (doctor_matches.cc).
Outcome check_matches(const DoctorInput& in);

/// Adds to the error of a lost slot what the checkpoint knows (doctor_checkpoints.cc).
Error with_checkpoint(const DoctorInput& in, Error loss);
/// Whether check 33, 69 or 110 tells of missing events, so that no other check need advise on them.
bool tells_of_incident(const DoctorInput& in);

/// Checks 48 and 49 (doctor_access.cc).
Outcome check_grants(const DoctorInput& in);
Outcome check_cleanup(const DoctorInput& in);
std::optional<Error> missing_grant(const DoctorInput& in, const TableUse& table,
                                   const std::vector<std::string>& needed);

/// The plugin of the slot, or the one to create it with by hand.
std::string slot_plugin(const DoctorInput& in);

}  // namespace outrider
