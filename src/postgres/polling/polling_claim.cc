#include "postgres/polling/polling_claim.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "core/route/outbox_layout.h"
#include "postgres/client/conninfo.h"

namespace outrider {
namespace {

std::vector<const PollingClaim*>& announced_claims() {
  // A service may embed several relays, each with its own loop thread and its own file.
  thread_local std::vector<const PollingClaim*> claims;
  return claims;
}

}  // namespace

std::string database_address(const std::string& conninfo) {
  Result<ConninfoParameters> parsed = parse_conninfo(conninfo, "source.dsn");
  if (!parsed) return conninfo;
  ConninfoParameters& values = *parsed;
  values.try_emplace("port", "5432");
  values.try_emplace("dbname", values["user"]);
  if (values["host"] == "localhost") values["host"] = "127.0.0.1";
  return fmt::format("{}\n{}\n{}\n{}\n{}", values["service"], values["host"], values["hostaddr"],
                     values["port"], values["dbname"]);
}

Error polled_twice(const std::string& one, const std::string& other, const std::string& what) {
  return {
      ErrorKind::configuration,
      fmt::format("pipelines \"{}\" and \"{}\" both poll {}, so each would get only some of the "
                  "events",
                  one, other, what),
      "let one pipeline poll it (see outbox.exclude_tables), or read it with source.mode: wal, "
      "where each pipeline gets every event; to share the work, run the same pipeline twice",
      {}};
}

PollingClaim::PollingClaim(std::string pipeline, TableRule rule, const std::string& conninfo)
    : pipeline_(std::move(pipeline)),
      rule_(std::move(rule)),
      address_(database_address(conninfo)) {}

PollingClaim::~PollingClaim() { retire(false); }

void PollingClaim::announce() {
  if (std::ranges::count(announced_claims(), this) == 0) announced_claims().push_back(this);
}

void PollingClaim::retire(bool failed) {
  failed_ = failed;
  if (!failed) std::erase(announced_claims(), this);
}

Result<> PollingClaim::check(const QualifiedName& table, const PollingFacts& facts, bool running) {
  database_ = facts.database;
  for (const PollingClaim* other : announced_claims()) {
    const bool same_database = other->address_ == address_ || other->database_ == database_;
    if (other->pipeline_ == pipeline_ || !same_database || (other->failed_ && running)) continue;
    for (const QualifiedName& relative : facts.relatives) {
      if (!other->rule_.matches(relative)) continue;
      const std::string what =
          relative == table ? "outbox table " + quote_table_name(table)
                            : fmt::format("the rows that {} and {} share as parent and child",
                                          quote_table_name(table), quote_table_name(relative));
      return fail(polled_twice(pipeline_, other->pipeline_, what));
    }
  }
  return {};
}

}  // namespace outrider
