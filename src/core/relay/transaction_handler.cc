#include "core/relay/transaction_handler.h"

#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "base/murmur2.h"
#include "core/relay/recent_events.h"

namespace outrider {
namespace {

using Outcome = TransactionHandler::Outcome;
using Lone = OpenTransaction::Lone;

Outcome bad_stream(Error error) {
  return tl::unexpected(TransactionHandler::Failure{std::move(error), true});
}

Outcome must_stop(Error error) {
  return tl::unexpected(TransactionHandler::Failure{std::move(error), false});
}

Outcome outside_transaction(const std::string& what) {
  return bad_stream({ErrorKind::fatal, what + " came outside a transaction",
                     "this is a fault of the output plugin or of the relay; report it", ""});
}

std::uint64_t bytes_of(const Insert& insert) {
  std::uint64_t bytes = 0;
  for (const ColumnValue& value : insert.values) {
    bytes += value.text.size();
  }
  return bytes;
}

/// Adds an event to its transaction's digest. The digest is stored in checkpoints, so the formula
/// must never change. The factor is FNV's prime.
std::uint64_t digest_with(std::uint64_t digest, const OutboxEvent& event) {
  return digest * 0x100000001b3U +
         (std::uint64_t{murmur2(event.table)} << 32U | murmur2(event.event_id));
}

/// The commit position given to a non-transactional message. Its `lsn` is the end of its WAL
/// record, where another transaction's commit record may begin, so the preceding byte is used.
Lsn name_of(const LogicalMessage& message) {
  return message.lsn.is_valid() ? Lsn::from_wire(message.lsn.to_wire() - 1) : message.lsn;
}

}  // namespace

TransactionHandler::TransactionHandler(const RelayPorts& ports, AckTracker& tracker,
                                       StreamHandshake& handshake, Publisher& publisher,
                                       RelayCounters& counters, Traffic& traffic)
    : source_(ports.source),
      mapper_(ports.mapper),
      journal_(ports.journal),
      transactional_(ports.sink.transactional() != nullptr),
      tracker_(tracker),
      handshake_(handshake),
      publisher_(publisher),
      counters_(counters),
      traffic_(traffic) {}

Outcome TransactionHandler::handle(const PendingChange& pending, Now now) {
  if (pending.undecodable) {
    return on_undecodable(pending, now);
  }
  if (const auto* insert = std::get_if<Insert>(&pending.change)) {
    return on_insert(pending, *insert, now);
  }
  if (const auto* begin = std::get_if<Begin>(&pending.change)) {
    return on_begin(*begin, *begin, now);
  }
  if (const auto* commit = std::get_if<Commit>(&pending.change)) {
    return on_commit(*commit, now);
  }
  if (const auto* message = std::get_if<LogicalMessage>(&pending.change)) {
    return on_message(pending, *message, now);
  }
  count_skipped(std::get<Skipped>(pending.change).what);
  return Handled::taken;
}

/// Handles a BEGIN. The xid, LSN and time in `in_wal` must be the same each time this WAL is read,
/// because a difference on replay is taken to mean that the server was restored.
Outcome TransactionHandler::on_begin(const Begin& begin, const Begin& in_wal, Now now) {
  if (auto checked = handshake_.check_begin(in_wal, now); !checked) {
    return bad_stream(std::move(checked).error());
  }
  auto settled = tracker_.begin(begin.commit_lsn, begin.commit_time);
  if (!settled) {
    return bad_stream(std::move(settled).error());
  }
  open_ = OpenTransaction{};
  open_.context = RowContext{begin.xid, begin.commit_lsn, begin.commit_time, 0};
  open_.produce_options.stamp_expired = source_.traits().gives_older_rows;
  open_.settled_before = *settled;
  return Handled::taken;
}

/// A row that cannot be mapped must show nothing of the row before it.
void TransactionHandler::begin_row(std::uint64_t bytes) {
  row_.event = OutboxEvent{};
  row_.record.topic = {};
  row_.record.headers.clear();
  row_bytes_ = bytes;
}

Outcome TransactionHandler::on_insert(const PendingChange& pending, const Insert& insert, Now now) {
  if (!tracker_.in_transaction()) {
    return outside_transaction("a row");
  }
  if (open_.settled_before) {
    const Result<MapOutcome> mapped = mapper_.map(insert, open_.context, row_);
    const bool is_event = !mapped || *mapped == MapOutcome::event;
    if (is_event && !handshake_.receipts().identify(pending.change)) return Handled::held;
    Outcome skipped = skip_settled(is_event, now);
    if (skipped && is_event) keep_for_receipt(ReceiptLedger::Reason::skipped, 0);
    return skipped;
  }
  open_.context.index_in_transaction = open_.rows;
  begin_row(bytes_of(insert));
  auto mapped = mapper_.map(insert, open_.context, row_);
  if (!mapped || *mapped == MapOutcome::event) {
    return on_row(pending, mapped ? nullptr : &mapped.error(), now);
  }
  if (*mapped == MapOutcome::filtered) return skip_filtered(now);
  if (insert.change == nullptr) {
    ++counters_.other_tables;
  } else {
    const bool is_update = insert.change->what == RowChange::What::update;
    count_skipped(is_update ? Skipped::What::update : Skipped::What::truncate);
  }
  return Handled::taken;
}

Outcome TransactionHandler::on_undecodable(const PendingChange& pending, Now now) {
  if (open_.settled_before) {
    return skip_settled(true, now);
  }
  begin_row(pending.undecodable->bytes.size());
  return on_row(pending, &pending.undecodable->error, now);
}

/// Handles a logical message. A transactional one is published in order with the rows of its
/// transaction.
Outcome TransactionHandler::on_message(const PendingChange& pending, const LogicalMessage& message,
                                       Now now) {
  if (!tracker_.in_transaction() || open_.lone != Lone::no) {
    return on_lone_message(pending, message, now);
  }
  if (open_.settled_before) {
    const Result<MapOutcome> mapped = map_message(message);
    return skip_settled(!mapped || *mapped == MapOutcome::event, now);
  }
  open_.context.index_in_transaction = open_.rows;
  return on_mapped_message(pending, map_message(message), now);
}

/// Handles a non-transactional logical message, which arrives as soon as it is in the WAL, even if
/// its sender rolls back. If it is an event, it is tracked as a transaction of its own, so its LSN
/// is not confirmed while an earlier row is unacknowledged.
Outcome TransactionHandler::on_lone_message(const PendingChange& pending,
                                            const LogicalMessage& message, Now now) {
  std::optional<Result<MapOutcome>> mapped;
  if (!tracker_.in_transaction()) {
    const Begin begin{0, name_of(message), now.wall};
    open_.context = RowContext{begin.xid, begin.commit_lsn, begin.commit_time, 0};
    mapped = map_message(message);
    if (*mapped == MapOutcome::filtered) return skip_filtered(now);
    if (*mapped && **mapped != MapOutcome::event) {
      ++counters_.messages;
      return Handled::taken;
    }
    Outcome begun = on_begin(begin, {murmur2(message.content), begin.commit_lsn, WallTime{}}, now);
    if (begun && open_.settled_before) {
      begun = skip_settled(true, now);
    }
    if (!begun) {
      return begun;
    }
    open_.lone = open_.settled_before ? Lone::settled : Lone::begun;
  }
  if (open_.lone == Lone::begun) {
    // A message that had to wait is mapped again, because a dead-letter retry may have overwritten
    // the mapper's buffers in the meantime.
    Outcome handled =
        on_mapped_message(pending, mapped ? std::move(*mapped) : map_message(message), now);
    if (!handled || *handled == Handled::held) {
      return handled;
    }
    open_.lone = Lone::settled;
  }
  return on_commit(Commit{name_of(message), message.lsn}, now);
}

Result<MapOutcome> TransactionHandler::map_message(const LogicalMessage& message) {
  begin_row(message.content.size());
  return mapper_.map_message(message, open_.context, row_);
}

Outcome TransactionHandler::on_mapped_message(const PendingChange& pending,
                                              const Result<MapOutcome>& mapped, Now now) {
  if (mapped == MapOutcome::filtered) return skip_filtered(now);
  if (mapped && *mapped == MapOutcome::not_outbox) {
    ++counters_.messages;
    return Handled::taken;
  }
  if (mapped && *mapped == MapOutcome::annotation) {
    if (auto added = open_.annotations.add(row_.record.headers); !added) {
      return on_row(pending, &added.error(), now);
    }
    return Handled::taken;
  }
  return on_row(pending, mapped ? nullptr : &mapped.error(), now);
}

/// A filtered event takes no place in the tracker, so any number of them can pass during an outage.
Outcome TransactionHandler::skip_filtered(Now now) {
  ++counters_.filtered;
  if (journal_ != nullptr) journal_->filtered(row_.event, now.wall);
  return Handled::taken;
}

Outcome TransactionHandler::skip_settled(bool is_event, Now now) {
  if (auto checked = is_event ? handshake_.check_event(now) : Result<>(); !checked) {
    return bad_stream(std::move(checked).error());
  }
  ++counters_.known_rows;
  return Handled::taken;
}

/// Publishes the current row, unless it was sent before. `fault` is its decoding or mapping error,
/// if any.
Outcome TransactionHandler::on_row(const PendingChange& pending, const Error* fault, Now now) {
  if (open_.rows == 0) {
    if (auto checked = handshake_.check_event(now); !checked) {
      return bad_stream(std::move(checked).error());
    }
  }
  auto row = tracker_.next_row();
  if (!row) {
    return bad_stream(std::move(row).error());
  }
  if (!pending.undecodable && !handshake_.receipts().identify(pending.change)) return Handled::held;
  if (row->wanted) {
    put_annotations(open_.annotations.headers(), row_.record);
    auto taken = publisher_.publish({*row, pending, open_, row_, fault}, now);
    if (!taken) {
      return must_stop(std::move(taken).error());
    }
    if (!*taken) {
      return Handled::held;
    }
    if (row->sequence > received_sequence_) {  // A replayed row is not counted again.
      received_sequence_ = row->sequence;
      traffic_.received(row_.event.table, row_bytes_);
    }
  } else {
    tracker_.pass_row();
    ++counters_.known_rows;
  }
  if (!pending.undecodable) {
    using Reason = ReceiptLedger::Reason;
    keep_for_receipt(row->wanted ? Reason::sent : Reason::skipped, row->sequence);
  }
  ++open_.rows;
  if (transactional_ || resumes_split()) {
    open_.digest = digest_with(open_.digest, row_.event);
  }
  if (resumes_split() && open_.rows == handshake_.resumed().partial_rows &&
      open_.digest != handshake_.resumed().partial_digest) {
    return must_stop(split_differs());
  }
  if (tracker_.at_newest() && tracker_.in_flight(AckTracker::Place::dead_letters) == 0) {
    mark_rows(now);
  }
  return Handled::taken;
}

void TransactionHandler::keep_for_receipt(ReceiptLedger::Reason reason, std::uint64_t sequence) {
  ReceiptLedger& receipts = handshake_.receipts();
  if (!receipts.in_use()) return;
  const bool is_from_table = source_.traits().gives_older_rows;
  receipts.keep(reason, sequence, is_from_table ? Lsn() : open_.context.commit_lsn);
}

Outcome TransactionHandler::on_commit(const Commit& commit, Now now) {
  if (!tracker_.in_transaction()) {
    return outside_transaction("a commit");
  }
  const bool awaits_letters =
      transactional_ && tracker_.in_flight(AckTracker::Place::dead_letters) > 0;
  if (awaits_letters && publisher_.awaits_whole_mark()) {
    // Delay the COMMIT until pending dead letters are durable, so that no checkpoint covers a row
    // whose dead letter could still be lost. A transaction without records goes unmarked instead,
    // or each event of a parked key would stop the stream for a write to the database.
    return Handled::held;
  }
  if (resumes_split() && open_.rows > 0 && open_.rows < handshake_.resumed().partial_rows) {
    return must_stop(split_differs());
  }
  if (auto checked = handshake_.check_passed(commit.commit_end_lsn, now); !checked) {
    return bad_stream(std::move(checked).error());
  }
  if (!open_.settled_before) {
    ++(open_.rows > 0 ? counters_.transactions : counters_.empty_transactions);
  }
  const bool newest = tracker_.at_newest();
  if (auto committed = tracker_.commit(commit.commit_end_lsn); !committed) {
    return bad_stream(std::move(committed).error());
  }
  if (open_.settled_before) {
    // This transaction was already published, but resuming from the checkpoint left the tracked LSN
    // at the start of its commit record. Advance the LSN to the record's end.
    tracker_.server_sent_all_before(commit.commit_end_lsn);
  }
  if (newest && !awaits_letters) {
    publisher_.mark(ResumePoint{commit.commit_end_lsn, Lsn{}, 0, 0}, true, now);
  }
  return Handled::committed;
}

void TransactionHandler::mark_rows(Now now) {
  if (!transactional_ || !tracker_.in_transaction() || open_.rows == 0) {
    return;
  }
  ResumePoint point{open_.context.commit_lsn, open_.context.commit_lsn, open_.rows};
  point.partial_digest = open_.digest;
  publisher_.mark(point, false, now);
}

/// Whether the open transaction's first rows are already in Kafka and so are skipped.
bool TransactionHandler::resumes_split() const {
  const ResumePoint& resumed = handshake_.resumed();
  return resumed.partial_digest != 0 && open_.context.commit_lsn == resumed.partial_commit_lsn;
}

Error TransactionHandler::split_differs() const {
  return never_retried(
      {ErrorKind::configuration,
       "the first " + std::to_string(handshake_.resumed().partial_rows) + " rows of transaction " +
           open_.context.commit_lsn.to_string() +
           " are in Kafka, but it begins with other rows now: the outbox tables, message prefixes, "
           "filter, publication or id column were changed in its middle",
       "start with the earlier settings until this transaction is through; or run \"outrider "
       "forget-position\", and what the slot has not confirmed is sent again, some of it twice",
       "SPLIT_TRANSACTION_DIFFERS"});
}

void TransactionHandler::count_skipped(Skipped::What what) {
  switch (what) {
    case Skipped::What::update:
      ++counters_.updates;
      break;
    case Skipped::What::remove:
      ++counters_.deletes;
      break;
    case Skipped::What::truncate:
      ++counters_.truncates;
      break;
    case Skipped::What::other:
      break;
  }
}

}  // namespace outrider
