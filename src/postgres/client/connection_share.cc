#include "postgres/client/connection_share.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>

namespace outrider {
namespace {

constexpr std::chrono::seconds kShareInterval{5};

}  // namespace

Trouble ConnectionShare::Count::warning() const {
  if (!is_most_of(of_relays, usable)) return std::nullopt;
  return transient(fmt::format("relays hold {} of the server's {} connections, so applications may "
                               "be unable to connect",
                               of_relays, usable),
                   "events are safe; raise max_connections, or run fewer pipelines on this server");
}

std::string ConnectionShare::ask(MonoTime now) {
  if (now < next_question_) return "";
  next_question_ = now + kShareInterval;
  return fmt::format(R"(,
  (SELECT pg_catalog.count(*) {sessions} AND {is_ours}) AS connections_of_relays,
  {usable} AS usable_connections)",
                     fmt::arg("sessions", kClientSessionsSql),
                     fmt::arg("is_ours", kIsOurSessionSql),
                     fmt::arg("usable", kUsableConnectionsSql));
}

void ConnectionShare::take(const Answer& answer) {
  // A role that may not see sessions must not lose the rest of the query again.
  if (answer.error && answer.error->sqlstate == "42501") next_question_ = MonoTime::max();
  const QueryResult& rows = answer.rows;
  if (rows.rows.empty() || std::ranges::count(rows.columns, "usable_connections") == 0) return;
  count_ = Count{rows.number(0, "connections_of_relays").value_or(0),
                 rows.number(0, "usable_connections").value_or(0)};
  // The log gets one warning, since a count near the threshold crosses it again and again.
  if (const Trouble warning = count_->warning(); warning && !std::exchange(has_warned_, true)) {
    note_({LogLevel::warn, warning->message, {{"hint", warning->hint}}});
  }
}

void ConnectionShare::connection_lost() {
  count_.reset();
  next_question_ = {};
}

}  // namespace outrider
