#include "postgres/polling/polled_order.h"

#include <fmt/core.h>

#include <string>

#include "base/identifier_limit.h"
#include "base/text.h"
#include "core/route/outbox_layout.h"
#include "postgres/client/advice.h"

namespace outrider {
namespace {

bool names_order(const PollingConfig& polling) {
  return polling.order_by != PollingConfig{}.order_by;
}

Advice add_counter(const std::string& table, const std::string& column) {
  return Advice::run(
      fmt::format("ALTER TABLE {} ADD COLUMN {} bigint GENERATED ALWAYS AS IDENTITY (CACHE 1)",
                  table, quote_identifier(column)));
}

/// Only an identity's sequence can be altered through its column.
Advice stop_caching(const std::string& table, const ColumnTraits& column) {
  constexpr std::string_view kCall = "nextval('";
  const std::string& value = column.default_value;
  if (!value.starts_with(kCall)) {
    return Advice::run(fmt::format("ALTER TABLE {} ALTER COLUMN {} SET CACHE 1", table,
                                   quote_identifier(column.name)));
  }
  const std::string sequence = value.substr(kCall.size(), value.rfind('\'') - kCall.size());
  return Advice::run(fmt::format("ALTER SEQUENCE {} CACHE 1", replace_all(sequence, "''", "'")));
}

/// A change would sort the waiting rows anew: by their cached numbers, or by their places on disk.
Advice way_to_strict_order(const PolledTable& table) {
  const TableDescription& description = table.table.description;
  const std::string name = quote_table_name(table.table.name);
  if (const ColumnTraits* counter = description.counter()) {
    return Advice::words("set source.polling.order_by: " + counter->name);
  }
  if (table.serial && table.serial->sequence_cache > 1) {
    return "at a time when no row waits, " + stop_caching(name, *table.serial);
  }
  if (description.find("number") != nullptr) return Advice::words("order by an identity column");
  return "at a time when no row waits, " + add_counter(name, "number") +
         "; then leave source.polling.order_by at its default, and repeat outrider init";
}

}  // namespace

Result<> choose_polled_order(PolledTable& polled, const PipelineConfig& pipeline) {
  const TableDescription& description = polled.table.description;
  const PollingConfig& polling = pipeline.source.polling;
  std::string time = description.insertion_time(pipeline.cleanup.time_column);
  // The clean-up may count from the time of sending, which no waiting row has.
  if (polled.book.writes(time)) time.clear();
  if (const ColumnTraits* column = description.time(time)) polled.time = *column;
  const ColumnTraits* serial = description.serial();
  if (serial != nullptr) polled.serial = *serial;
  const ColumnTraits* order = description.order(polling.order_by, time);
  if (order == nullptr) order = serial;
  const bool names_time = !time.empty() && time != CleanupConfig{}.time_column;
  if (order == nullptr && names_time && !names_order(polling)) {
    return fail(naming_table(no_time_column("it", time), polled.table.name));
  }
  if (order == nullptr || (names_order(polling) && !is_stored_as(polling.order_by, order->name))) {
    const std::string name = quote_table_name(polled.table.name);
    return fail(ErrorKind::configuration,
                fmt::format("outbox table {} cannot be polled in order: it has no column \"{}\" "
                            "(source.polling.order_by)",
                            name, polling.order_by),
                "set source.polling.order_by to a column that counts the rows, or "
                "cleanup.time_column to the time of their insertion. If the table has neither, "
                "then at a time when no row waits, " +
                    add_counter(name, polling.order_by));
  }
  polled.order = *order;
  return {};
}

Result<> check_polled_order(const PolledTable& table, const PollingConfig& polling) {
  const ColumnTraits& order = table.order;
  if (polling.ordering == PollingOrder::none || names_order(polling) || order.sequence_cache <= 1) {
    return {};
  }
  const std::string name = quote_table_name(table.table.name);
  return fail(ErrorKind::configuration,
              fmt::format("column {} of {} does not tell the order of insertion: each session "
                          "takes {} numbers ahead",
                          quote_identifier(order.name), name, order.sequence_cache),
              stop_caching(name, order));
}

std::optional<Error> polled_order_warning(const PolledTable& table, const PollingConfig& polling) {
  if (polling.ordering == PollingOrder::none || table.order.counts()) return std::nullopt;
  std::string why = table.exact_order()
                        ? "no sequence counts up by 1 without a cache: writers that take numbers "
                          "in blocks reorder the events of a key"
                        : "need not be the order of their commits";
  if (table.has_ties()) why += "; rows with the same value may change places";
  return ("for a strict order, " + way_to_strict_order(table) +
          "; see docs/guides/polling.md, \"Order\"")
      .error(ErrorKind::transient,
             fmt::format("rows of {} are published in the order of \"{}\", which {}",
                         quote_table_name(table.table.name), table.order.name, why));
}

}  // namespace outrider
