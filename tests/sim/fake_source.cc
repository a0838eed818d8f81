// The database as the relay sees it: a walsender that speaks pgoutput, and its slot.
#include <algorithm>
#include <utility>

#include "sim/chance.h"
#include "sim/sim_world.h"

namespace outrider::sim {
namespace {

using std::chrono::milliseconds;

constexpr std::uint32_t kOutboxOid = 16'400;
constexpr std::uint32_t kOtherOid = 16'500;
constexpr std::int64_t kPostgresEpochUs = 946'684'800'000'000;

void put(std::string& out, std::uint64_t value, int size) {
  for (int shift = 8 * (size - 1); shift >= 0; shift -= 8) {
    out.push_back(static_cast<char>((value >> shift) & 0xFF));
  }
}

void put_text(std::string& out, const std::string& text) {
  out += text;
  out.push_back('\0');
}

std::string relation_message(std::uint32_t oid, const std::string& table) {
  std::string out = "R";
  put(out, oid, 4);
  put_text(out, "public");
  put_text(out, table);
  out += 'd';
  const std::vector<std::pair<std::string, std::uint32_t>> columns = {{"id", kTextOid},
                                                                      {"aggregate_type", kTextOid},
                                                                      {"aggregate_id", kTextOid},
                                                                      {"event_type", kTextOid},
                                                                      {"payload", kJsonbOid}};
  put(out, columns.size(), 2);
  for (const auto& [name, type] : columns) {
    out.push_back('\0');
    put_text(out, name);
    put(out, type, 4);
    put(out, 0xFFFFFFFF, 4);
  }
  return out;
}

std::string insert_message(const Row& row) {
  std::string out = "I";
  put(out, row.outbox ? kOutboxOid : kOtherOid, 4);
  out += 'N';
  put(out, 5, 2);
  for (const std::string& value :
       {row.id, std::string("order"), row.key, row.topic, "{\"n\": " + row.id + "}"}) {
    if (row.unroutable && value == row.topic) {
      out += 'n';
      continue;
    }
    out += 't';
    put(out, value.size(), 4);
    out += value;
  }
  return out;
}

std::string logical_message(const Transaction& transaction, const std::string& prefix,
                            const std::string& content) {
  std::string out = "M";
  out.push_back(transaction.alone ? '\0' : '\1');
  put(out, transaction.commit_end_lsn.to_wire(), 8);
  put_text(out, prefix);
  put(out, content.size(), 4);
  return out + content;
}

std::string event_message(const Transaction& transaction, const Row& row) {
  if (!row.outbox) {
    return logical_message(transaction, "noise", std::string("\0{\xFF", 3));
  }
  return logical_message(transaction, "outrider",
                         "{\"id\": " + row.id + ", \"aggregate_id\": \"" + row.key + "\", " +
                             (row.unroutable ? "" : "\"event_type\": \"" + row.topic + "\", ") +
                             "\"payload\": {\"n\": " + row.id + "}}");
}

std::uint64_t postgres_time(WallTime time) {
  return static_cast<std::uint64_t>(time.time_since_epoch().count() - kPostgresEpochUs);
}

/// Leaves room for the xids of its savepoints.
std::uint32_t xid_of(const Transaction& transaction) {
  return static_cast<std::uint32_t>(transaction.commit_lsn.to_wire() * 16);
}

std::string annotation_message(const Transaction& transaction) {
  return logical_message(transaction, "outrider", R"({"annotate": {"note": "noted"}})");
}

std::vector<std::string> streamed_changes(const Transaction& transaction) {
  std::vector<std::string> changes = {relation_message(kOtherOid, "other"),
                                      relation_message(kOutboxOid, "outbox")};
  for (std::size_t i = 0; i < transaction.rows.size(); ++i) {
    const Row& row = transaction.rows[i];
    if (transaction.annotated_from == i) changes.push_back(annotation_message(transaction));
    changes.push_back(row.message ? event_message(transaction, row) : insert_message(row));
  }
  return changes;
}

std::string begin_message(const Transaction& transaction) {
  std::string out = "B";
  put(out, transaction.commit_lsn.to_wire(), 8);
  put(out, postgres_time(transaction.commit_time), 8);
  put(out, xid_of(transaction), 4);
  return out;
}

std::string commit_message(const Transaction& transaction) {
  std::string out = "C";
  out.push_back('\0');
  put(out, transaction.commit_lsn.to_wire(), 8);
  put(out, transaction.commit_end_lsn.to_wire(), 8);
  put(out, postgres_time(transaction.commit_time), 8);
  return out;
}

Error link_error(const char* what) { return Error{ErrorKind::transient, what, "", ""}; }

}  // namespace

void FakeSource::open(std::optional<Lsn> resume_from, Now now) {
  if (state_ != SourceState::closed) {
    invariants_.breach("a source is opened while it is not closed");
  }
  state_ = SourceState::opening;
  resume_from_ = resume_from;
  ready_at_ = now.mono + milliseconds(draw(random_, 0, 30));
  cut_ = creation_allowed_ = created_ = exporting_ = false;
  reading_ = true;
  arrived_ = 0;
  decoder_.reset();
}

Result<> FakeSource::drive(Now now) {
  if (cut_ || (state_ != SourceState::closed && now.mono < db_.down_until)) {
    close();
    return fail(link_error("the link was cut"));
  }
  if (creation_allowed_ && !db_.has_slot && happens(random_, 0.5)) {
    make_slot();
  }
  if (state_ != SourceState::opening || now.mono < ready_at_ || exporting_ ||
      (creation_allowed_ && !db_.has_slot)) {
    return {};
  }
  if (happens(random_, odds_.refuse_connection)) {
    close();
    return fail(link_error("the server refused the connection"));
  }
  if (Result<> identified = identify(); !identified) {
    close();
    return identified;
  }
  if (db_.has_slot) {
    begin_stream(now);
  } else {
    state_ = SourceState::asking;
  }
  return {};
}

/// Refuses a reconnect where SlotOpener does.
Result<> FakeSource::identify() {
  if (resume_from_ && *resume_from_ > fork_of(identity_.timeline).value_or(Lsn::max())) {
    return fail(ErrorKind::fatal, "the server was promoted", "", "SERVER_PROMOTED");
  }
  if (resume_from_ && !db_.has_slot) {
    return fail(with_lost_slot({ErrorKind::fatal, "the slot has disappeared", "", "SLOT_MISSING"}));
  }
  identity_.timeline = db_.timeline;
  return {};
}

void FakeSource::make_slot() {
  db_.has_slot = created_ = true;
  exporting_ = odds_.snapshot;
  db_.confirmed = db_.saved_confirmed = db_.wal_end;
  if (!odds_.snapshot) return;
  db_.exported = db_.table.size();
  invariants_.slot_made(db_.wal_end);
}

void FakeSource::begin_stream(Now now) {
  db_.exported.reset();
  state_ = SourceState::streaming;
  start_ = std::max(std::min(resume_from_.value_or(Lsn{}), replay_from_), db_.confirmed);
  transaction_ = static_cast<std::size_t>(
      std::find_if(db_.wal.begin(), db_.wal.end(),
                   [this](const Transaction& t) { return t.commit_lsn >= start_; }) -
      db_.wal.begin());
  row_ = 0;
  begun_ = relation_sent_ = false;
  streaming_.reset();
  if (odds_.streaming && start_ >= no_streaming_until_) streaming_.emplace();
  start_pending_ = true;
  arrived_ = 1;
  invariants_.stream_started(db_.confirmed, now);
}

void FakeSource::exchange(Now) {
  if (state_ != SourceState::streaming && state_ != SourceState::finishing) {
    return;
  }
  arrived_ = std::min<std::uint64_t>(arrived_ + draw(random_, 0, 8), 64);
  deliver_statuses(draw(random_, 0, statuses_.size()));
}

void FakeSource::deliver_statuses(std::size_t count) {
  for (; count > 0 && !statuses_.empty(); --count) {
    db_.confirmed = std::max(db_.confirmed, statuses_.front().flushed_lsn);
    statuses_.pop_front();
  }
}

Result<bool> FakeSource::next(Change& change, Now) {
  if (cut_) {
    close();
    return fail(link_error("the link was cut"));
  }
  if (state_ == SourceState::finishing) {
    deliver_statuses(statuses_.size());
    change = StreamEnd{};
    return true;
  }
  if (state_ == SourceState::streaming && !reading_ && !start_pending_) {
    invariants_.breach("a change was pulled while reading was off");
  }
  if (state_ != SourceState::streaming || arrived_ == 0) {
    return false;
  }
  --arrived_;
  return next_message(change);
}

Result<bool> FakeSource::next_message(Change& change) {
  if (start_pending_) {
    start_pending_ = false;
    change = StreamStart{start_, {}, false, created_, db_.wal_end, db_.confirmed, db_.confirmed};
    return true;
  }
  if (streaming_ && streaming_->held().has_next()) {
    return next_streamed(change);
  }
  if (transaction_ >= db_.wal.size()) {
    arrived_ = 0;
    change = Keepalive{db_.wal_end, happens(random_, 0.2)};
    return true;
  }
  const Transaction& transaction = db_.wal[transaction_];
  if (happens(random_, 0.05)) {
    change = Keepalive{transaction.commit_lsn, happens(random_, 0.5)};
    return true;
  }
  if (streaming_ && !begun_) {
    if (!stream_ahead()) {
      change = StreamEnd{.rewinds = true};
      return true;
    }
    if (streaming_->held().has_next()) return next_streamed(change);
  }
  if (transaction.alone) {
    ++transaction_;
    return emit(change, transaction.commit_end_lsn,
                event_message(transaction, transaction.rows.front()));
  }
  if (!begun_) {
    begun_ = true;
    annotated_ = false;
    return emit(change, transaction.commit_lsn, begin_message(transaction));
  }
  if (!relation_sent_ && row_ == 0 && !transaction.rows.empty()) {
    relation_sent_ = true;
    buffer_ = relation_message(kOtherOid, "other");
    OUTRIDER_TRY(decoder_.decode(transaction.commit_lsn, buffer_));
    return emit(change, transaction.commit_lsn, relation_message(kOutboxOid, "outbox"));
  }
  if (transaction.annotated_from == row_ && !std::exchange(annotated_, true)) {
    return emit(change, transaction.commit_lsn, annotation_message(transaction));
  }
  if (row_ < transaction.rows.size()) {
    const Row& row = transaction.rows[row_++];
    return emit(change, transaction.commit_lsn,
                row.message ? event_message(transaction, row) : insert_message(row));
  }
  begun_ = false;
  row_ = 0;
  ++transaction_;
  return emit(change, transaction.commit_end_lsn, commit_message(transaction));
}

/// Streams parts of the next few transactions, and commits the first if it was streamed. False: the
/// relay has to reconnect.
bool FakeSource::stream_ahead() {
  for (std::size_t i = std::min(transaction_ + 3, db_.wal.size()); i-- > transaction_;) {
    const Transaction& open = db_.wal[i];
    const bool commits = i == transaction_;
    const bool due = (commits && streaming_->has(xid_of(open))) || happens(random_, 0.2);
    if (open.alone || !due) continue;
    const std::vector<std::string> changes = streamed_changes(open);
    Row undone;
    undone.id = "0";
    undone.key = undone.topic = "undone";
    if (!streaming_->stream(xid_of(open), changes,
                            commits ? changes.size() : draw(random_, 0, changes.size()),
                            happens(random_, 0.3) ? insert_message(undone) : "") ||
        (commits && !streaming_->commit(xid_of(open), commit_message(open)))) {
      no_streaming_until_ = open.commit_end_lsn;
      return false;
    }
    if (commits) ++transaction_;
  }
  return true;
}

Result<bool> FakeSource::next_streamed(Change& change) {
  const StreamedTransactions::Message& message = streaming_->held().next();
  return emit(change, message.wal_start, message.bytes);
}

Result<bool> FakeSource::emit(Change& change, Lsn wal_start, std::string bytes) {
  buffer_ = std::move(bytes);
  OUTRIDER_TRY(change, decoder_.decode(wal_start, buffer_));
  return true;
}

Result<> FakeSource::send_status(const StandbyStatus& status, Now now) {
  if (state_ != SourceState::streaming) {
    invariants_.breach("a status was sent without a stream");
  }
  if (cut_) {
    close();
    return fail(link_error("the link was cut"));
  }
  invariants_.status_sent(status.flushed_lsn, now);
  statuses_.push_back(status);
  return {};
}

void FakeSource::finish() { state_ = SourceState::finishing; }

void FakeSource::close() {
  // Statuses on the way may or may not have reached the server.
  deliver_statuses(draw(random_, 0, statuses_.size()));
  statuses_.clear();
  state_ = SourceState::closed;
  cut_ = exporting_ = false;
  db_.exported.reset();
}

}  // namespace outrider::sim
