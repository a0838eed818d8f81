#include "commands/doctor/doctor_command.h"

#include <cstdio>
#include <utility>

#include "base/exit_code.h"
#include "commands/doctor/doctor_report.h"
#include "commands/shared/flags/pipeline_choice.h"
#include "commands/shared/terminal/report_error.h"
#include "formats/debezium/outbox_columns.h"
#include "service/pipeline/pipeline_check.h"
#include "service/pipeline/polled_overlap.h"

namespace outrider {
namespace {

/// What is wrong with the file as a whole is told with every pipeline.
std::vector<Error> problems_of(const ConfigReport& report, const PipelineConfig& pipeline) {
  std::vector<Error> problems;
  for (const std::string& line : report.problems) {
    problems.push_back(
        {ErrorKind::configuration, line, "outrider check-config lists every problem", {}});
  }
  if (Result<> apart = check_polled_tables_apart(report.loaded.config); !apart) {
    problems.push_back(std::move(apart).error());
  }
  PipelineCheck check = check_pipeline(pipeline);
  for (std::vector<Error>* some : {&check.problems, &check.missing_secrets}) {
    for (Error& error : *some) problems.push_back(std::move(error));
  }
  return problems;
}

Result<std::vector<PipelineConfig>> chosen(const ConfigReport& report, const std::string& name) {
  const Config& config = report.loaded.config;
  if (!name.empty()) {
    OUTRIDER_TRY(const PipelineConfig* named, pipeline_named(config, name));
    return std::vector{*named};
  }
  if (!config.pipelines.empty()) return config.pipelines;
  return fail(problems_error(report.problems, report.problem_count));
}

}  // namespace

int doctor_command(const LoadRequest& request, const GivenFlags& given, const DoctorFlags& flags) {
  if (flags.list) {
    std::fputs(doctor_list().c_str(), stdout);
    return kExitOk;
  }
  auto report = report_config(request);
  if (!report) return report_error(report.error());
  auto pipelines = chosen(*report, flags.pipeline);
  if (!pipelines) return report_error(pipelines.error());
  int code = kExitOk;
  std::vector<NumberedOutbox> numbered;
  std::optional<CapacitySurvey> capacity;
  const auto claims = claim_polled_tables(report->loaded.config);
  for (const PipelineConfig& pipeline : *pipelines) {
    if (!flags.json) {
      std::fprintf(stderr, "outrider: asking PostgreSQL and %s for pipeline \"%s\" ...\n",
                   words_of(pipeline.sink()).name, pipeline.name.c_str());
    }
    DoctorInput input = read_input(report->loaded.config, with_native_columns(pipeline), flags,
                                   problems_of(*report, pipeline));
    read_relay(input, config_file_of(request).value_or(""));
    input.config_name = report->loaded.config_name;
    if (input.has_server()) {
      if (!capacity) capacity = survey_capacity(report->loaded.config.pipelines);
      input.capacity = *capacity;
    }
    input.numbered_before = numbered;
    numbered.insert(numbered.end(), input.numbered.begin(), input.numbered.end());
    std::vector<Check> checks = judge_all(input);
    const AdvisedCommands advice(given, report->loaded.config, pipeline);
    for (Check& check : checks) check.outcome.fix.note = advice.complete(check.outcome.fix.note);
    const bool all = flags.all || flags.test_event;
    const std::string text = flags.json ? doctor_json(pipeline.name, checks)
                                        : doctor_text(pipeline.name, checks, all);
    std::fputs(text.c_str(), stdout);
    std::fflush(stdout);
    if (count(checks, Verdict::fail) > 0) code = kExitChecksFailed;
  }
  return code;
}

}  // namespace outrider
