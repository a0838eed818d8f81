#include "postgres/preflight/event_warnings.h"

#include <algorithm>
#include <string>
#include <utility>

#include "postgres/client/message_schema.h"

namespace outrider {

std::optional<Error> skipped_messages_warning(bool installed, const SourceConfig& source,
                                              const OutboxConfig& outbox,
                                              const RouteConfig& route) {
  const std::vector<std::string>& prefixes = outbox.messages.prefixes;
  const bool is_meant = prefixes.empty() && outbox.messages.names_prefixes;
  if (!installed || is_meant || route.router != RouterKind::native ||
      std::ranges::find(prefixes, std::string(kHelperPrefix)) != prefixes.end()) {
    return std::nullopt;
  }
  const std::string remedy = source.mode == SourceMode::polling
                                 ? "relay them by a pipeline that reads the WAL"
                                 : "add \"outrider\" to outbox.messages.prefixes";
  return Error{ErrorKind::configuration,
               "outrider.emit_message() is installed, and this pipeline skips its events for good",
               remedy + "; if it is meant to skip them, set outbox.messages.prefixes: []",
               {}};
}

std::optional<Error> large_object_warning(const QualifiedName& table,
                                          std::span<const Column> columns,
                                          const OutboxConfig& outbox, const RouteConfig& route) {
  const Result<OutboxLayout> layout = find_outbox_layout(columns, outbox, route);
  if (!layout || outbox.names_payload_encoding) {
    return std::nullopt;
  }
  const Column& payload = columns[layout->column_of(layout->payload)];
  if (payload.type_oid != kOidOid) {
    return std::nullopt;
  }
  return Error{ErrorKind::configuration,
               "payload column \"" + payload.name + "\" of " + quote_table_name(table) +
                   " is of type oid: records carry the number of a large object, not its content",
               "store the payload as text, jsonb or bytea (with Hibernate, without @Lob); if "
               "consumers expect that number, set outbox.payload_encoding: none",
               {}};
}

std::vector<Error> event_warnings(const Case& known) {
  std::vector<Error> warnings;
  const auto add = [&warnings](std::optional<Error> warning) {
    if (warning) warnings.push_back(std::move(*warning));
  };
  add(skipped_messages_warning(known.facts.has_emit_message, known.source, known.outbox,
                               known.route));
  for (const HeaderColumn& each : known.outbox.headers) {
    const std::string placement = each.header.substr(0, each.header.find(':'));
    if (placement != "envelope" && placement != "partition") continue;
    add(transient("outbox.headers sends a header that is named \"" + each.header + "\"",
                  "Debezium's placement of that name needs its connector file (--debezium)"));
  }
  for (const OutboxTable& table : usable_tables(known)) {
    const OutboxFacts& facts = *table.facts;
    auto warning = large_object_warning(facts.name, facts.columns, known.outbox, known.route);
    // Stop at the first warning about a pattern-matched table, so that it is not repeated for every
    // tenant. Tables configured by name come first, so none of them is missed.
    const bool is_last = warning && !known.facts.rule.lists(facts.name);
    add(std::move(warning));
    if (is_last) break;
  }
  return warnings;
}

}  // namespace outrider
