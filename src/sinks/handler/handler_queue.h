// HandlerQueue carries batches from the relay to a service's threads, and their answers back.
//
// One queue serves all pipelines of an embedded relay, and outlives their sinks. A handler cannot
// be cancelled, so the queue hands out no key while a batch with that key is out, even if the sink
// has given that batch up. Thread: any. Limits: each sender bounds what it offers.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <unordered_set>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/loop/doorbell.h"
#include "core/ports/sink.h"
#include "outrider/event_batch.h"

namespace outrider {

/// One sink's end of the queue.
class HandlerSender {
 public:
  explicit HandlerSender(std::string pipeline) : pipeline_(std::move(pipeline)) {}

  const std::string& pipeline() const { return pipeline_; }
  /// Rings when an answer has come, or the last waiting batch was taken.
  const Doorbell& doorbell() const { return doorbell_; }
  bool has_withdrawn(std::uint64_t ticket) const { return ticket <= withdrawn_; }
  /// See EventSink::set_unsent_from().
  Lsn unsent_from() const { return Lsn::from_wire(unsent_from_); }
  void set_unsent_from(Lsn lsn) { unsent_from_ = lsn.to_wire(); }

 private:
  friend class HandlerQueue;

  const std::string pipeline_;
  const Doorbell doorbell_;
  std::atomic<std::uint64_t> withdrawn_ = 0;
  std::atomic<std::uint64_t> unsent_from_ = Lsn::max().to_wire();
  // The queue's mutex guards these two.
  std::vector<std::pair<std::uint64_t, HandlerAnswer>> answers_;
  std::size_t waiting_ = 0;
};

struct HandlerBatch {
  std::shared_ptr<HandlerSender> sender;
  std::uint64_t ticket = 0;  ///< A sender's tickets ascend from 1.
  std::vector<MessagePtr> messages;
  std::vector<std::uint32_t> sends = {};  ///< How often each was offered, including this time.
};
using HandlerBatchPtr = std::shared_ptr<const HandlerBatch>;

class HandlerQueue {
 public:
  // The relay's side. No call blocks.

  void offer(std::vector<HandlerBatchPtr> batches);

  struct News {
    std::vector<std::pair<std::uint64_t, HandlerAnswer>> answers;  ///< With their tickets.
    std::size_t waiting = 0;  ///< The sender's batches that no thread has taken yet.
  };
  News collect(HandlerSender& sender);

  /// Takes back the sender's waiting batches, and ignores the answers up to that ticket.
  void withdraw(HandlerSender& sender, std::uint64_t last_ticket);

  struct Loan {
    HandlerBatchPtr batch;
    std::uint64_t number = 0;
    MonoTime since;
  };
  /// Returns the pipeline's batch that has been out for longest.
  std::optional<Loan> oldest_loan(const std::string& pipeline) const;
  /// Returns since when batches have waited while no thread of the service was working or asking.
  std::optional<MonoTime> unattended_since() const;

  /// Ends every take(), now and later.
  void close();

  // The service's side.

  /// Blocks until there is a batch. Returns nothing once the queue is closed, or at `until`.
  std::optional<Loan> take(std::optional<MonoTime> until = std::nullopt);
  /// Call it once for each loan.
  void answer(const Loan& loan, HandlerAnswer answer);

  /// Marks a thread that will come back for the next batch, however long it is descheduled.
  class Attendance {
   public:
    explicit Attendance(HandlerQueue& queue) : queue_(queue) { ++queue_.attendants_; }
    ~Attendance() { --queue_.attendants_; }
    Attendance(const Attendance&) = delete;
    Attendance& operator=(const Attendance&) = delete;

   private:
    HandlerQueue& queue_;
  };

 private:
  bool has_key_out(const HandlerBatch& batch) const;
  Loan lend(const HandlerBatchPtr& batch);

  mutable std::mutex mutex_;
  std::condition_variable changed_;
  std::deque<HandlerBatchPtr> waiting_;
  std::map<std::uint64_t, Loan> loans_;  ///< By their number.
  /// Hashes of the loans' keys. A collision only delays a batch.
  std::unordered_set<std::size_t> keys_out_;
  std::uint64_t last_loan_ = 0;
  MonoTime attended_at_{};
  std::atomic<int> attendants_ = 0;
  bool is_closed_ = false;
};

}  // namespace outrider
