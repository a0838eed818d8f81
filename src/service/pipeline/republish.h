// Republish: rows that are still in the outbox tables, sent once more beside the live traffic.
//
// A small pipeline within the running relay: its own database session, producer and core, the same
// mapping; slot and stored position of the live one are not touched. Rows go in the order of
// row_order.h, at least once, whatever delivery.guarantee says. A row that cannot be sent is
// counted and passed over, and a missed one waits behind its parked key (republish_letters.h).
// Thread: loop. Limits: kInFlightRecords and kInFlightBytes. Errors: of the condition, of a topic,
// or of the database. A pattern's match that cannot be read is an error too, once the other tables
// are done.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/loop/event_loop.h"
#include "base/result.h"
#include "config/config.h"
#include "postgres/receipts/second_spans.h"
#include "service/observe/log.h"
#include "service/spans/span_tracer.h"

namespace outrider {

class HandlerQueue;
class Reconciler;
class Relay;

/// Which rows; the conditions are joined by "and", at least one is there.
struct RepublishOrder {
  std::string where;  ///< SQL over the table's columns.
  std::vector<std::string> ids;
  std::string since;       ///< Of created_at.
  bool dry_run = false;    ///< Only count.
  std::string table = {};  ///< One outbox table; empty: all.
  std::string until = {};
  std::string time_column = {};  ///< Empty: created_at, or else cleanup.time_column.
  bool missing = false;          ///< Those that a new reconciliation finds.
  bool are_missed = false;       ///< They may never have been sent, as `missing` implies.
  /// For `repair`, which asks several times: an audit that began within this time is not repeated.
  std::optional<std::chrono::milliseconds> audit_age_max = std::nullopt;
};

/// What `repair` learns of the search for missing rows.
struct SearchReport {
  std::uint64_t compared = 0;   ///< A lower bound of the rows so far.
  bool is_at_server = false;    ///< A statement is running, so the search has not stalled.
  MissingSeconds missing = {};  ///< Once it is over.
};

struct RepublishProgress {
  std::optional<std::uint64_t> matched;  ///< Nothing: not counted yet, or it took too long.
  std::uint64_t sent = 0;
  std::uint64_t delivered = 0;
  std::uint64_t refused = 0;           ///< They stay in their table.
  std::uint64_t held = 0;              ///< Those of them that only wait for a parked key.
  std::uint64_t parked = 0;            ///< Stored behind the letters of their keys.
  Trouble waiting;                     ///< Why it does not go on.
  std::optional<SearchReport> search;  ///< Only if the order has `audit_age_max`.
  bool done = false;
  std::optional<Error> error;
};

class Republish {
 public:
  static constexpr std::int64_t kInFlightRecords = 2'000;
  static constexpr std::int64_t kInFlightBytes = 4 * 1024 * 1024;

  /// While `live` is paused by an operator this waits too; `live` is null or outlives it.
  static Result<std::unique_ptr<Republish>> create(EventLoop& loop, Log& log, const Clock& clock,
                                                   const PipelineConfig& config, Relay* live,
                                                   const RepublishOrder& order,
                                                   std::weak_ptr<Reconciler> reconciler = {},
                                                   HandlerQueue* handler_queue = nullptr,
                                                   const SpanTracer::Emit& emit_span = {});
  ~Republish();

  /// Keeps a share of `token` while this lives, by which its pipeline knows of it.
  void hold(std::shared_ptr<void> token) { token_ = std::move(token); }
  /// Go on; each turn until it is done.
  void turn(Now now);
  RepublishProgress progress() const;
  std::optional<MonoTime> deadline() const;

 private:
  struct Parts;
  explicit Republish(std::unique_ptr<Parts> parts);

  std::shared_ptr<void> token_;
  std::unique_ptr<Parts> parts_;
};

}  // namespace outrider
