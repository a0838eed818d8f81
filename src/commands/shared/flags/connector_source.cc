#include "commands/shared/flags/connector_source.h"

#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <cstddef>
#include <cstdio>
#include <map>

#include "base/json.h"
#include "base/text.h"
#include "commands/shared/database/admin_session.h"
#include "commands/shared/start/start_check.h"
#include "config/options.h"
#include "config/secrets.h"
#include "config/yaml_json.h"
#include "core/route/outbox_layout.h"
#include "formats/debezium/column_values.h"
#include "postgres/client/sql_text.h"
#include "postgres/preflight/publish_matches.h"

namespace outrider {
namespace {

constexpr char kName[] = "outrider_import";

/// Every table with the names of its columns; for a partition a row for each table above it.
std::string search_statement(const TableSearch& search) {
  return "SELECT n.nspname, c.relname, an.nspname, a.relname, "
         "(SELECT json_agg(attname) FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0 AND "
         "NOT attisdropped), c.relkind = 'r' AND NOT c.relispartition AND EXISTS (SELECT FROM "
         "pg_publication p WHERE p.pubname = " +
         quote_literal(search.publication) + " AND (c.relpersistence <> 'p' OR " +
         lacks_table_sql(search.publication) + ")" +
         ") AND NOT EXISTS (SELECT FROM pg_replication_slots WHERE plugin <> 'pgoutput' AND "
         "slot_name = " +
         quote_literal(search.slot) +
         ") FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace "
         "LEFT JOIN LATERAL pg_partition_ancestors(c.oid) p(relid) ON p.relid <> c.oid "
         "LEFT JOIN pg_class a ON a.oid = p.relid "
         "LEFT JOIN pg_namespace an ON an.oid = a.relnamespace "
         "WHERE c.relkind IN ('r', 'p') AND c.relpersistence <> 't' "
         "AND n.nspname NOT IN ('pg_catalog', 'information_schema') ORDER BY 1, 2";
}

std::ptrdiff_t missing_columns(const std::string& names_json, const TableSearch& search) {
  std::vector<Column> columns;
  for (const JsonDom& name : JsonDom::parse(names_json).value_or(JsonDom{}).elements()) {
    columns.push_back({name.text()});
  }
  return std::ranges::count_if(search.columns, [&](const std::string& field) {
    return !find_field_column(columns, field, search.names);
  });
}

/// A session takes SIGTERM as its own; where its error is passed over, the signal must not be.
void pass_on_interruption(const Error& error) {
  if (error.cause == ErrorCause::interrupted) static_cast<void>(std::raise(SIGTERM));
}

std::vector<std::string> warnings_of(const ConnectorImport& import) {
  std::vector<std::string> warnings = import.notices;
  for (const ImportedKey& key : import.keys) {
    if (key.matters && key.bin != KeyBin::rejected) warnings.push_back(key.key + ": " + key.note);
  }
  return warnings;
}

Result<std::vector<FoundTable>> find_tables(const TableSearch& search) {
  OUTRIDER_TRY(const auto session, open_dsn(search.dsn, {.application_name = kName}));
  OUTRIDER_TRY(const QueryResult rows,
               session->query(search_statement(search)));
  std::vector<FoundTable> tables;
  for (const auto& row : rows.rows) {
    const QualifiedName name{row[0].value_or(""), row[1].value_or("")};
    const std::ptrdiff_t missing = missing_columns(row[4].value_or("[]"), search);
    if (name.schema == "outrider" && missing > 0) continue;
    if (tables.empty() || tables.back().name != name) {
      tables.push_back({name, {}, missing == 0, row[5] == "t", missing == 1});
    }
    if (row[2]) tables.back().ancestors.push_back({*row[2], row[3].value_or("")});
  }
  return tables;
}

Result<bool> find_connector_slot(const SecretText& dsn, const std::string& slot) {
  OUTRIDER_TRY(const auto session, open_dsn(dsn, {.application_name = kName}));
  OUTRIDER_TRY(const QueryResult rows,
               session->query("SELECT 1 FROM pg_replication_slots WHERE database = "
                              "current_database() AND slot_name = " +
                              quote_literal(slot)));
  return !rows.rows.empty();
}

/// The table does not show a row's origin, so beside a clean-up or polling all rows are sent.
/// Only the overrides of `request` can turn those on.
void keep_replicated_rows_if_needed(ConnectorImport& made, LoadRequest request) {
  constexpr char kSkipping[] = "skip_replicated: true";
  if (made.yaml.find(kSkipping) == std::string::npos) return;
  // The connector's file may be a pipe, which can be read only once.
  request.path = "/dev/null";
  request.may_wait = true;
  request.translate = [&made](const std::string&) { return Result<std::string>(made.yaml); };
  const Result<ConfigReport> report = report_config(request);
  if (!report || report->loaded.config.pipelines.empty()) return;
  const PipelineConfig& pipeline = report->loaded.config.pipelines.front();
  if (pipeline.cleanup.retention_ms == 0 && pipeline.source.mode == SourceMode::wal) return;
  made.yaml = replace_all(made.yaml, kSkipping, "skip_replicated: false");
  made.notices.emplace_back(
      "slot.stream.params=origin=none is not honoured with a clean-up or polling, so replicated "
      "rows are sent too; turn those off to leave such rows out");
}

}  // namespace

ConnectorSource::ConnectorSource(const ConnectorFlags& flags) : path_(flags.path) {
  import_.needs_kafka = flags.needs_kafka;
  import_.bootstrap_servers = flags.bootstrap_servers;
  import_.tables = flags.tables;
  import_.makes_tables = flags.makes_tables;
  for (auto& variable : environment_of(environ)) import_.environment.insert(std::move(variable));
  import_.resolve = resolve_secret;
  import_.yaml_as_json = yaml_as_json;
  import_.range_of = [](std::string_view path) {
    const Option* option = find_option("pipelines[]." + std::string(path));
    const OptionRule rule = option == nullptr ? OptionRule{} : option->rule;
    return std::pair(rule.min, rule.max);
  };
  import_.find_tables = [this](const TableSearch& search) {
    if (!found_tables_) {
      found_tables_ = find_tables(search);
      if (!*found_tables_) pass_on_interruption(found_tables_->error());
    }
    return *found_tables_;
  };
  import_.has_slot = [this](const SecretText& dsn, const std::string& slot) {
    if (!has_slot_) {
      const Result<bool> found = find_connector_slot(dsn, slot);
      if (!found) pass_on_interruption(found.error());
      has_slot_ = found.value_or(false);
    }
    return *has_slot_;
  };
}

void ConnectorSource::do_without_dead_letter_table(LoadRequest& request) {
  LoadRequest probe = request;
  probe.may_wait = false;  // A pipe can be read only once.
  const Result<LoadedConfig> loaded = load_config(probe);
  if (!loaded ||
      loaded->origin_of("pipelines[0].dead_letters.on_poison").kind != OriginKind::file) {
    return;
  }
  const PipelineConfig& pipeline = loaded->config.pipelines.front();
  if (pipeline.dead_letters.on_poison == OnPoison::stop) return;
  const Result<> checked = check_dead_letter_table(pipeline);
  if (checked) return;
  const Error& error = checked.error();
  pass_on_interruption(error);
  if (error.code != "42P01" && error.code != "3F000") return;
  request.sets.emplace_back("pipelines.0.dead_letters.on_poison=stop");
  own_notices_.push_back("errors.tolerance is all, but " + error.message +
                         ", so a row that cannot be sent stops the relay; " + error.hint);
}

void ConnectorSource::add_to(LoadRequest& request) {
  request.path = path_;
  request.translate = [this, request](const std::string& text) { return translate(text, request); };
}

void ConnectorSource::copy_to(LoadRequest& request) const {
  ImportRequest copy = import_;
  copy.find_tables = [found = found_tables_](const TableSearch& search) {
    return found ? *found : find_tables(search);
  };
  copy.has_slot = [found = has_slot_](const SecretText& dsn, const std::string& slot) {
    return found ? *found : find_connector_slot(dsn, slot).value_or(false);
  };
  request.translate = [copy, request](const std::string& text) -> Result<std::string> {
    OUTRIDER_TRY(ConnectorImport made, import_connector(text, copy));
    keep_replicated_rows_if_needed(made, request);
    OUTRIDER_TRY(made.check());
    return std::move(made.yaml);
  };
}

std::vector<std::string> ConnectorSource::warnings() const {
  std::vector<std::string> warnings = warnings_of(last_);
  for (const std::string& notice : own_notices_) {
    if (std::ranges::count(warnings, notice) == 0) warnings.push_back(notice);
  }
  return warnings;
}

Result<std::string> ConnectorSource::translate(const std::string& text,
                                               const LoadRequest& request) {
  OUTRIDER_TRY(last_, import_connector(text, import_));
  keep_replicated_rows_if_needed(last_, request);
  last_.notices.insert(last_.notices.end(), own_notices_.begin(), own_notices_.end());
  OUTRIDER_TRY(last_.check());
  return last_.yaml;
}

void ConnectorSource::print_keys() const {
  for (const ImportedKey& key : last_.keys) {
    std::printf("%-9s %s%s%s\n", to_string(key.bin), key.key.c_str(), key.note.empty() ? "" : ": ",
                key.note.c_str());
  }
  for (const std::string& warning : warnings_of(last_)) {
    std::printf("warning   %s\n", warning.c_str());
  }
}

void ConnectorSource::log_keys(Log& log) const {
  std::map<KeyBin, std::size_t> counts;
  std::string missed;
  for (const ImportedKey& key : last_.keys) {
    ++counts[key.bin];
    if (key.matters) {
      missed += (missed.empty() ? "" : "; ") + key.key + ": " + key.note;
    }
    log.write(LogLevel::debug, std::string("connector key ") + to_string(key.bin),
              {{"key", key.key}, {"note", key.note}});
  }
  const auto count = [&counts](KeyBin bin) { return std::to_string(counts[bin]); };
  log.write(LogLevel::info, "connector's keys taken over",
            {{"honoured", count(KeyBin::honoured)},
             {"mapped", count(KeyBin::mapped)},
             {"ignored", count(KeyBin::ignored)}});
  if (!missed.empty()) {
    log.write(LogLevel::warn, "these keys of the connector have a different effect here",
              {{"keys", missed}, {"hint", "outrider check-config --debezium explains every key"}});
  }
  for (const std::string& notice : last_.notices) {
    log.write(LogLevel::warn, notice, {});
  }
}

}  // namespace outrider
