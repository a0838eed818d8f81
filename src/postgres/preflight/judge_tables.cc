// Rules for the outbox tables, and for what each plugin can carry of them.
#include <algorithm>

#include "postgres/client/advice.h"
#include "postgres/client/sql_text.h"
#include "postgres/preflight/preflight_judge.h"
#include "postgres/table/long_names.h"

namespace outrider {

namespace {

Error missing_table(const Case& known, const QualifiedName& name) {
  const std::string near = join(known.facts.near_names, ", ", quote_table_name);
  const std::string create = "create it with outrider init or sql/outbox_table.sql";
  const std::string hint = near.empty()
                               ? "correct outbox.tables if the table was renamed, or " + create
                               : "set outbox.tables to one that exists (" + near +
                                     "; names with capitals need double quotes), or " + create;
  return {ErrorKind::configuration,
          "outbox table " + quote_table_name(name) + " does not exist in database \"" +
              known.facts.database + "\"",
          cut_name_hint(name, hint),
          {}};
}

const char* kind_word(char kind) {
  switch (kind) {
    case 'v':
      return "a view";
    case 'm':
      return "a materialised view";
    case 'f':
      return "a foreign table";
    default:
      return "not a table";
  }
}

Error unlogged(const QualifiedName& name, char persistence) {
  const std::string table = quote_table_name(name);
  if (persistence == 't') {
    return {ErrorKind::configuration,
            "outbox table " + table + " is temporary, its rows are never written to the WAL",
            "use a permanent table",
            {}};
  }
  const Advice advice = Advice::run("ALTER TABLE " + table + " SET LOGGED") +
                        " (rows that are in it already are not relayed)";
  return advice.error(
      ErrorKind::configuration,
      "outbox table " + table + " is unlogged, its rows are never written to the WAL");
}

Result<> check_storage(const OutboxFacts& table) {
  const std::string name = quote_table_name(table.name);
  if (table.kind != 'r' && table.kind != 'p') {
    return fail(ErrorKind::configuration, name + " is " + kind_word(table.kind),
                "set outbox.tables to the table that the application inserts into");
  }
  if (table.is_partition) {
    return fail(ErrorKind::configuration, "outbox table " + name + " is a partition",
                "set outbox.tables to the partitioned table it belongs to; with a connector's "
                "file, name that with --table SCHEMA.TABLE");
  }
  if (table.kind == 'r' && table.persistence != 'p') {
    return fail(unlogged(table.name, table.persistence));
  }
  for (const PartitionFacts& partition : table.partitions) {
    if (partition.kind == 'f') {
      return fail(
          ErrorKind::configuration,
          "partition " + quote_table_name(partition.name) + " of outbox table " + name +
              " is a foreign table, its rows are not in this server's WAL",
          Advice::run(
              table.kind == 'p'
                  ? "ALTER TABLE " + name + " DETACH PARTITION " + quote_table_name(partition.name)
                  : "ALTER TABLE " + quote_table_name(partition.name) + " NO INHERIT " + name));
    }
    if (partition.kind == 'r' && partition.persistence != 'p') {
      return fail(unlogged(partition.name, partition.persistence));
    }
  }
  return {};
}

std::vector<Column> used_columns(const OutboxFacts& table, const OutboxLayout& layout) {
  std::vector<Column> columns;
  for (const std::size_t index : layout.used()) {
    columns.push_back(table.columns.at(index));
  }
  return columns;
}

std::vector<std::string> event_columns(const OutboxFacts& table, const OutboxLayout& layout) {
  std::vector<std::string> names;
  for (const std::optional<std::size_t>& index :
       {std::optional(layout.id), layout.aggregate_id, std::optional(layout.payload),
        layout.event_type}) {
    if (index) {
      names.push_back(table.columns.at(layout.column_of(*index)).name);
    }
  }
  return names;
}

Error with_table(Error error, const QualifiedName& name) {
  error.message = "outbox table " + quote_table_name(name) + ": " + error.message;
  return error;
}

}  // namespace

Result<OutboxTable> check_table(const Case& known, const QualifiedName& name) {
  const OutboxFacts* table = known.facts.find_table(name);
  if (table == nullptr) {
    return fail(missing_table(known, name));
  }
  // Rows bypass the WAL meanwhile, and the mended catalog may not show it. A table that was missing
  // does leave a trace, so that error is retried.
  if (Result<> stored = check_storage(*table); !stored) {
    return fail(never_retried(std::move(stored).error()));
  }
  OutboxTable outbox{table, {}, {}};
  if (known.route.router == RouterKind::debezium) {
    auto columns = find_router_columns(table->columns, known.outbox);
    if (!columns) {
      return fail(with_table(std::move(columns).error(), name));
    }
    outbox.used_columns = std::move(*columns);
    for (const Column& column : outbox.used_columns) {
      outbox.event_columns.push_back(column.name);
    }
  } else {
    const Result<OutboxLayout> layout =
        find_outbox_layout(table->columns, known.outbox, known.route);
    if (!layout) {
      return fail(with_table(layout.error(), name));
    }
    outbox.used_columns = used_columns(*table, *layout);
    outbox.event_columns = event_columns(*table, *layout);
  }
  for (const Column& column : outbox.used_columns) {
    const auto generated = table->generated.find(column.name);
    if (generated != table->generated.end() && generated->second == 'v') {
      return fail(ErrorKind::configuration,
                  "column \"" + column.name + "\" of outbox table " + quote_table_name(name) +
                      " is a virtual generated column, which is not in the WAL",
                  "make it an ordinary column that the application or a trigger fills");
    }
  }
  return outbox;
}

namespace {

bool is_inexact_in_wal2json(std::uint32_t type_oid) {
  return type_oid == kFloat4Oid || type_oid == kFloat8Oid || type_oid == kNumericOid;
}

/// What to set so that the other plugin is used, given what there is.
std::string change_plugin(const Case& known, const char* plugin) {
  if (!known.facts.slot) {
    return std::string("set source.plugin: ") + plugin;
  }
  return std::string("set source.plugin: ") + plugin + " and " + kChangePluginHint;
}

Error plugin_obstacle(std::string message, std::string hint) {
  return {ErrorKind::configuration, std::move(message), std::move(hint), {}};
}

std::optional<Error> wal2json_obstacle(const Case& known, const std::vector<OutboxTable>& tables) {
  if (known.route.router == RouterKind::debezium) {
    return plugin_obstacle("route.router: debezium needs output plugin pgoutput, as Debezium does",
                           change_plugin(known, "pgoutput"));
  }
  if (known.facts.encoding != "UTF8") {
    return plugin_obstacle("database \"" + known.facts.database + "\" has encoding " +
                               known.facts.encoding + ", which wal2json sends unconverted",
                           change_plugin(known, "pgoutput"));
  }
  for (const OutboxTable& table : tables) {
    for (const Column& column : table.used_columns) {
      if (is_inexact_in_wal2json(column.type_oid)) {
        return plugin_obstacle(
            "column \"" + column.name + "\" of outbox table " +
                quote_table_name(table.facts->name) +
                " is a float or numeric column, whose NaN and Infinity wal2json sends as "
                "null",
            change_plugin(known, "pgoutput") + ", or store the value as text");
      }
    }
  }
  return std::nullopt;
}

// From 18 on a publication may carry stored generated columns; check_publication looks at that.
std::optional<Error> pgoutput_obstacle(const Case& known, const std::vector<OutboxTable>& tables) {
  if (known.facts.version_num >= 180000) {
    return std::nullopt;
  }
  for (const OutboxTable& table : tables) {
    for (const Column& column : table.used_columns) {
      if (table.facts->generated.count(column.name) > 0) {
        return plugin_obstacle(
            "column \"" + column.name + "\" of outbox table " +
                quote_table_name(table.facts->name) +
                " is a generated column, which pgoutput leaves out before PostgreSQL 18",
            (known.route.router == RouterKind::debezium
                 ? std::string()
                 : change_plugin(known, "wal2json") + ", or ") +
                "make it an ordinary column that the application or a trigger fills");
      }
    }
  }
  return std::nullopt;
}

}  // namespace

Result<std::vector<OutboxTable>> check_tables(const Case& known) {
  OUTRIDER_TRY(TableRule::create(known.outbox));
  std::vector<OutboxTable> tables;
  for (const QualifiedName& name : known.facts.wanted) {
    Result<OutboxTable> table = check_table(known, name);
    if (table) {
      tables.push_back(std::move(*table));
    } else if (known.facts.rule.lists(name)) {
      return fail(std::move(table).error());
    }
  }
  if (known.facts.rule.empty() && !wanted_messages(known.outbox, known.route).any) {
    return fail(ErrorKind::configuration, "no outbox table is configured",
                "set outbox.tables to at least one table, or outbox.messages.prefixes");
  }
  return tables;
}

std::vector<OutboxTable> listed_tables(const Case& known, std::vector<OutboxTable> tables) {
  std::erase_if(tables, [&known](const OutboxTable& table) {
    return !known.facts.rule.lists(table.facts->name);
  });
  return tables;
}

std::optional<Error> plugin_obstacle(const Case& known, const std::vector<OutboxTable>& tables,
                                     Plugin plugin) {
  return plugin == Plugin::wal2json ? wal2json_obstacle(known, tables)
                                    : pgoutput_obstacle(known, tables);
}

}  // namespace outrider
