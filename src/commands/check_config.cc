#include "commands/check_config.h"

#include <algorithm>
#include <cstdio>
#include <optional>
#include <string>
#include <utility>

#include "admin/http_routes.h"
#include "commands/doctor/doctor_reader.h"
#include "outrider/base/exit_code.h"
#include "outrider/config/secrets.h"
#include "outrider/debezium/outbox_columns.h"
#include "outrider/route/outbox_layout.h"
#include "pipeline/pipeline.h"
#include "pipeline/pipeline_check.h"
#include "postgres/client/conninfo.h"
#include "postgres/client/sql_session.h"
#include "postgres/preflight/preflight_judge.h"

namespace outrider {
namespace {

std::string named(const PipelineConfig& pipeline, const std::string& message) {
  return "pipeline \"" + pipeline.name + "\": " + message;
}

void warn_missing(const Error& error) {
  std::fprintf(stderr, "outrider: warning: %s, run would stop here\n  hint: %s\n",
               error.message.c_str(), error.hint.c_str());
}

/// Whether the outbox tables have the columns that are named. Where nobody answers, nothing is
/// wrong.
Result<> look_at_tables(const PipelineConfig& config) {
  const PipelineConfig pipeline = with_native_columns(config);
  const Result<std::string> conninfo = resolve_conninfo(pipeline.source.dsn);
  if (!conninfo) {
    return {};  // Told as a missing secret.
  }
  auto session = SqlSession::open(*conninfo, {.application_name = "outrider_check"});
  ServerFacts facts;
  const Result<> read = session ? read_catalogue(**session, pipeline, facts)
                                : Result<>(fail(std::move(session).error()));
  if (!read) {
    std::fprintf(stderr, "outrider: warning: the outbox tables were not looked at: %s\n",
                 read.error().message.c_str());
    return {};
  }
  std::vector<QualifiedName> wanted;
  for (const std::string& text : pipeline.outbox.tables) {
    OUTRIDER_TRY(QualifiedName name, parse_table_name(text));
    if (std::any_of(facts.tables.begin(), facts.tables.end(),
                    [&name](const OutboxFacts& table) { return table.name == name; })) {
      wanted.push_back(std::move(name));
    } else {
      warn_missing({ErrorKind::configuration,
                    "outbox table " + quote_table_name(name) + " does not exist",
                    "correct its name, or let outrider init make it",
                    {}});
    }
  }
  OUTRIDER_TRY(check_tables({facts, pipeline.source, pipeline.outbox, pipeline.route, wanted}));
  return {};
}

}  // namespace

int report_error(const Error& error) {
  std::fprintf(stderr, "outrider: %s%s%s%s\n", error.message.c_str(),
               error.code.empty() ? "" : (" (" + error.code + ")").c_str(),
               error.hint.empty() ? "" : "\n  hint: ", error.hint.c_str());
  return exit_code_of(error);
}

int check_config_command(const LoadRequest& request, bool print, bool asks_database) {
  auto report = report_config(request);
  if (!report) {
    return report_error(report.error());
  }
  std::vector<std::string> lines = std::move(report->problems);
  std::size_t count = report->problem_count;
  std::size_t missing = 0;
  std::optional<Error> only;
  for (const PipelineConfig& pipeline : report->loaded.config.pipelines) {
    const PipelineCheck check = check_pipeline(pipeline);
    for (const Error& error : check.problems) {
      ++count;
      only = Error{error.kind, named(pipeline, error.message), error.hint, error.code};
      lines.push_back(only->message + (error.hint.empty() ? "" : "\n    hint: " + error.hint));
    }
    missing += check.missing_secrets.size();
    for (const Error& error : check.missing_secrets) {
      warn_missing(Error{error.kind, named(pipeline, error.message), error.hint, {}});
    }
  }
  if (const Result<std::string> token = http_token(report->loaded.config.http); !token) {
    const bool missing_only = !resolve_secret(report->loaded.config.http.token);
    if (missing_only) {
      ++missing;
      warn_missing(token.error());
    } else {
      ++count;
      only = token.error();
      lines.push_back(only->message + "\n    hint: " + only->hint);
    }
  }
  if (count == 1 && only) {
    return report_error(*only);
  }
  if (count > 0) {
    return report_error(problems_error(lines, count));
  }
  if (print) {
    std::fputs(effective_config_text(report->loaded).c_str(), stdout);
    return kExitOk;
  }
  for (const PipelineConfig& pipeline : report->loaded.config.pipelines) {
    if (auto looked = asks_database ? look_at_tables(pipeline) : Result<>(); !looked) {
      return report_error(looked.error());
    }
  }
  std::printf("configuration is right: %zu pipeline(s)", report->loaded.config.pipelines.size());
  if (missing > 0) {
    std::printf(", but %zu secret(s) are not there", missing);
  }
  std::printf("\n");
  return kExitOk;
}

}  // namespace outrider
