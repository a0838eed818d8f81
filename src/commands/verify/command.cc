#include "commands/verify/command.h"

#include <algorithm>
#include <csignal>
#include <cstdio>
#include <utility>

#include "base/spill_directory.h"
#include "commands/shared/flags/pipeline_choice.h"
#include "commands/shared/terminal/report_error.h"
#include "commands/verify/receipt_check.h"
#include "commands/verify/receipt_lookup.h"
#include "commands/verify/report.h"
#include "commands/verify/resender.h"
#include "commands/verify/topic_check.h"
#include "config/time_argument.h"
#include "core/route/outbox_layout.h"

namespace outrider::verify {
namespace {

Result<ExitCode> resend_and_sum_up(const ScannedTables& scanned, Totals totals, Resender& resender,
                                   Activity& activity, const Report& report) {
  activity.clear_progress();
  std::fflush(stdout);
  if (resender.counts().selected > 0) {
    std::fputs(
        "outrider: warning: republishing breaks key order: these events arrive after newer events "
        "of the same key\n",
        stderr);
  }
  const Result<> sent = resender.run(scanned.tables, scanned.listed);
  activity.clear_progress();
  totals.resent = resender.counts();
  report.print_summary(totals);
  if (!sent) return fail(sent.error());
  return report.exit_code(resender.counts());
}

Result<ExitCode> verify_receipts(const PipelineConfig& config, const Options& options,
                                 Activity& activity, Log& log, Report& report) {
  ReceiptCheck check(config, options, activity);
  OUTRIDER_TRY(check.gather());
  const ScannedTables& scanned = check.scanned();
  activity.clear_progress();
  for (const auto& [table, why] : scanned.unchecked) report.add_unchecked(table, why);
  Resender resender(config, options, activity, log);
  // Kafka was not asked, so each of its topics may be compacted.
  const bool may_compact = capabilities_of(config.sink()).verifiable;
  const auto take = [&](const Row& row, Verdict verdict) -> Result<> {
    const bool is_mapped = row.facts.topic != kNoTopic;
    activity.clear_progress();
    report.add({verdict,
                row.event_id,
                quote_table_name(scanned.tables[row.facts.table].name),
                is_mapped ? scanned.topics[row.facts.topic] : std::string_view(),
                {},
                verdict.reason == Reason::receipt_alone});
    return is_mapped ? resender.consider(row, verdict, may_compact) : Result<>();
  };
  OUTRIDER_TRY(check.finish(take));
  return resend_and_sum_up(scanned, check.totals(), resender, activity, report);
}

Result<ExitCode> verify_pipeline(const PipelineConfig& config, const Options& options,
                                 Activity& activity, Log& log, Report& report) {
  if (reads_receipts(config, options))
    return verify_receipts(config, options, activity, log, report);
  TopicCheck check(config, options, activity);
  OUTRIDER_TRY(check.gather());
  const ScannedTables& scanned = check.scanned();
  activity.clear_progress();
  for (const auto& [table, why] : scanned.unchecked) report.add_unchecked(table, why);
  Resender resender(config, options, activity, log);
  const auto take = [&](const Row& row, Verdict verdict, const Mismatch& mismatch,
                        bool is_published) -> Result<> {
    const TopicState* topic = check.topic_of(row);
    activity.clear_progress();
    report.add({verdict, row.event_id, quote_table_name(scanned.tables[row.facts.table].name),
                topic != nullptr ? topic->name : std::string_view(), mismatch, is_published});
    return topic != nullptr ? resender.consider(row, verdict, topic->may_compact()) : Result<>();
  };
  ReceiptLookup lookup(config, check, activity, take);
  OUTRIDER_TRY(check.finish(std::bind_front(&ReceiptLookup::add, &lookup)));
  OUTRIDER_TRY(lookup.flush());
  return resend_and_sum_up(scanned, check.totals(), resender, activity, report);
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
