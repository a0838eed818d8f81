#include "postgres/polling/usual_names.h"

#include <fmt/core.h>

#include <algorithm>
#include <cctype>
#include <initializer_list>

#include "base/text.h"
#include "core/route/outbox_layout.h"
#include "postgres/client/sql_text.h"

namespace outrider {
namespace {

using Spellings = std::initializer_list<std::string_view>;

std::string plain_spelling(std::string_view name) {
  std::string plain;
  for (const char c : name) {
    if (c != '_') plain += static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
  }
  return plain;
}

/// Whether `name` is one spelling of each part in turn, whatever its case and underscores.
bool is_spelt(std::string_view name, std::initializer_list<Spellings> parts) {
  std::string rest = plain_spelling(name);
  for (const Spellings& part : parts) {
    const auto* found =
        std::ranges::find_if(part, [&](std::string_view word) { return rest.starts_with(word); });
    if (found == part.end()) return false;
    rest.erase(0, found->size());
  }
  return rest.empty();
}

bool means_sent(std::string_view name) {
  return is_spelt(
      name, {{"is", ""},
             {"processed", "published", "sent", "dispatched", "delivered", "relayed", "completion"},
             {"at", "on", "date", "time", ""},
             {"utc", ""}});
}

bool is_time_named(std::string_view name, Spellings stems) {
  return is_spelt(
      name,
      {{"date", ""}, stems, {"at", "on", "date", "timestamp", "time", "ts", ""}, {"utc", ""}});
}

}  // namespace

bool means_success(std::string_view value) {
  return means_sent(value) || is_spelt(value, {{"completed", "succeeded", "success", "done"}});
}

bool means_waiting(std::string_view value) {
  return is_spelt(value, {{"pending", "new", "created", "waiting", "ready", "queued", "scheduled",
                           "unsent", "unpublished", "notpublished", "unprocessed"}});
}

bool looks_like_status(const ColumnTraits& column) {
  return column.can_hold_status() &&
         is_spelt(column.name, {{"outbox", "publish", "delivery", "event", "message", ""},
                                {"status", "state"},
                                {"name", ""}});
}

bool looks_like_mark(const ColumnTraits& column) {
  const bool is_date = column.is_time_or_date();
  // A time that every new row has tells when it was written.
  return means_sent(column.name) &&
         (is_date ? !column.not_null && column.default_value.starts_with("NULL")
                  : column.type == kBoolOid || column.is_integer());
}

bool looks_like_flag_and_time(const ColumnTraits& flag, const ColumnTraits& time) {
  std::string stem = plain_spelling(flag.name);
  if (stem.starts_with("is")) stem.erase(0, 2);
  return looks_like_mark(flag) && !flag.is_time_or_date() && looks_like_mark(time) &&
         time.is_time_or_date() && plain_spelling(time.name).starts_with(stem);
}

bool means_creation(std::string_view name) {
  return is_time_named(name, {"created", "create", "creation", "inserted", "added"});
}

// The time of an event may be long before that of its row, so it is a later choice. A time of
// sending that no row can lack is that at which the application handed the event over.
std::vector<const ColumnTraits*> creation_time_candidates(const TableDescription& table) {
  std::vector<const ColumnTraits*> candidates;
  const auto add = [&](auto fits) {
    for (const ColumnTraits& column : table.columns) {
      if (column.is_time() && fits(column)) candidates.push_back(&column);
    }
  };
  add([](const ColumnTraits& column) {
    return means_creation(column.name) ||
           is_time_named(column.name, {"enqueued", "enqueue", "publication"});
  });
  add([](const ColumnTraits& column) {
    return is_time_named(column.name, {"occurred", "event", "timestamp"});
  });
  add([](const ColumnTraits& column) {
    return column.not_null && is_time_named(column.name, {"sent"});
  });
  return candidates;
}

bool looks_like_due_time(const ColumnTraits& column) {
  // A column that serves only retries is NULL in new rows.
  const bool is_next_attempt =
      is_spelt(column.name, {{"next"}, {"attempt", "retry", "run"}, {"at", "time", ""}});
  if (is_next_attempt) return column.is_time() && column.not_null;
  return column.is_time() &&
         is_spelt(column.name,
                  {{"available", "due", "scheduled", "visible", "deliver", "send", "publish",
                    "process", "execute", "run", "delayed", "delay", "notbefore"},
                   {"at", "after", "for", "from", "until", "on", "time", ""},
                   {"utc", ""}});
}

bool looks_like_attempts(const ColumnTraits& column) {
  return column.is_integer() &&
         is_spelt(column.name,
                  {{"attempts", "attempt", "retries", "retry", "tries"}, {"count", ""}});
}

std::string given_up_sql(const std::vector<ColumnTraits>& columns) {
  std::vector<std::string> signs;
  for (const ColumnTraits& column : columns) {
    const std::string name = quote_identifier(column.name);
    const bool tells_of_end = is_spelt(
        column.name, {{"is", ""},
                      {"failed", "deadlettered", "dead", "cancelled", "canceled", "discarded"},
                      {"at", "on", ""}});
    if (looks_like_status(column) && !column.is_integer()) {
      signs.push_back(
          fmt::format("{}::text ~* '^(cancel|fail|dead|error|discard|abandon|expired)'", name));
    } else if (tells_of_end && column.type == kBoolOid) {
      signs.push_back(name);
    } else if (tells_of_end && column.is_time() && !column.not_null) {
      signs.push_back(name + " IS NOT NULL");
    }
  }
  return join(signs, " OR ");
}

}  // namespace outrider
