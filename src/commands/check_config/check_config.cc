#include "commands/check_config/check_config.h"

#include <cstdio>
#include <optional>
#include <string>
#include <utility>

#include "base/exit_code.h"
#include "commands/shared/start/start_check.h"
#include "commands/shared/terminal/report_error.h"
#include "config/secrets.h"
#include "core/route/outbox_layout.h"
#include "core/route/table_rule.h"
#include "postgres/table/long_names.h"
#include "service/admin/http_routes.h"
#include "service/pipeline/pipeline_check.h"
#include "service/pipeline/polled_overlap.h"
#include "service/pipeline/table_list_check.h"
#include "service/spans/export_settings.h"

namespace outrider {
namespace {

std::string named(const PipelineConfig& pipeline, const std::string& message) {
  return "pipeline \"" + pipeline.name + "\": " + message;
}

void warn_missing(const Error& error) {
  std::fprintf(stderr, "outrider: warning: %s, run would stop here\n  hint: %s\n",
               error.message.c_str(), error.hint.c_str());
}

void warn_of_impossible_entries(const PipelineConfig& pipeline) {
  for (const Error& cause : check_table_list(pipeline).value_or(std::vector<Error>())) {
    std::fprintf(stderr, "outrider: warning: %s\n  hint: %s\n",
                 named(pipeline, cause.message).c_str(), cause.hint.c_str());
  }
}

/// Such a name may fit in a database of another encoding, so only the server can refuse it.
void warn_of_long_names(const PipelineConfig& pipeline) {
  const TableRule rule = TableRule::create(pipeline.outbox).value_or(TableRule());
  for (const QualifiedName& table : rule.names()) {
    const std::string hint = cut_name_hint(table);
    if (hint.empty()) continue;
    const std::string message =
        "if the database is in UTF-8, it cannot have a table " + quote_table_name(table);
    warn_missing({ErrorKind::configuration, named(pipeline, message), hint, {}});
  }
}

/// Counts an endpoint whose secret is missing in `missing`.
Result<> check_spans(const SpansConfig& config, std::size_t& missing) {
  if (const Result<std::string> url = resolve_secret(config.endpoint); config.enabled && !url) {
    ++missing;
    warn_missing(url.error());
    return {};
  }
  OUTRIDER_TRY(const ExportChoice choice, choose_export(config, process_variable));
  for (const std::string& warning : choice.warnings) {
    std::fprintf(stderr, "outrider: warning: %s\n", warning.c_str());
  }
  return {};
}

/// Where nobody answers, or `run` would only wait, nothing is wrong.
Result<> look_at_database(const PipelineConfig& config) {
  if (!resolve_conninfo(config.source.dsn)) {
    return {};  // Told as a missing secret.
  }
  const Result<std::vector<std::string>> checked = check_start(config);
  if (checked) {
    for (const std::string& warning : *checked) {
      std::fprintf(stderr, "outrider: warning: %s\n", warning.c_str());
    }
    return {};
  }
  if (checked.error().kind != ErrorKind::transient) {
    return fail(checked.error());
  }
  std::fprintf(stderr, "outrider: warning: %s; run would wait here\n",
               checked.error().message.c_str());
  return {};
}

}  // namespace

int check_config_command(const LoadRequest& request, bool print, bool asks_database) {
  auto report = report_config(request);
  if (!report) {
    return report_error(report.error());
  }
  std::vector<std::string> lines = std::move(report->problems);
  std::size_t count = report->problem_count;
  std::size_t missing = 0;
  std::optional<Error> only;
  const auto add_problem = [&](const Error& error) {
    ++count;
    only = error;
    lines.push_back(error.message + (error.hint.empty() ? "" : "\n    hint: " + error.hint));
  };
  for (const PipelineConfig& pipeline : report->loaded.config.pipelines) {
    const PipelineCheck check = check_pipeline(pipeline);
    for (const Error& error : check.problems) {
      add_problem({error.kind, named(pipeline, error.message), error.hint, error.code});
    }
    // A connector's file has had these warnings in its own words.
    if (!request.translate) warn_of_impossible_entries(pipeline);
    missing += check.missing_secrets.size();
    if (!asks_database) warn_of_long_names(pipeline);
    for (const Error& error : check.missing_secrets) {
      warn_missing(Error{error.kind, named(pipeline, error.message), error.hint, {}});
    }
  }
  if (const Result<> apart = check_polled_tables_apart(report->loaded.config); !apart) {
    add_problem(apart.error());
  }
  const HttpConfig& http = report->loaded.config.http;
  if (const Result<std::string> token = http_admin_token(http); !token) {
    const bool missing_only = !resolve_secret(http.token) || !resolve_secret(http.admin_token);
    if (missing_only) {
      ++missing;
      warn_missing(token.error());
    } else {
      add_problem(token.error());
    }
  }
  if (const Result<> spans = check_spans(report->loaded.config.spans, missing); !spans) {
    add_problem(spans.error());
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
  const auto claims = claim_polled_tables(report->loaded.config);
  for (const PipelineConfig& pipeline : report->loaded.config.pipelines) {
    if (auto looked = asks_database ? look_at_database(pipeline) : Result<>(); !looked) {
      return report_error(looked.error());
    }
  }
  std::printf("configuration is right: %zu pipeline(s)", report->loaded.config.pipelines.size());
  if (missing > 0) {
    std::printf(", but %zu secret(s) are missing", missing);
  }
  std::printf("\n");
  return kExitOk;
}

}  // namespace outrider
