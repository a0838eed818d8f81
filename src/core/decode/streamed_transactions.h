// StreamedTransactions buffers the open transactions that pgoutput streams, until they commit.
//
// It converts protocol version 2 to version 1, so the decoder sees only whole, committed
// transactions, in commit order (docs/internals/design/sources.md). An instance serves one
// connection. Thread: loop. Pure. Limits: `bytes_max` for all open transactions together. Errors:
// it gives up on input that it cannot buffer or verify, and the caller then rereads the stream with
// streaming off.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "base/byte_reader.h"
#include "base/lsn.h"

namespace outrider {

class StreamedTransactions {
 public:
  enum class Outcome : std::uint8_t {
    passes,  ///< The message is not part of a streamed transaction; decode it unchanged.
    taken,   ///< The message was consumed, and there is nothing to decode until a commit.
    /// A transaction has committed. Read all its messages with next() before calling take() again.
    committed,
    // The remaining outcomes are failures: the caller must reread with pgoutput's streaming off.
    too_large,
    /// A transaction continues after one of its savepoints was rolled back. From there on the
    /// server may decode it with an outdated catalog, and so omit or garble rows.
    rolled_back,
    malformed,
  };

  /// A buffered pgoutput message, converted to protocol version 1.
  struct Message {
    Lsn wal_start;
    std::string bytes;
    std::uint32_t xid = 0;  ///< The transaction or subtransaction that wrote the message.
    /// An arrival counter, used to find a table's newest Relation message.
    std::uint64_t arrival = 0;
  };

  /// What the stream has shown of a transaction. The server omits some rollbacks of savepoints,
  /// and these facts tell whether that can have harmed this transaction.
  struct Trace {
    std::uint32_t xid = 0;
    Lsn first_lsn;
    /// True if a block spans enough WAL to contain a savepoint whose rollback goes unreported.
    bool has_long_block = false;
    /// True if it has a logical decoding message, whose subtransaction the stream does not name.
    bool has_message = false;
  };

  explicit StreamedTransactions(std::size_t bytes_max) : bytes_max_(bytes_max) {}

  Outcome take(Lsn wal_start, std::string_view payload);

  /// Returns the xids of the subtransactions with changes in the committed transaction. The stream
  /// omits some rollbacks, so the caller must query these xids' status before using the changes.
  std::vector<std::uint32_t> subtransactions() const;
  const Trace& committed_trace() const { return committed_trace_; }
  bool has_next() const { return !committed_.empty(); }
  /// Returns the committed transaction's next message, which is valid until the next call.
  Message& next();

  bool empty() const { return open_.empty() && committed_.empty(); }
  std::size_t held_bytes() const { return bytes_; }

 private:
  using Messages = std::deque<Message>;

  struct Open {
    Messages messages;
    Trace trace;
    bool rolled_back = false;
  };

  Outcome start_block(Lsn wal_start, ByteReader& reader);
  Outcome hold(char type, Lsn wal_start, ByteReader& reader);
  Outcome abort(ByteReader& reader);
  Outcome commit(Lsn wal_start, ByteReader& reader);
  Messages remove(std::uint32_t xid);
  void keep_newest_relations();

  const std::size_t bytes_max_;
  std::size_t bytes_ = 0;
  std::uint64_t arrivals_ = 0;
  std::unordered_map<std::uint32_t, Open> open_;
  /// The transaction being streamed; null except between Stream Start and Stop.
  Open* block_ = nullptr;
  Lsn block_start_;
  Messages committed_;
  Trace committed_trace_;
  Message given_;
  /// The newest committed Relation message of each table, by OID.
  std::unordered_map<std::uint32_t, Message> relations_;
};

}  // namespace outrider
