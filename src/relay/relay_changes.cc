// What the relay does with each kind of change; the turn and the phases are in relay.cc.
#include <algorithm>
#include <utility>
#include <variant>

#include "outrider/base/check.h"
#include "outrider/base/murmur2.h"
#include "outrider/relay/relay.h"

namespace outrider {
namespace {

constexpr const char* kProtocolHint =
    "this is a fault of the output plugin or of the relay; report it";

std::uint64_t bytes_of(const Insert& insert) {
  std::uint64_t bytes = 0;
  for (const ColumnValue& value : insert.values) {
    bytes += value.text.size();
  }
  return bytes;
}

/// Stored with positions, so it must never change. The factor is FNV's prime.
std::uint64_t digest_with(std::uint64_t digest, const OutboxEvent& event) {
  return digest * 0x100000001b3U +
         (std::uint64_t{murmur2(event.table)} << 32U | murmur2(event.event_id));
}

}  // namespace

bool Relay::handle(const Change& change, Now now) {
  if (const auto* insert = std::get_if<Insert>(&change)) {
    return handle_insert(*insert, now);
  }
  if (const auto* begin = std::get_if<Begin>(&change)) {
    return handle_begin(*begin, *begin, now);
  }
  if (const auto* commit = std::get_if<Commit>(&change)) {
    return handle_commit(*commit, now);
  }
  if (const auto* keepalive = std::get_if<Keepalive>(&change)) {
    if (!tracker_.in_transaction() &&
        !same_history(recovery_.check_passed(keepalive->wal_end, now), now)) {
      return true;
    }
    tracker_.server_sent_all_before(keepalive->wal_end);
    if (keepalive->reply_requested) {
      confirmer_.request_reply();
    }
  } else if (const auto* skipped = std::get_if<Skipped>(&change)) {
    handle_skipped(*skipped);
  } else if (const auto* message = std::get_if<LogicalMessage>(&change)) {
    return handle_message(*message, now);
  } else if (const auto* start = std::get_if<StreamStart>(&change)) {
    handle_start(*start, now);
  } else if (phase_ == Phase::finishing) {
    OUTRIDER_CHECK(std::holds_alternative<StreamEnd>(change), "every kind of change is handled");
    shutdown_.set_confirmed_all(shutdown_.drains() && tracker_.in_flight_records() == 0 &&
                                !tracker_.unfinished());
    source_.close();
    enter(Phase::stopped);
  } else {
    lose_source(Error{ErrorKind::transient, "the server ended the stream", "", ""}, now);
  }
  return true;
}

/// `in_wal`: by what the transaction is recognised when it comes again.
bool Relay::handle_begin(const Begin& begin, const Begin& in_wal, Now now) {
  if (!same_history(recovery_.check_begin(in_wal, now), now)) {
    return true;
  }
  auto settled = tracker_.begin(begin.commit_lsn, begin.commit_time);
  if (!settled) {
    lose_source(std::move(settled).error(), now);
    return true;
  }
  open_ = OpenTransaction{};
  open_.context = RowContext{begin.xid, begin.commit_lsn, begin.commit_time, 0};
  open_.produce_options.stamp_expired = source_.traits().gives_older_rows;
  open_.settled_before = *settled;
  return true;
}

bool Relay::handle_insert(const Insert& insert, Now now) {
  if (!tracker_.in_transaction()) {
    lose_source(Error{ErrorKind::fatal, "a row came outside a transaction", kProtocolHint, ""},
                now);
    return true;
  }
  if (open_.settled_before) {
    return skip_settled(mapper_.map(insert, open_.context, row_) != MapOutcome::not_outbox, now);
  }
  open_.context.index_in_transaction = open_.rows;
  row_.event = OutboxEvent{};
  row_bytes_ = bytes_of(insert);
  auto mapped = mapper_.map(insert, open_.context, row_);
  if (mapped && *mapped == MapOutcome::not_outbox) {
    if (insert.change != nullptr) {
      const bool is_update = insert.change->what == RowChange::What::update;
      handle_skipped({is_update ? Skipped::What::update : Skipped::What::truncate});
    } else {
      ++counters_.other_tables;
    }
    return true;
  }
  return handle_row(mapped ? nullptr : &mapped.error(), now);
}

bool Relay::skip_settled(bool is_event, Now now) {
  if (!is_event || same_history(recovery_.check_event(now), now)) {
    ++counters_.known_rows;
  }
  return true;
}

bool Relay::handle_undecodable(Now now) {
  if (open_.settled_before) {
    return skip_settled(true, now);
  }
  row_.event = OutboxEvent{};
  row_bytes_ = pending_.undecodable->bytes.size();
  return handle_row(&pending_.undecodable->error, now);
}

/// `pending_.change` is a row, or `pending_.undecodable`; `fault`: why it is no record.
bool Relay::handle_row(const Error* fault, Now now) {
  if (open_.rows == 0 && !same_history(recovery_.check_event(now), now)) {
    return true;
  }
  auto row = tracker_.next_row();
  if (!row) {
    lose_source(std::move(row).error(), now);
    return true;
  }
  if (!row->wanted) {
    tracker_.pass_row();
    ++counters_.known_rows;
  } else {
    if (fault == nullptr) {
      put_annotations(open_.annotations.headers(), row_.record.headers);
    }
    auto taken = publisher_.publish({*row, pending_, open_, row_, fault}, now);
    if (!taken) {
      stop_with(std::move(taken).error(), now);
      return true;
    }
    if (!*taken) {
      return false;
    }
    note_received(*row);
  }
  ++open_.rows;
  if (transactions_ != nullptr || resumes_split()) {
    open_.digest = digest_with(open_.digest, row_.event);
  }
  if (resumes_split() && open_.rows == recovery_.resumed().partial_rows &&
      open_.digest != recovery_.resumed().partial_digest) {
    stop_with(split_differs(), now);
  } else if (tracker_.at_newest() && tracker_.in_flight(AckTracker::Place::dead_letters) == 0) {
    mark_row(now);
  }
  return true;
}

/// The first rows of the open transaction are passed by, because they are in Kafka already.
bool Relay::resumes_split() const {
  return recovery_.resumed().partial_digest != 0 &&
         open_.context.commit_lsn == recovery_.resumed().partial_commit_lsn;
}

Error Relay::split_differs() const {
  return Error{
      ErrorKind::configuration,
      "the first " + std::to_string(recovery_.resumed().partial_rows) + " rows of transaction " +
          open_.context.commit_lsn.to_string() +
          " are in Kafka, but it begins with other rows now: the outbox tables, message prefixes, "
          "publication or id column were changed in its middle",
      "start with the earlier settings until this transaction is through; or run \"outrider "
      "forget-position\", and what the slot has not confirmed is sent again, some of it twice",
      "SPLIT_TRANSACTION_DIFFERS"};
}

bool Relay::handle_commit(const Commit& commit, Now now) {
  if (!tracker_.in_transaction()) {
    lose_source(Error{ErrorKind::fatal, "a commit came outside a transaction", kProtocolHint, ""},
                now);
    return true;
  }
  if (transactions_ != nullptr && tracker_.in_flight(AckTracker::Place::dead_letters) > 0) {
    return false;  // A position that covers a dead letter must not be stored before it is durable.
  }
  if (resumes_split() && open_.rows > 0 && open_.rows < recovery_.resumed().partial_rows) {
    stop_with(split_differs(), now);
    return true;
  }
  if (!same_history(recovery_.check_passed(commit.commit_end_lsn, now), now)) {
    return true;
  }
  if (!open_.settled_before) {
    ++(open_.rows > 0 ? counters_.transactions : counters_.empty_transactions);
  }
  const bool newest = tracker_.at_newest();
  if (auto committed = tracker_.commit(commit.commit_end_lsn); !committed) {
    lose_source(std::move(committed).error(), now);
    return true;
  }
  if (open_.settled_before) {
    // A stored position is applied only up to the start of its last commit record.
    tracker_.server_sent_all_before(commit.commit_end_lsn);
  }
  if (newest) {
    publisher_.mark(ResumePoint{commit.commit_end_lsn, Lsn{}, 0, 0}, true, now);
  }
  settle(now);
  return true;
}

/// Behind the rows that the open transaction has brought so far.
void Relay::mark_row(Now now) {
  ResumePoint point{open_.context.commit_lsn, open_.context.commit_lsn, open_.rows};
  point.partial_digest = open_.digest;
  publisher_.mark(point, false, now);
}

/// Once a row, also when it comes again after a lost link or producer.
void Relay::note_received(const AckTracker::Row& row) {
  if (row.sequence > received_sequence_) {
    received_sequence_ = row.sequence;
    traffic_.received(row_.event.table, row_bytes_);
  }
}

void Relay::handle_skipped(const Skipped& skipped) {
  switch (skipped.what) {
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
