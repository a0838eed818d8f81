// The broker as the relay sees it: partitions that append in order, outcomes that get lost, batches
// that are refused as a whole, and a stored position.
#include <algorithm>
#include <utility>

#include "sim/chance.h"
#include "sim/sim_world.h"

namespace outrider::sim {
namespace {

Error link_error(const char* what) { return Error{ErrorKind::transient, what, "", ""}; }

Rejection topic_error() {
  return {{ErrorKind::configuration, "the topic is away", "", "TOPIC_AUTHORIZATION_FAILED"},
          RejectReason::not_authorised};
}

std::string header(const KafkaRecord& record, std::string_view name) {
  for (const RecordHeader& each : record.headers) {
    if (each.name == name) {
      return std::string(each.value.value());
    }
  }
  return {};
}

}  // namespace

bool FakeSink::topic_down(const std::string& topic) const {
  const auto found = broker_.topic_down_until.find(topic);
  return found != broker_.topic_down_until.end() && now_.mono < found->second;
}

ProduceResult FakeSink::produce(const KafkaRecord& record, std::uint64_t sequence, ProduceOptions,
                                Now) {
  if (no_more_) {
    invariants_.breach("a record was handed over after the last status");
  }
  if (session_ != Session::open) {
    invariants_.breach("a record was handed over before the session was open");
  }
  if (fatal_ || committing_ || happens(random_, odds_.busy)) {
    return ProduceStatus::busy;
  }
  Copy copy{sequence,
            header(record, "id"),
            std::string(record.key.value_or("")),
            std::string(record.topic),
            std::string(record.value.value_or("")) + header(record, "note"),
            {}};
  if (copy.topic == odds_.policy.topic) {
    copy.id = header(record, "outrider.dead_letter.event_id");
    copy.letter_of = RowPlace{Lsn::parse(header(record, "outrider.dead_letter.commit_lsn")).value(),
                              std::stoull(header(record, "outrider.dead_letter.index"))};
  }
  // The client knows of some faults; of the others only the broker does.
  if (topic_down(copy.topic) && (copy.letter_of || happens(random_, 0.2))) {
    return tl::unexpected(topic_error());
  }
  tail_.reset();
  begun_at_ = begun_at_.value_or(now_.mono);
  const std::size_t partition = std::hash<std::string>{}(copy.key) % partitions_.size();
  partitions_[partition].push_back(std::move(copy));
  return ProduceStatus::accepted;
}

void FakeSink::append(const Copy& copy) {
  if (copy.letter_of) {
    invariants_.dead_lettered(copy.id, *copy.letter_of);
  } else {
    invariants_.appended(copy.id, copy.topic, copy.key, copy.value,
                         (copy.sequence & DeadLetterRetry::kSequenceBit) != 0);
    if (broker_.on_append) {
      broker_.on_append(copy.key, copy.value);
    }
  }
}

void FakeSink::accept(Copy copy, std::size_t partition) {
  if (odds_.transactional) {
    reports_.push_back(Accepted{copy.sequence});
    transaction_.push_back(std::move(copy));
    return;
  }
  append(copy);
  unreported_[partition].push_back(std::move(copy));
}

/// One request: a poison record takes its neighbours with it.
bool FakeSink::refuse_batch(std::size_t partition, std::size_t size) {
  auto& queue = partitions_[partition];
  const auto end = queue.begin() + static_cast<std::ptrdiff_t>(size);
  const auto culprit = std::find_if(queue.begin(), end, [this](const Copy& copy) {
    return !copy.letter_of && (topic_down(copy.topic) || invariants_.is_poison(copy.id));
  });
  if (culprit == end) {
    return false;
  }
  const Rejection error = topic_down(culprit->topic)
                              ? topic_error()
                              : Rejection{{ErrorKind::poison, "refused", "", "MSG_SIZE_TOO_LARGE"},
                                          RejectReason::too_large};
  for (auto copy = queue.begin(); copy != end; ++copy) {
    reports_.push_back(Refused{copy->sequence, error, copy->id, copy->topic});
  }
  queue.erase(queue.begin(), end);
  // What else was under way gets its real outcome first.
  for (auto& unreported : unreported_) {
    for (const Copy& copy : unreported) {
      reports_.push_back(Delivered{copy.sequence});
    }
    unreported.clear();
  }
  reports_.push_back(SinkLost{link_error("a record was refused")});
  fatal_ = true;
  return true;
}

void FakeSink::time_out(const char* what) {
  reports_.emplace_back(SinkLost{link_error(what)});
  fatal_ = true;
}

/// How many of the partition's records reach the broker in this step.
std::size_t FakeSink::arrivals(std::size_t partition) {
  const std::size_t queued = partitions_[partition].size();
  if (!path_.limited()) {
    return draw(random_, 0, queued);
  }
  if (path_.idle() && queued > 0) {
    sending_ = partition;
    path_.send(queued, now_.mono);
  }
  if (path_.idle() || sending_ != partition) {
    return 0;
  }
  const NarrowPath::Outcome outcome = path_.poll(now_.mono);
  if (outcome == NarrowPath::Outcome::timed_out) {
    time_out("a request timed out");
  }
  return outcome == NarrowPath::Outcome::arrived ? path_.records() : 0;
}

void FakeSink::take_batch(std::size_t partition, std::size_t size) {
  auto& queue = partitions_[partition];
  if (refuse_batch(partition, size)) {
    return;
  }
  for (std::size_t n = size; n > 0; --n) {
    accept(std::move(queue.front()), partition);
    queue.pop_front();
  }
}

void FakeSink::exchange(Now now) {
  now_ = now;
  if (!late_.empty() && happens(random_, 0.3)) {
    append(late_.front());
    late_.pop_front();
  }
  if (now.mono < broker_.down_until || fatal_) {
    return;
  }
  if (session_ == Session::opening && happens(random_, 0.3)) {
    session_ = Session::open;
    stored_ = broker_.stored;
    limit_ = stored_ && stored_->identity == identity_ ? stored_->point.lsn : Lsn{};
  }
  if (odds_.transactional && path_.limited() && begun_at_ &&
      now.mono - *begun_at_ > NarrowPath::kTransactionTimeout) {
    path_.transaction_timed_out(now.mono);
    time_out("the transaction timed out");
  }
  for (std::size_t partition = 0; partition < partitions_.size() && !fatal_; ++partition) {
    take_batch(partition, arrivals(partition));
    if (fatal_) {
      break;
    }
    auto& unreported = unreported_[partition];
    for (std::uint64_t n = draw(random_, 0, unreported.size()); n > 0; --n) {
      reports_.push_back(Delivered{unreported.front().sequence});
      unreported.pop_front();
    }
    auto& queue = partitions_[partition];
    if (!queue.empty() &&
        happens(random_, queue.front().letter_of ? odds_.lose_dead_letter : odds_.lose_outcome)) {
      reports_.push_back(Refused{
          queue.front().sequence, {link_error("the outcome is unknown")}, queue.front().id, ""});
      fatal_ = true;
    } else if (happens(random_, odds_.fatal_producer)) {
      reports_.push_back(SinkLost{link_error("out of order sequence")});
      fatal_ = true;
    }
  }
  if (!fatal_) {
    work_on_transaction();
  }
}

// ---- positions and transactions ---------------------------------------------------------------

void FakeSink::open(const SlotIdentity& identity, Now) {
  book_.reset();
  wanted_.reset();
  stored_.reset();
  if (odds_.transactional && begun_at_) {
    session_ = Session::none;
    time_out("the stream restarted within a transaction");
    return;
  }
  identity_ = identity;
  session_ = Session::opening;
}

void FakeSink::withdraw() {
  book_.reset();
  wanted_.reset();
}

StoredPosition FakeSink::position(const ResumePoint& point, Lsn flushed) const {
  StoredPosition position{identity_, point, flushed, odds_.transactional, writer_};
  position.receipts_from = receipts_from_;
  position.written_at = std::chrono::floor<std::chrono::seconds>(now_.wall);
  return position;
}

void FakeSink::store(const StoredPosition& position) {
  broker_.stored = position;
  invariants_.position_stored(position.point.lsn);
  limit_ = position.point.lsn;
}

void FakeSink::save(Lsn lsn, SaveMode mode, Now) {
  if (odds_.transactional) {
    wanted_ = lsn;
  } else if (mode == SaveMode::exact) {
    book_.settle(lsn);
  } else {
    book_.reserve(lsn);
  }
}

/// As the real stores do, this writes whatever is due as soon as the session is open.
void FakeSink::write_ahead() {
  if (writing_) {
    if (happens(random_, 0.5)) {
      store(*std::exchange(writing_, std::nullopt));
      book_.durable();
    }
    return;
  }
  if (session_ != Session::open) return;
  const std::optional<Lsn> lsn = book_.due(now_.mono);
  if (!lsn) return;
  writing_ = position({*lsn, {}, 0, 0, snapshot_}, *lsn);
  book_.written(now_.mono);
}

/// A transaction is ended at a mark, at once or a few marks later; a long one in the middle.
void FakeSink::mark(const ResumePoint& point, bool whole, Now) {
  if (committing_ || fatal_) {
    return;
  }
  tail_ = point;
  std::size_t open = transaction_.size();
  for (const auto& queue : partitions_) {
    open += queue.size();
  }
  if (open == 0) {
    return;  // As TransactionPlan: without a record there is no transaction to end.
  }
  const bool late = path_.limited() && now_.mono - begun_at_.value() >= NarrowPath::kTransactionMax;
  const double splits = open > 10 && !path_.limited() ? 0.1 : 0.0;
  if (point.retried_letter != 0 || late || happens(random_, whole ? 0.4 : splits)) {
    committing_ = point;
  }
}

void FakeSink::work_on_transaction() {
  if (!odds_.transactional) {
    write_ahead();
    return;
  }
  const bool empty = std::all_of(partitions_.begin(), partitions_.end(),
                                 [](const auto& queue) { return queue.empty(); });
  if (committing_ && empty && happens(random_, 0.5)) {
    commit();
  } else if (!committing_ && empty && session_ == Session::open && happens(random_, 0.2)) {
    if (!transaction_.empty()) {
      // transaction_max_ms splits a transaction whose next row waits.
      if (tail_ && (tail_->partial_rows == 0 || happens(random_, 0.1))) {
        committing_ = tail_;
      }
      return;
    }
    if (wanted_ && *wanted_ > limit_) {
      const ResumePoint last = broker_.stored ? broker_.stored->point : ResumePoint{};
      store(position(
          ResumePoint{*wanted_, {}, 0, 0, snapshot_, {}, 0, history_}.with_retried_of(last),
          *wanted_));
    }
  }
}

void FakeSink::commit() {
  const ResumePoint point = *std::exchange(committing_, std::nullopt);
  const bool known = !happens(random_, odds_.lose_outcome * 10);
  if (known || happens(random_, 0.5)) {
    for (const Copy& copy : transaction_) {
      append(copy);
    }
    store(position(point, point.lsn));
  }
  if (known) {
    for (const Copy& copy : transaction_) {
      reports_.push_back(Delivered{copy.sequence});
    }
  } else {
    reports_.push_back(SinkLost{link_error("the outcome of the commit is unknown")});
    fatal_ = true;
  }
  transaction_.clear();
  begun_at_.reset();
}

// ---- losing it ---------------------------------------------------------------------------------

bool FakeSink::next_report(SinkReport& report) {
  if (reports_.empty()) {
    return false;
  }
  report = std::move(reports_.front());
  reports_.pop_front();
  return true;
}

void FakeSink::purge() {
  const bool all_accepted = std::all_of(partitions_.begin(), partitions_.end(),
                                        [](const auto& queue) { return queue.empty(); });
  if (committing_ && all_accepted && !fatal_ && happens(random_, 0.5)) {
    commit();  // The request was on its way.
  }
  for (std::size_t partition = 0; partition < partitions_.size(); ++partition) {
    auto& queue = partitions_[partition];
    // A frozen broker that thaws still appends a prefix of what it had been sent; what follows a
    // refused record is never among it, and a transaction that is not committed is aborted.
    for (std::uint64_t n = fatal_ || odds_.transactional ? 0 : draw(random_, 0, queue.size());
         n > 0 && !invariants_.is_poison(queue.front().id); --n) {
      invariants_.excuse(queue.front().id);
      late_.push_back(std::move(queue.front()));
      queue.pop_front();
    }
    queue.clear();
    for (const Copy& copy : unreported_[partition]) {
      invariants_.excuse(copy.id);
    }
    unreported_[partition].clear();
  }
  if (writing_ && !fatal_ && happens(random_, 0.5)) {
    store(*writing_);
  }
  writing_.reset();
  book_.lost();
  committing_.reset();
  tail_.reset();
  transaction_.clear();
  begun_at_.reset();
  path_.disconnect();
  reports_.clear();
  fatal_ = false;
}

void FakeSink::restart(Now) {
  purge();
  session_ = Session::none;
}

void FakeSink::abandon() { purge(); }

}  // namespace outrider::sim
