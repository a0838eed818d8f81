#include "commands/verify/command.h"

#include <algorithm>
#include <csignal>
#include <cstdio>
#include <map>
#include <utility>

#include "commands/check_config.h"
#include "commands/forget_command.h"
#include "commands/verify/receipt_check.h"
#include "commands/verify/relay_state.h"
#include "commands/verify/repair.h"
#include "commands/verify/report.h"
#include "config/time_argument.h"
#include "outrider/base/spill_directory.h"
#include "outrider/route/outbox_layout.h"
#include "sinks/kafka/pipeline_settings.h"

namespace outrider::verify {
namespace {

struct Evidence {
  ScannedTables scanned;
  RelayProgress progress;
  std::vector<TopicState> topics;
  bool transactions_ruled_out = false;
};

Result<> add_dead_letters(RelayState& relay, const ScannedTables& scanned, Comparison& comparison) {
  std::map<std::string, std::uint32_t> numbers;
  for (std::uint32_t i = 0; i < scanned.tables.size(); ++i) {
    numbers.emplace(quote_table_name(scanned.tables[i].name), i);
  }
  return relay.read_dead_letters([&](const Letter& letter) {
    const auto table = numbers.find(letter.table);
    return table == numbers.end() ? Result<>()
                                  : comparison.add_dead_letter(table->second, letter.event_id);
  });
}

// Reads the slot, the dead letters and Kafka in that order, so that a running relay cannot make an
// event look missing. Events move in the same direction (WAL, perhaps the dead-letter queue, then
// Kafka), and are durable in the next store before they leave the previous one.
Result<Evidence> gather(const PipelineConfig& config, const Options& options, Activity& activity,
                        Comparison& comparison) {
  Evidence found;
  // Without outbox tables, all events are logical decoding messages, which leave no rows to
  // compare.
  if (config.outbox.tables.empty()) return found;
  activity.begin("connecting");
  OUTRIDER_TRY(const ProducerSettings settings, producer_settings(config));
  OUTRIDER_TRY(auto kafka, KafkaClient::connect(settings, options, activity));
  std::optional<Database> database(std::in_place, activity, config.source, config.source.dsn,
                                   "source.dsn");
  OUTRIDER_TRY(
      const Coverage coverage,
      RelayState(config, options, found.scanned, *database, kafka.get(), activity).coverage());
  OUTRIDER_TRY(const KnownRows known, find_known_rows(config, coverage, *database));
  kafka.reset();  // Disconnect from Kafka for the table scan, during which the login could expire.
  // Ignore schema ids if schema_registry.version is "latest", since the version in use when a row
  // was sent is unknown.
  const SchemaRegistryConfig& schemas = config.schema_registry;
  if (schemas.framing != Framing::none && schemas.version == "latest") {
    comparison.ignore_schema_ids();
  }
  const RowVisitor add_row = std::bind_front(&Comparison::add_row, &comparison);
  OUTRIDER_TRY(found.scanned, scan_tables(config, options, known, *database, activity, add_row));
  OUTRIDER_TRY(kafka, KafkaClient::connect(settings, options, activity));
  RelayState relay(config, options, found.scanned, *database, kafka.get(), activity);
  OUTRIDER_TRY(found.progress, relay.await_progress());
  OUTRIDER_TRY(add_dead_letters(relay, found.scanned, comparison));
  database.reset();
  const RecordVisitor add = [&comparison](const KafkaRecord& record, RecordPlace place) {
    return comparison.add_record(record, place);
  };
  OUTRIDER_TRY(found.topics, scan_topics(found.scanned.topics, options, *kafka, activity, add));
  return found;
}

Result<ExitCode> repair_and_sum_up(const ScannedTables& scanned, Totals totals, Repair& repair,
                                   Activity& activity, const Report& report) {
  activity.clear_progress();
  std::fflush(stdout);
  const Result<> repaired = repair.run(scanned.tables, scanned.listed);
  activity.clear_progress();
  totals.repair = repair.counts();
  report.print_summary(totals);
  if (!repaired) return fail(repaired.error());
  return report.exit_code(repair.counts());
}

Result<ExitCode> verify_receipts(const PipelineConfig& config, const Options& options,
                                 Activity& activity, Log& log, Report& report) {
  ReceiptCheck check(config, options, activity);
  OUTRIDER_TRY(check.gather());
  const ScannedTables& scanned = check.scanned();
  activity.clear_progress();
  for (const auto& [table, why] : scanned.unchecked) report.add_unchecked(table, why);
  Repair repair(config, options, activity, log);
  // Kafka was not asked, so each of its topics may be compacted.
  const bool may_compact = capabilities_of(config.sink()).verifiable;
  const auto take = [&](const Row& row, Verdict verdict) -> Result<> {
    const bool is_mapped = row.facts.topic != kNoTopic;
    activity.clear_progress();
    report.add({verdict,
                row.event_id,
                quote_table_name(scanned.tables[row.facts.table].name),
                is_mapped ? scanned.topics[row.facts.topic] : std::string_view(),
                {}});
    return is_mapped ? repair.consider(row, verdict, may_compact) : Result<>();
  };
  OUTRIDER_TRY(check.finish(take));
  return repair_and_sum_up(scanned, check.totals(), repair, activity, report);
}

Result<ExitCode> verify_pipeline(const PipelineConfig& config, const Options& options,
                                 Activity& activity, Log& log, Report& report) {
  if (reads_receipts(config, options))
    return verify_receipts(config, options, activity, log, report);
  Comparison comparison(options.spill_directory,
                        [&activity](std::uint64_t done) { return activity.advance(done); });
  OUTRIDER_TRY(Evidence found, gather(config, options, activity, comparison));
  activity.clear_progress();
  for (const auto& [table, why] : found.scanned.unchecked) report.add_unchecked(table, why);
  Repair repair(config, options, activity, log);
  const auto take = [&](const Row& row, const Mismatch& mismatch, bool dead_lettered) -> Result<> {
    const TopicState* topic =
        row.facts.topic == kNoTopic ? nullptr : &found.topics[row.facts.topic];
    const Circumstances known{topic, found.progress, dead_lettered, comparison.first_delivered(),
                              std::chrono::floor<std::chrono::milliseconds>(activity.now().wall)
                                  .time_since_epoch()
                                  .count()};
    Verdict verdict = judge(row.facts, mismatch.kind, known);
    // Both compaction and transactions leave offset gaps. Telling them apart takes a second read of
    // the topics, so do that only once, and only if a row's result depends on it.
    if ((verdict.reason == Reason::compaction || verdict.reason == Reason::unknown_policy) &&
        !std::exchange(found.transactions_ruled_out, true)) {
      OUTRIDER_TRY(const ProducerSettings settings, producer_settings(config));
      OUTRIDER_TRY(rule_out_transactions(found.topics, settings, options, activity));
      activity.begin("comparing");
      verdict = judge(row.facts, mismatch.kind, known);
    }
    activity.clear_progress();
    const std::string table = quote_table_name(found.scanned.tables[row.facts.table].name);
    report.add({verdict, row.event_id, table, topic != nullptr ? topic->name : std::string_view(),
                mismatch, is_known_published(row.facts, found.progress)});
    const auto scoped = options.scope.find(table);
    if (scoped != options.scope.end() && !scoped->second.is_bounded &&
        (!known.first_delivered || row.facts.write_order < *known.first_delivered)) {
      return {};
    }
    return topic != nullptr ? repair.consider(row, verdict, topic->may_compact()) : Result<>();
  };
  activity.begin("comparing", comparison.size());
  OUTRIDER_TRY(comparison.finish(take));
  const Totals totals{found.scanned.rows,
                      found.scanned.skipped,
                      comparison.delivered(),
                      comparison.spilled_bytes(),
                      {}};
  return repair_and_sum_up(found.scanned, totals, repair, activity, report);
}

/// Validates the flags, converts --since and --until to UTC, and sets the default directory for
/// temporary files.
Result<> complete_options(Options& options) {
  if ((options.include_undecidable || options.allow_compacted) && !options.republish_missing) {
    return fail(ErrorKind::configuration,
                "--include-undecidable and --allow-compacted have no effect without a repair",
                "add --republish-missing, or leave them out");
  }
  for (std::string* text : {&options.since, &options.until}) {
    if (text->empty()) continue;
    OUTRIDER_TRY(const WallTime time, parse_time(*text, SystemClock().now().wall));
    *text = sql_time_text(time);
  }
  if (!options.until.empty() && options.since >= options.until) {
    return fail(ErrorKind::configuration, "--since is not before --until",
                "give the start of the range in --since and its end in --until");
  }
  if (options.spill_directory.empty()) options.spill_directory = spill_directory();
  return {};
}

/// Returns the more severe exit code. An error outranks a failed check, which outranks an
/// incomplete check.
ExitCode worse_of(ExitCode a, ExitCode b) {
  const ExitCode higher = std::max(a, b);
  return higher == kExitIncomplete && std::min(a, b) == kExitChecksFailed ? kExitChecksFailed
                                                                          : higher;
}

Result<ExitCode> verify_pipelines(const LoadRequest& request, const Options& options) {
  OUTRIDER_TRY(const LoadedConfig loaded, load_config(request));
  if (!options.pipeline.empty()) OUTRIDER_TRY(pipeline_named(loaded.config, options.pipeline));
  OUTRIDER_TRY(const auto loop, EventLoop::create());
  Log log(LogConfig{LogLevel::warn, loaded.config.log.format});
  ExitCode code = kExitOk;
  for (const PipelineConfig& config : loaded.config.pipelines) {
    if (!options.pipeline.empty() && config.name != options.pipeline) continue;
    Report report(config, options);
    Activity activity(*loop, config.name, options.quiet);
    const Result<ExitCode> result = verify_pipeline(config, options, activity, log, report);
    code = worse_of(code, result ? *result : report.print_error(result.error()));
    if (code == kExitInterrupted) return code;
  }
  if (std::fflush(stdout) != 0 || std::ferror(stdout) != 0) {
    return fail(ErrorKind::fatal, "cannot write the whole report to standard output",
                "send it to a file on a disk with free space");
  }
  return code;
}

}  // namespace

Result<ExitCode> verify_one(const PipelineConfig& config, const Options& options,
                            Activity& activity, Log& log) {
  Report report(config, options);
  return verify_pipeline(config, options, activity, log, report);
}

int run_verify(const LoadRequest& request, Options options) {
  if (const Result<> valid = complete_options(options); !valid) {
    report_error(valid.error());
    return kExitUsage;
  }
  // Ignore SIGXFSZ, so that a write past the file size limit fails instead of killing the process.
  std::signal(SIGXFSZ, SIG_IGN);
  const Result<ExitCode> code = verify_pipelines(request, options);
  return code ? *code : report_error(code.error());
}

}  // namespace outrider::verify
