#include "core/decode/streamed_transactions.h"

#include <map>
#include <set>
#include <utility>

#include "base/check.h"
#include "core/decode/pgoutput_protocol.h"

namespace outrider {
namespace {

/// The approximate container and allocator overhead per buffered message and transaction.
constexpr std::size_t kHeldMessageBytes = 80;
constexpr std::size_t kHeldTransactionBytes = 1'024;

/// The server forgets a streamed savepoint only if one block has over 4,096 of its changes. Even
/// the densest WAL records, those of COPY, need more bytes than this for so many.
constexpr std::uint64_t kLongBlockBytes = 16'384;

bool is_read_whole(const ByteReader& reader) { return reader.ok() && reader.left() == 0; }

std::uint32_t relation_oid(std::string_view message) { return ByteReader(message.substr(1)).u32(); }

}  // namespace

StreamedTransactions::Outcome StreamedTransactions::take(Lsn wal_start, std::string_view payload) {
  OUTRIDER_CHECK(!has_next(), "a committed transaction is read before what follows it");
  ByteReader reader(payload);
  const auto type = static_cast<char>(reader.u8());
  if (block_ != nullptr) return hold(type, wal_start, reader);
  switch (type) {
    case pgoutput::kStreamStart:
      return start_block(wal_start, reader);
    case pgoutput::kStreamAbort:
      return abort(reader);
    case pgoutput::kStreamCommit:
      return commit(wal_start, reader);
    case pgoutput::kRelation:
      relations_[relation_oid(payload)] = {wal_start, std::string(payload), 0, ++arrivals_};
      return Outcome::passes;
    default:
      return Outcome::passes;
  }
}

// Stream Start: Byte1 'S', Int32 xid, Int8 1 for the transaction's first block.
StreamedTransactions::Outcome StreamedTransactions::start_block(Lsn wal_start, ByteReader& reader) {
  const std::uint32_t xid = reader.u32();
  const bool first = reader.u8() == 1;
  if (!is_read_whole(reader) || first == open_.contains(xid)) return Outcome::malformed;
  if (first) {
    if (kHeldTransactionBytes > bytes_max_ - bytes_) return Outcome::too_large;
    bytes_ += kHeldTransactionBytes;
    open_[xid].trace = {.xid = xid, .first_lsn = wal_start};
  }
  Open& transaction = open_[xid];
  if (transaction.rolled_back) return Outcome::rolled_back;
  block_ = &transaction;
  block_start_ = wal_start;
  return Outcome::taken;
}

// Buffers a message of a streamed transaction. A streamed change has an extra Int32 xid after its
// type.
StreamedTransactions::Outcome StreamedTransactions::hold(char type, Lsn wal_start,
                                                         ByteReader& reader) {
  switch (type) {
    case pgoutput::kStreamStop:
      // Stream Start and Stream Stop have the positions of the block's first and last change.
      if (wal_start.to_wire() - block_start_.to_wire() >= kLongBlockBytes) {
        block_->trace.has_long_block = true;
      }
      block_ = nullptr;
      return Outcome::taken;
    case pgoutput::kOrigin:
    case pgoutput::kType:
      return Outcome::taken;  // The decoder does not need Origin and Type messages.
    case pgoutput::kLogicalMessage:
      block_->trace.has_message = true;
      break;
    case pgoutput::kRelation:
    case pgoutput::kInsert:
    case pgoutput::kUpdate:
    case pgoutput::kDelete:
    case pgoutput::kTruncate:
      break;
    default:
      return Outcome::malformed;
  }
  Message message{wal_start, {}, reader.u32(), ++arrivals_};
  if (!reader.ok()) return Outcome::malformed;
  const std::size_t size = 1 + reader.left();
  if (size + kHeldMessageBytes > bytes_max_ - bytes_) return Outcome::too_large;
  bytes_ += size + kHeldMessageBytes;
  message.bytes.reserve(size);
  message.bytes.append(1, type).append(reader.bytes(reader.left()));
  block_->messages.push_back(std::move(message));
  return Outcome::taken;
}

// Stream Abort: Byte1 'A', Int32 xid, Int32 subtransaction xid (equal to xid if the whole
// transaction aborts).
StreamedTransactions::Outcome StreamedTransactions::abort(ByteReader& reader) {
  const std::uint32_t xid = reader.u32();
  const std::uint32_t aborted = reader.u32();
  if (!is_read_whole(reader)) return Outcome::malformed;
  const auto found = open_.find(xid);
  // PostgreSQL 18 also sends Stream Abort for transactions that it has never streamed.
  if (found == open_.end()) return Outcome::taken;
  if (aborted == xid) {
    remove(xid);
    return Outcome::taken;
  }
  // The failure is deferred, since the abort of the whole transaction often comes next.
  found->second.rolled_back = true;
  return Outcome::taken;
}

// Stream Commit: Byte1 'c', Int32 xid, then the fields of a Commit.
StreamedTransactions::Outcome StreamedTransactions::commit(Lsn wal_start, ByteReader& reader) {
  const std::string xid_field(reader.bytes(4));
  const std::string flags(reader.bytes(1));
  const std::string commit_lsn(reader.bytes(8));
  const std::string end_lsn(reader.bytes(8));
  const std::string time(reader.bytes(8));
  const std::uint32_t xid = ByteReader(xid_field).u32();
  if (!is_read_whole(reader) || !open_.contains(xid)) return Outcome::malformed;
  if (open_[xid].rolled_back) return Outcome::rolled_back;
  committed_trace_ = open_[xid].trace;
  committed_ = remove(xid);
  committed_.push_front({wal_start, char{pgoutput::kBegin} + commit_lsn + time + xid_field, xid});
  keep_newest_relations();
  committed_.push_back(
      {wal_start, char{pgoutput::kCommit} + flags + commit_lsn + end_lsn + time, xid});
  return Outcome::committed;
}

StreamedTransactions::Messages StreamedTransactions::remove(std::uint32_t xid) {
  Messages held = std::move(open_.extract(xid).mapped().messages);
  bytes_ -= kHeldTransactionBytes;
  for (const Message& message : held) bytes_ -= message.bytes.size() + kHeldMessageBytes;
  return held;
}

// Concurrent transactions may commit in a different order than their Relation messages arrived. If
// the committed one holds an outdated Relation message, this appends the table's newest. The server
// does not resend it, so the decoder would otherwise keep the old schema.
void StreamedTransactions::keep_newest_relations() {
  std::map<std::uint32_t, const Message*> described;
  for (const Message& message : committed_) {
    if (message.bytes.front() == pgoutput::kRelation) {
      described[relation_oid(message.bytes)] = &message;
    }
  }
  for (const auto& [oid, own] : described) {
    Message& newest = relations_[oid];
    if (newest.arrival < own->arrival) {
      newest = *own;
    } else if (newest.bytes != own->bytes) {
      committed_.push_back({newest.wal_start, newest.bytes, committed_.front().xid});
    }
  }
}

std::vector<std::uint32_t> StreamedTransactions::subtransactions() const {
  std::set<std::uint32_t> xids;
  for (const Message& message : committed_) {
    if (message.xid != committed_.back().xid) xids.insert(message.xid);
  }
  return {xids.begin(), xids.end()};
}

StreamedTransactions::Message& StreamedTransactions::next() {
  OUTRIDER_CHECK(has_next(), "only a committed transaction is read");
  given_ = std::move(committed_.front());
  committed_.pop_front();
  return given_;
}

}  // namespace outrider
