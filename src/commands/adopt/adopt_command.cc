#include "commands/adopt/adopt_command.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <memory>
#include <optional>
#include <vector>

#include "commands/adopt/adopted_receipts.h"
#include "commands/adopt/own_sequences.h"
#include "commands/shared/database/admin_session.h"
#include "commands/shared/database/checkpoint_place.h"
#include "commands/shared/database/intended_target.h"
#include "commands/shared/flags/pipeline_choice.h"
#include "commands/shared/losses/stranded_letters.h"
#include "commands/verify/kafka_inquiry.h"
#include "config/secrets.h"
#include "config/time_argument.h"
#include "core/relay/recovery_rule.h"
#include "formats/debezium/outbox_columns.h"
#include "postgres/checkpoints/checkpoint_contents.h"
#include "postgres/recovery/recovery_sql.h"
#include "service/admin/gap_words.h"
#include "service/pipeline/pipeline.h"

namespace outrider {
namespace {

constexpr char kAdoptName[] = "outrider_adopt";
/// How long Kafka may take to answer, or to abort a transaction that has timed out.
constexpr std::chrono::seconds kKafkaPatience{30};

void print_finding(const char* label, const std::string& text) {
  fmt::print("  {:<13} {}\n", label, text);
}

tl::unexpected<Error> not_adopted(const std::string& why, std::string hint) {
  return fail(ErrorKind::configuration, why + "; nothing was changed", std::move(hint));
}

class Adoption {
 public:
  Adoption(const PipelineConfig& pipeline, const AdoptFlags& flags, const AdvisedCommands& advice,
           SqlSession& session)
      : pipeline_(pipeline), flags_(flags), advice_(advice), session_(session) {}

  Result<> run(std::optional<Second> since) {
    since_ = since;
    OUTRIDER_TRY(look());
    show();
    std::fflush(stdout);
    if (since_ && receipts_.defect.empty()) {
      return not_adopted("--since has no effect, because this server has receipts",
                         "leave it out; to send rows from before the receipts began, start the "
                         "relay and run: outrider republish --since TIME");
    }
    if (moves_pipeline()) OUTRIDER_TRY(check());
    if (!moves_pipeline() && letters_.letters() == 0 && sequences_.behind.empty()) {
      fmt::print("\nThere is nothing to adopt: the pipeline runs on this server.\n");
      return {};
    }
    if (!flags_.apply) {
      fmt::print(
          "\nNothing was changed. If this server replaces the former one, and is no clone beside "
          "it,\nrun the command again with --apply.\n");
      return {};
    }
    OUTRIDER_TRY(apply());
    fmt::print("\nThe pipeline is adopted. {}\n", next_step());
    return {};
  }

 private:
  /// An inquiry with what it runs on.
  struct Kafka {
    Log log{LogConfig{LogLevel::error, LogFormat::text}};
    std::unique_ptr<EventLoop> loop;
    std::optional<verify::Activity> activity;
    std::optional<KafkaInquiry> inquiry;
  };

  Result<> look() {
    OUTRIDER_TRY(server_, read_server(session_, kAdoptName, pipeline_.source.slot));
    if (server_.in_recovery) return not_adopted("this server is a standby", "promote it first");
    OUTRIDER_TRY(check_intended_target(session_, pipeline_, server_));
    here_ = {system_identifier_of(session_), server_.database, pipeline_.source.slot};
    if (here_.system_id.empty()) {
      return not_adopted("this role may not call pg_control_system()",
                         "give an administrator's connection as --dsn");
    }
    OUTRIDER_TRY(check_same_server());
    OUTRIDER_TRY(place_, checkpoint_place_of(pipeline_));
    OUTRIDER_TRY(checkpoint_, await_checkpoint(*place_, here_, transaction_patience()));
    contents_ = CheckpointContents::of(checkpoint_);
    OUTRIDER_TRY(const TableRule rule, TableRule::create(pipeline_.outbox));
    if (!rule.empty()) {
      OUTRIDER_TRY(const QueryResult rows, session_.query(candidate_tables_sql(pipeline_, rule)));
      tables_ = take_candidate_tables(rows, pipeline_);
    }
    if (since_ && has_local_times()) *since_ -= kZoneBehindMax;
    OUTRIDER_TRY(receipts_,
                 read_adopted_receipts(session_, pipeline_, tables_, checkpoint_, since_));
    OUTRIDER_TRY(letters_, StrandedLetters::find(session_, pipeline_, here_, former_system()));
    OUTRIDER_TRY(sequences_, find_own_sequences(session_, tables_));
    return moves_pipeline() && may_resend_history() ? ask_kafka() : Result<>();
  }

  std::chrono::seconds transaction_patience() const {
    const std::chrono::milliseconds timeout(pipeline_.delivery.transaction_timeout_ms);
    return std::chrono::ceil<std::chrono::seconds>(timeout) + kKafkaPatience;
  }

  /// A checkpoint's point lies at or beyond everything that its relay has confirmed.
  bool may_resend_history() const {
    return capabilities_of(pipeline_.sink()).verifiable && receipts_.defect.empty() &&
           receipts_.unsent_rows > AdoptedReceipts::kLastWriteRows &&
           (!checkpoint_ || checkpoint_->point.lsn > receipts_.position);
  }

  /// If Kafka cannot be asked, the checkpoint's estimate of the delivered rows stands.
  Result<> ask_kafka() {
    verify::Scope scope;
    for (const auto& [table, condition] : receipts_.unsent_sql) scope[table] = {condition, true};
    kafka_ = std::make_unique<Kafka>();
    OUTRIDER_TRY(kafka_->loop, EventLoop::create_without_signals());
    kafka_->activity.emplace(*kafka_->loop, pipeline_.name, false);
    kafka_->inquiry.emplace(pipeline_, KafkaInquiry::Question{scope, true}, *kafka_->activity,
                            kafka_->log, kKafkaPatience);
    const Result<KafkaInquiry::Answer> answer = kafka_->inquiry->ask();
    if (!answer || !answer->is_whole) {
      why_kafka_undecided_ = answer ? answer->why_undecided : answer.error().message;
      kafka_.reset();
      return {};
    }
    why_kafka_undecided_ = answer->why_undecided;
    rows_in_kafka_ = static_cast<std::int64_t>(answer->delivered);
    receipts_.unsent_rows -= std::min(receipts_.unsent_rows, rows_in_kafka_);
    receipts_.delivered_rows = static_cast<std::int64_t>(answer->undecided);
    return {};
  }

  /// An administrator may lack the relay's password, so only a different answer counts.
  Result<> check_same_server() const {
    if (flags_.dsn.empty()) return {};
    const auto own =
        open_dsn(pipeline_.source.dsn, {.application_name = kAdoptName, .dsn_name = "source.dsn"});
    const std::string system_id = own ? system_identifier_of(**own) : "";
    if (system_id.empty() || system_id == here_.system_id) return {};
    return not_adopted("--dsn and source.dsn lead to different servers",
                       "point both at the new server");
  }

  bool has_local_times() const {
    return std::ranges::any_of(tables_, [](const CandidateTable& table) {
      return table.definition && table.definition->lacks_zone();
    });
  }

  std::string former_system() const {
    return checkpoint_ ? checkpoint_->identity.system_id : receipts_.system_id;
  }

  /// False if the pipeline has already run here, as after `forget-position`. A restored server has
  /// the same identifier too, but no relay can hold its slot.
  bool moves_pipeline() const {
    if (former_system() != here_.system_id) return true;
    return !(server_.slot && server_.slot->active) && letters_.letters() == 0;
  }

  bool knows_unsent_rows() const {
    return receipts_.defect.empty() || (since_ && receipts_.is_installed);
  }
  bool sends() const {
    return sends_missed_rows(pipeline_) &&
           (insists_on_recovery(pipeline_) ||
            (knows_unsent_rows() && receipts_.purged_table.empty()));
  }
  std::string safe_time() const { return checkpoint_ ? safe_since(contents_.delivered_until) : ""; }

  void show() const {
    fmt::print("pipeline {}, slot \"{}\" of database \"{}\"\n", pipeline_.name, here_.slot,
               here_.database);
    print_finding("this server", "system identifier " + here_.system_id);
    print_finding("checkpoint", checkpoint_
                                    ? fmt::format("of system identifier {}, at {}", former_system(),
                                                  checkpoint_->flushed.to_string())
                                    : "none");
    if (!safe_time().empty()) print_finding("delivered", "at least all rows before " + safe_time());
    print_finding("slot",
                  server_.slot ? "at " + server_.slot->confirmed_flush_lsn.to_string() : "missing");
    const char* const origin =
        receipts_.system_id == here_.system_id ? "of this server" : "came along";
    print_finding("receipts", receipts_.defect.empty() ? origin : receipts_.defect);
    if (since_ && has_local_times()) {
      print_finding("--since", "taken 12 hours earlier, as a time column may hold local time");
    }
    if (moves_pipeline() && knows_unsent_rows()) {
      print_finding("rows to send", std::to_string(receipts_.unsent_rows));
    }
    if (rows_in_kafka_ > 0) {
      print_finding("in Kafka",
                    fmt::format("{} delivered rows lack a receipt, and get one", rows_in_kafka_));
    }
    if (!why_kafka_undecided_.empty())
      print_finding("Kafka", "cannot tell all rows: " + why_kafka_undecided_);
    print_finding("dead letters", fmt::format("{} to move, with {} parked key(s)",
                                              letters_.letters(), letters_.parked_keys()));
    for (const OwnSequence& each : sequences_.behind) {
      print_finding("sequence", each.name + " is behind its table, and is advanced");
    }
    if (sequences_.has_unchecked) {
      print_finding("sequences",
                    "not checked; after logical replication, give an administrator's --dsn");
    }
    for (const std::string& risk : moves_pipeline() ? risks() : std::vector<std::string>()) {
      print_finding("WARNING", risk);
    }
  }

  /// What only the checkpoint knows, or what no table can make up for.
  std::vector<std::string> risks() const {
    std::vector<std::string> found;
    if (receipts_.are_far_behind()) {
      found.push_back(fmt::format(
          "the receipts may be far behind the checkpoint, so up to {} delivered rows would be sent "
          "again; --since {} instead sends every row from that time on, delivered or not",
          receipts_.delivered_rows, safe_time().empty() ? "TIME" : safe_time()));
    }
    if (!receipts_.purged_table.empty()) {
      found.push_back("somebody deletes rows of " + receipts_.purged_table +
                      ", so unsent ones may be gone");
    }
    if (!pipeline_.outbox.messages.prefixes.empty()) {
      found.emplace_back("logical messages that the former slot still had are lost");
    }
    for (const CandidateTable& table : tables_) {
      if (table.obstacle && knows_unsent_rows()) {
        found.push_back(table.obstacle->message + ", so its unsent rows are not found");
      }
    }
    if (!checkpoint_) return found;
    if (contents_.owes_snapshot()) found.emplace_back("the unfinished snapshot is given up");
    for (const Gap& gap : contents_.gaps) {
      const bool is_found_again = receipts_.defect.empty() && !gap.rows_may_be_gone;
      if (!is_found_again) found.push_back("this gap is forgotten: " + gap_message(gap));
    }
    if (checkpoint_->exactly_once && sends() &&
        !receipts_account_for(checkpoint_->point, receipts_.position)) {
      found.emplace_back("the last events in Kafka have no receipt here, and may be sent twice");
    }
    return found;
  }

  Result<> check() const {
    if ((sends() || since_) && !receipts_.is_installed) {
      return not_adopted(
          "there are no receipts: " + receipts_.defect,
          "run \"outrider init --apply\" as an administrator, then this command with "
          "--since");
    }
    if (sends() && !knows_unsent_rows()) {
      return not_adopted(
          "the receipts do not tell which rows are unsent: " + receipts_.defect,
          safe_time().empty()
              ? "give --since TIME, a time well before the relay lost the former server"
              : "this sends them all, and repeats some others: --since " + safe_time());
    }
    if (!flags_.apply || flags_.force || risks().empty()) return {};
    return not_adopted(risks().front(), "to accept the warnings above, add --force");
  }

  // A relay that starts meanwhile waits for the pipeline's row, and so sees all or nothing.
  Result<> apply() {
    if (kafka_) OUTRIDER_TRY(kafka_->inquiry->write_receipts());
    for (const OwnSequence& each : sequences_.behind)
      OUTRIDER_TRY(advance_sequence(session_, each));
    OUTRIDER_TRY(session_.query("BEGIN"));
    if (moves_pipeline() && receipts_.is_installed) OUTRIDER_TRY(session_.query(receipts_sql()));
    // A checkpoint that came along with the database is a copy, which no other relay uses.
    const bool force = flags_.force || slot_policy(pipeline_).checkpoints_fail_over;
    if (moves_pipeline() && checkpoint_) OUTRIDER_TRY(place_->forget(here_, force));
    OUTRIDER_TRY(letters_.move(checkpoint_ ? checkpoint_->point : ResumePoint()));
    OUTRIDER_TRY(session_.query("COMMIT"));
    return {};
  }

  std::string receipts_sql() const {
    if (receipts_.defect.empty()) return adopt_receipts_sql(here_);
    if (!since_) return restart_receipts_sql(here_.slot);
    return receipts_since_sql(pipeline_, tables_, *since_) + adopt_receipts_sql(here_);
  }

  std::string next_step() const {
    if (!moves_pipeline()) return "Restart the relays, so that they read its parked keys.";
    if (sends()) {
      return "At its next start the relay makes a slot if there is none,\nand sends the unsent "
             "rows first. If it runs with this pipeline failed, run: " +
             advice_.to_relay({"restart"});
    }
    if (knows_unsent_rows())
      return "Before you start the relay, send the unsent rows: " + advice_.repair({"--apply"});
    // The checkpoint is forgotten, and so only this message knows the time.
    const bool has_time = !safe_time().empty();
    return fmt::format(
        "Without receipts, the relay sends no older row by itself.\n{}Start "
        "the relay and, unless the former slot was drained, send the rows: {}",
        server_.slot ? "" : "Make the slot: " + advice_.on_pipeline({"init", "--apply"}) + "\n",
        advice_.to_relay({"republish", "--since", has_time ? safe_time() : "TIME"}));
  }

  const PipelineConfig& pipeline_;
  const AdoptFlags& flags_;
  const AdvisedCommands& advice_;
  SqlSession& session_;
  std::optional<Second> since_;
  ServerFacts server_;
  SlotIdentity here_;
  std::unique_ptr<CheckpointPlace> place_;
  std::optional<StoredPosition> checkpoint_;
  CheckpointContents contents_;
  std::vector<CandidateTable> tables_;
  AdoptedReceipts receipts_;
  StrandedLetters letters_;
  OwnSequences sequences_;
  std::unique_ptr<Kafka> kafka_;  ///< Null unless Kafka has answered.
  std::int64_t rows_in_kafka_ = 0;
  std::string why_kafka_undecided_;
};

}  // namespace

Result<> adopt_command(const LoadRequest& request, const GivenFlags& given,
                       const AdoptFlags& flags) {
  OUTRIDER_TRY(const LoadedConfig loaded, load_config(request));
  OUTRIDER_TRY(const PipelineConfig* named, pipeline_named(loaded.config, flags.pipeline));
  const PipelineConfig pipeline = with_native_columns(*named);
  if (polls(pipeline)) {
    fmt::print("There is nothing to adopt: polling keeps all that it knows in the outbox.\n");
    return {};
  }
  std::optional<Second> since;
  if (!flags.since.empty()) {
    const WallTime now = SystemClock().now().wall;
    OUTRIDER_TRY(const WallTime time, parse_time(flags.since, now));
    if (time > now)
      return not_adopted("--since lies in the future", "a time without a zone is UTC");
    since = std::chrono::floor<std::chrono::seconds>(time).time_since_epoch().count();
  }
  const bool is_own = flags.dsn.empty();
  OUTRIDER_TRY(const std::string conninfo,
               resolve_conninfo(is_own ? pipeline.source.dsn : SecretText{flags.dsn}));
  OUTRIDER_TRY(const std::unique_ptr<SqlSession> session,
               open_admin_session(conninfo, kAdoptName, is_own ? "source.dsn" : "--dsn"));
  const AdvisedCommands advice(given, loaded.config, *named);
  return Adoption(pipeline, flags, advice, *session).run(since);
}

}  // namespace outrider
