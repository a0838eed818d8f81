// StreamedTransactions: holds what pgoutput streams of open transactions until they commit.
//
// It turns protocol version 2 into version 1, so a decoder behind it sees only whole, committed
// transactions, in commit order (docs/adr/0034). One serves one connection. Thread: loop. Pure.
// Limits: `bytes_max` for all open transactions together. Errors: whatever it cannot hold or vouch
// for makes it give up, and the caller then reads the stream again without streaming.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "outrider/base/byte_reader.h"
#include "outrider/base/lsn.h"

namespace outrider {

class StreamedTransactions {
 public:
  enum class Outcome : std::uint8_t {
    passes,     ///< The message is no part of a streamed transaction, and is decoded as it is.
    taken,      ///< There is nothing to decode yet.
    committed,  ///< next() gives the transaction, which must be read before the next take().
    // The rest mean that it has given up.
    too_large,
    has_message,  ///< A streamed logical message does not name its savepoint.
    malformed,
  };

  /// One message of protocol version 1.
  struct Message {
    Lsn wal_start;
    std::string bytes;
    std::uint32_t xid = 0;      ///< The transaction or subtransaction that wrote it.
    std::uint64_t arrival = 0;  ///< Orders the descriptions of one table.
  };

  explicit StreamedTransactions(std::size_t bytes_max) : bytes_max_(bytes_max) {}

  Outcome take(Lsn wal_start, std::string_view payload);

  /// After `committed`: the subtransactions that it has changes of. The server does not report
  /// every rollback, so the caller must ask about these before it uses the transaction.
  std::vector<std::uint32_t> subtransactions() const;
  bool has_next() const { return !committed_.empty(); }
  /// The result stays valid until the next call.
  Message& next();

  bool empty() const { return open_.empty() && committed_.empty(); }
  std::size_t held_bytes() const { return bytes_; }

 private:
  using Messages = std::deque<Message>;

  Outcome start_block(ByteReader& reader);
  Outcome hold(char type, Lsn wal_start, ByteReader& reader);
  Outcome abort(ByteReader& reader);
  Outcome commit(Lsn wal_start, ByteReader& reader);
  Messages remove(std::uint32_t xid);
  void keep_newest_relations();

  const std::size_t bytes_max_;
  std::size_t bytes_ = 0;
  std::uint64_t arrivals_ = 0;
  std::unordered_map<std::uint32_t, Messages> open_;
  Messages* block_ = nullptr;  ///< The transaction between its Stream Start and Stream Stop.
  Messages committed_;
  Message given_;
  /// The newest committed Relation message of each table, by OID.
  std::unordered_map<std::uint32_t, Message> relations_;
};

}  // namespace outrider
