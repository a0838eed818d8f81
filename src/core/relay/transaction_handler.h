// TransactionHandler maps the rows of each decoded transaction to records for the Publisher.
//
// Owns the open transaction and the row being mapped. Thread: loop. Pure.
#pragma once

#include <cstdint>

#include "core/relay/ack_tracker.h"
#include "core/relay/open_transaction.h"
#include "core/relay/publisher.h"
#include "core/relay/relay_parts.h"
#include "core/relay/stream_handshake.h"
#include "core/relay/traffic.h"

namespace outrider {

class TransactionHandler {
 public:
  enum class Handled : std::uint8_t {
    taken,
    held,       ///< The change cannot be handled yet; the caller must pass it in again.
    committed,  ///< The change was handled and ended its transaction.
  };
  struct Failure : Error {
    /// If true, the stream is invalid and must be closed. Otherwise the relay stops, and earlier
    /// changes can still be confirmed.
    bool of_stream = false;
  };
  using Outcome = Expected<Handled, Failure>;

  TransactionHandler(const RelayPorts& ports, AckTracker& tracker, StreamHandshake& handshake,
                     Publisher& publisher, RelayCounters& counters, Traffic& traffic);

  /// Handles one decoded change: a row, a logical message, a BEGIN, a COMMIT or an ignored change.
  Outcome handle(const PendingChange& pending, Now now);

  /// Lets the mapper free buffers that grew for a very large row. Must not be called while a change
  /// waits to be retried.
  void release_row() { mapper_.release_row(); }

  /// Tells a transactional sink that it may commit the rows sent so far of the open transaction.
  void mark_rows(Now now);

 private:
  Outcome on_begin(const Begin& begin, const Begin& in_wal, Now now);
  void begin_row(std::uint64_t bytes);
  Outcome on_insert(const PendingChange& pending, const Insert& insert, Now now);
  Outcome on_undecodable(const PendingChange& pending, Now now);
  Outcome on_message(const PendingChange& pending, const LogicalMessage& message, Now now);
  Outcome on_lone_message(const PendingChange& pending, const LogicalMessage& message, Now now);
  Outcome on_mapped_message(const PendingChange& pending, const Result<MapOutcome>& mapped,
                            Now now);
  Outcome on_row(const PendingChange& pending, const Error* fault, Now now);
  Outcome on_commit(const Commit& commit, Now now);
  Outcome skip_filtered(Now now);
  Outcome skip_settled(bool is_event, Now now);
  Result<MapOutcome> map_message(const LogicalMessage& message);
  void keep_for_receipt(ReceiptLedger::Reason reason, std::uint64_t sequence);
  void count_skipped(Skipped::What what);
  bool resumes_split() const;
  Error split_differs() const;

  const ChangeSource& source_;
  RecordMapper& mapper_;
  EventJournal* const journal_;
  const bool transactional_;
  AckTracker& tracker_;
  StreamHandshake& handshake_;
  Publisher& publisher_;
  RelayCounters& counters_;
  Traffic& traffic_;

  OpenTransaction open_;
  MappedRow row_;
  std::uint64_t row_bytes_ = 0;  ///< The size of the change that `row_` was mapped from.
  /// The sequence number of the last row counted in the traffic metrics.
  std::uint64_t received_sequence_ = 0;
};

}  // namespace outrider
