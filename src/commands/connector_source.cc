#include "commands/connector_source.h"

#include <cstddef>
#include <cstdio>
#include <map>

#include "commands/check_config.h"
#include "outrider/base/exit_code.h"
#include "outrider/config/secrets.h"
#include "outrider/route/outbox_layout.h"
#include "postgres/client/sql_session.h"
#include "postgres/client/sql_text.h"

namespace outrider {
namespace {

constexpr char kName[] = "outrider_import";

/// Every table with the columns, and for a partition each table above it in a row of its own.
std::string search_statement(const std::vector<std::string>& wanted) {
  const std::string columns = join(wanted, ", ", quote_literal);
  return "SELECT n.nspname, c.relname, an.nspname, a.relname FROM pg_class c "
         "JOIN pg_namespace n ON n.oid = c.relnamespace "
         "LEFT JOIN LATERAL pg_partition_ancestors(c.oid) p(relid) ON p.relid <> c.oid "
         "LEFT JOIN pg_class a ON a.oid = p.relid "
         "LEFT JOIN pg_namespace an ON an.oid = a.relnamespace "
         "WHERE c.relkind IN ('r', 'p') AND n.nspname NOT IN ('pg_catalog', 'information_schema') "
         "AND (SELECT count(DISTINCT attname) FROM pg_attribute WHERE attrelid = c.oid AND NOT "
         "attisdropped AND attname IN (" +
         columns + ")) = (SELECT count(DISTINCT x) FROM unnest(ARRAY[" + columns +
         "]) x) ORDER BY 1, 2";
}

Result<std::vector<FoundTable>> find_tables(const TableSearch& search) {
  OUTRIDER_TRY(const std::string conninfo, resolve_conninfo(search.dsn));
  OUTRIDER_TRY(const auto session, SqlSession::open(conninfo, {.application_name = kName}));
  OUTRIDER_TRY(const QueryResult rows, session->query(search_statement(search.columns)));
  std::vector<FoundTable> tables;
  for (const auto& row : rows.rows) {
    const QualifiedName name{row[0].value_or(""), row[1].value_or("")};
    if (tables.empty() || tables.back().name != name) tables.push_back({name, {}});
    if (row[2]) tables.back().ancestors.push_back({*row[2], row[3].value_or("")});
  }
  return tables;
}

}  // namespace

ConnectorSource::ConnectorSource(const ConnectorFlags& flags) : path_(flags.path) {
  import_.needs_kafka = flags.needs_kafka;
  import_.bootstrap_servers = flags.bootstrap_servers;
  import_.tables = flags.tables;
  import_.resolve = resolve_secret;
  import_.find_tables = [this](const TableSearch& search) -> Result<std::vector<FoundTable>> {
    if (found_tables_.empty()) {
      OUTRIDER_TRY(found_tables_, find_tables(search));
    }
    return found_tables_;
  };
}

void ConnectorSource::add_to(LoadRequest& request) {
  request.path = path_;
  request.translate = [this](const std::string& text) { return translate(text); };
}

Result<std::string> ConnectorSource::translate(const std::string& text) {
  OUTRIDER_TRY(last_, import_connector(text, import_));
  OUTRIDER_TRY(last_.check());
  return last_.yaml;
}

void ConnectorSource::print_keys() const {
  for (const ImportedKey& key : last_.keys) {
    std::printf("%-9s %s%s%s\n", to_string(key.bin), key.key.c_str(), key.note.empty() ? "" : ": ",
                key.note.c_str());
  }
  for (const std::string& notice : last_.notices) {
    std::printf("note      %s\n", notice.c_str());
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
    log.write(LogLevel::warn, "look at these keys of the connector",
              {{"keys", missed}, {"hint", "outrider check-config --debezium tells of every key"}});
  }
  for (const std::string& notice : last_.notices) {
    log.write(LogLevel::warn, notice, {});
  }
}

int import_command(const ConnectorFlags& flags) {
  ConnectorSource source(flags);
  LoadRequest request;
  source.add_to(request);
  const Result<LoadedConfig> loaded = load_config(request);
  std::fputs(source.shown_yaml().c_str(), stdout);
  return loaded ? kExitOk : report_error(loaded.error());
}

}  // namespace outrider
