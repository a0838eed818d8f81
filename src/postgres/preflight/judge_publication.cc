// Rules for the publication (pgoutput only): it must carry every insert, whole and under the
// outbox table's own name.
#include <algorithm>

#include "postgres/client/advice.h"
#include "postgres/client/sql_text.h"
#include "postgres/preflight/preflight_judge.h"
#include "postgres/preflight/publish_matches.h"

namespace outrider {

namespace {

std::string publication_name(const Case& known) {
  return "publication \"" + known.source.publication + "\"";
}

std::string alter(const Case& known) {
  return "ALTER PUBLICATION " + quote_identifier(known.source.publication);
}

/// One statement, so that the publication never exists without its tables.
std::string creation(const Case& known, const std::vector<OutboxTable>& tables) {
  const TableRule& rule = known.facts.rule;
  const std::string& name = known.source.publication;
  std::string sql = create_publication_sql(name, rule.names(), publishes_generated(known, tables));
  if (!rule.has_patterns()) return sql;
  const std::string body = "BEGIN " + sql + ";\n" + publish_matches_plpgsql(rule, name) + "END";
  return "DO " + quote_literal(body);
}

/// For a slot that is older than the publication will be.
std::string past_rows_warning(const Case& known) {
  if (!known.facts.slot) {
    return {};
  }
  return "; mind that rows written while it was missing cannot be read through the slot \"" +
         known.source.slot +
         "\", not even afterwards: see docs/manual/troubleshooting.md, \"Dropped publication\"";
}

/// What the slot has not passed yet and was written as the publication is now.
std::string passed_rows_warning(const Case& known) {
  if (!known.facts.slot) {
    return {};
  }
  return "; rows written meanwhile never arrive: those from " +
         known.facts.slot->confirmed_flush_lsn.to_string() +
         " on may be missing (docs/manual/troubleshooting.md, \"Missing rows\")";
}

/// The publication hides rows, some of which may have been written already if there is a slot.
tl::unexpected<Error> hides_rows(const Case& known, std::string message, const Advice& advice) {
  Error error =
      (advice + passed_rows_warning(known)).error(ErrorKind::configuration, std::move(message));
  error.events_may_be_missing = known.facts.slot.has_value();
  return fail(std::move(error));
}

Result<> plan_creation(const Case& known, const std::vector<OutboxTable>& tables, StartPlan& plan) {
  const bool has_patterns = known.facts.rule.has_patterns();
  const Advice sql = has_patterns ? Advice::words("outrider init --apply with this configuration")
                                  : Advice::sql(creation(known, tables));
  const std::string missing = publication_name(known) + " does not exist";
  const std::string warning = past_rows_warning(known);
  if (!known.source.create_publication) {
    return fail(ErrorKind::configuration, missing + " (pgoutput needs it)",
                std::string("set source.create_publication: true, ") +
                    (has_patterns ? "or run "
                                  : "run outrider init, or run as the table's owner: ") +
                    sql + warning);
  }
  if (known.facts.in_recovery) {
    return fail(ErrorKind::configuration, missing + " and cannot be created on a standby",
                "run on the primary: " + sql + warning);
  }
  if (!known.facts.may_create_in_database) {
    return fail(ErrorKind::configuration,
                missing + ", and role \"" + known.facts.role +
                    "\" may not create it in database \"" + known.facts.database + "\"",
                "run as a role that may (owner of the table, with CREATE on the database): " + sql +
                    warning);
  }
  for (const OutboxFacts& table : known.facts.tables) {
    if (table.persistence == 'p' && !table.may_alter) {
      return fail(ErrorKind::configuration,
                  missing + ", and role \"" + known.facts.role + "\" does not own " +
                      quote_table_name(table.name),
                  "run as the owner \"" + table.owner + "\": " + sql + warning);
    }
  }
  if (known.facts.slot) {
    plan.warnings.push_back(
        publication_name(known) + " is made after the slot \"" + known.source.slot +
        "\": the server cannot decode with it what was written before, and then says that the "
        "publication does not exist");
  }
  plan.statements.push_back(creation(known, tables));
  return {};
}

Result<> check_publishes(const Case& known, const std::vector<OutboxTable>& tables) {
  const PublicationFacts& publication = *known.facts.publication;
  if (!publication.publishes_insert) {
    std::vector<std::string> kinds = {"insert"};
    for (const auto& [published, kind] : {std::pair(publication.publishes_update, "update"),
                                          std::pair(publication.publishes_delete, "delete"),
                                          std::pair(publication.publishes_truncate, "truncate")}) {
      if (published) {
        kinds.emplace_back(kind);
      }
    }
    return hides_rows(known, publication_name(known) + " does not publish inserts",
                      Advice::run(alter(known) + " SET (publish = '" + join(kinds, ", ") + "')"));
  }
  for (const OutboxTable& table : tables) {
    if (table.facts->kind == 'p' && !publication.via_root) {
      return fail(ErrorKind::configuration,
                  publication_name(known) + " publishes the partitions of " +
                      quote_table_name(table.facts->name) + " under their own names",
                  Advice::run(alter(known) + " SET (publish_via_partition_root = true)"));
    }
  }
  return {};
}

Result<> check_membership(const Case& known, const std::vector<OutboxTable>& tables) {
  std::vector<std::string> missing;
  std::vector<std::string> to_add;
  for (const OutboxTable& table : tables) {
    const std::vector<PartitionFacts> members = published_members(*table.facts);
    for (const PartitionFacts& member : members) {
      if (!known.facts.published.contains(member.oid)) {
        missing.push_back(quote_table_name(member.name));
        to_add.push_back((members.size() > 1 ? "ONLY " : "") + missing.back());
      }
    }
  }
  if (missing.empty()) {
    return {};
  }
  return hides_rows(known,
                    publication_name(known) + " lacks " + join(missing, " and ") +
                        ", whose rows would be skipped",
                    Advice::run(alter(known) + " ADD TABLE " + join(to_add, ", ")));
}

Advice add_again(const Case& known, const std::string& table) {
  return "run in one transaction, so that no row falls between: " +
         Advice::sql("BEGIN; " + alter(known) + " DROP TABLE " + table + "; " + alter(known) +
                     " ADD TABLE " + table + "; COMMIT");
}

Result<> check_columns(const Case& known, const OutboxTable& table, const std::string& name,
                       const PublishedTable& published, StartPlan& plan) {
  const auto is_published = [&](const std::string& column) {
    return std::ranges::count(published.columns, column) > 0;
  };
  for (const Column& column : table.used_columns) {
    plan.used_columns.insert(column.name);
    if (is_published(column.name)) {
      continue;
    }
    const std::string what = "column \"" + column.name + "\" of " + name;
    if (table.facts->generated.count(column.name) > 0) {
      return fail(ErrorKind::configuration,
                  publication_name(known) + " leaves out the generated " + what,
                  Advice::run(alter(known) + " SET (publish_generated_columns = stored)"));
    }
    return fail(ErrorKind::configuration,
                publication_name(known) + " has a column list without " + what,
                add_again(known, name));
  }
  for (const Column& column : table.facts->columns) {
    if (!is_published(column.name) && table.facts->generated.count(column.name) == 0) {
      plan.warnings.push_back(publication_name(known) + " has a column list for " + name +
                              ": it has to be extended before another column can be used");
      break;
    }
  }
  return {};
}

Result<> check_row_filter(const Case& known, const std::string& name, bool is_outbox,
                          StartPlan& plan) {
  const std::string what = publication_name(known) + " has a row filter for " + name;
  if (is_outbox && known.source.allow_row_filter) {
    plan.warnings.push_back(what + ": the rows it hides are not relayed (source.allow_row_filter)");
    return {};
  }
  return hides_rows(known, what + ", the rows it hides would be skipped",
                    (is_outbox ? "if that is meant, set source.allow_row_filter: true (--set "
                                 "source.allow_row_filter=true); else "
                               : "") +
                        add_again(known, name));
}

Result<> check_carries_every_row(const Case& known, const std::vector<OutboxTable>& tables,
                                 StartPlan& plan) {
  OUTRIDER_TRY(check_publishes(known, tables));
  OUTRIDER_TRY(check_membership(known, tables));
  for (const OutboxTable& table : tables) {
    for (const PartitionFacts& member : published_members(*table.facts)) {
      const PublishedTable& published = known.facts.published.at(member.oid);
      const std::string name = quote_table_name(member.name);
      if (published.has_row_filter) {
        OUTRIDER_TRY(check_row_filter(known, name, member.name == table.facts->name, plan));
      }
      if (published.columns_known) {
        OUTRIDER_TRY(check_columns(known, table, name, published, plan));
      }
    }
  }
  return {};
}

}  // namespace

bool publishes_generated(const Case& known, const std::vector<OutboxTable>& tables) {
  const auto uses_generated = [](const OutboxTable& table) {
    return std::any_of(
        table.used_columns.begin(), table.used_columns.end(),
        [&](const Column& column) { return table.facts->generated.count(column.name) > 0; });
  };
  return known.facts.version_num >= 180000 && std::ranges::any_of(tables, uses_generated);
}

std::vector<PartitionFacts> published_members(const OutboxFacts& table) {
  std::vector<PartitionFacts> members = {{table.name, table.kind, table.persistence, table.oid}};
  if (table.kind != 'p') {
    members.insert(members.end(), table.partitions.begin(), table.partitions.end());
  }
  return members;
}

Result<> check_match_published(const Case& known, const OutboxTable& table) {
  StartPlan unused;
  return check_carries_every_row(known, {table}, unused);
}

std::string create_publication_sql(const std::string& publication,
                                   const std::vector<QualifiedName>& tables,
                                   bool generated_columns) {
  return "CREATE PUBLICATION " + quote_identifier(publication) +
         (tables.empty() ? "" : " FOR TABLE " + join(tables, ", ", quote_table_name)) +
         " WITH (publish = 'insert', publish_via_partition_root = true" +
         (generated_columns ? ", publish_generated_columns = stored" : "") + ")";
}

Result<> check_publication(const Case& known, const std::vector<OutboxTable>& tables,
                           StartPlan& plan) {
  if (!known.facts.publication) {
    return plan_creation(known, tables, plan);
  }
  if (known.facts.rule.empty()) {
    return {};  // The server wants one to be named, and reads it for rows only.
  }
  // The server skips rows while this lasts, and the mended catalog may not show it. Rows written
  // without any publication end the stream by themselves.
  if (Result<> whole = check_carries_every_row(known, listed_tables(known, tables), plan); !whole) {
    // A connector drops and confirms rows that come under a name which its lists do not match.
    whole.error().hint.insert(0,
                              "if a Debezium connector reads this publication, stop it first and "
                              "leave it stopped, or it may drop events; then ");
    return fail(never_retried(std::move(whole).error()));
  }
  const PublicationFacts& found = *known.facts.publication;
  const bool as_init_offers =
      known.facts.rule.has_patterns() && !found.publishes_update && !found.publishes_delete;
  if (found.all_tables && !as_init_offers) {
    plan.warnings.push_back(publication_name(known) +
                            " is FOR ALL TABLES: the server sends every insert of the database and "
                            "the relay throws the others away");
  }
  return {};
}

}  // namespace outrider
