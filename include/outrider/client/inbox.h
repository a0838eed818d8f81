// outrider::Inbox: takes events from Kafka and lets each have its effect in PostgreSQL exactly
// once.
//
// For applications, not for the relay: C++17, libpq and librdkafka, all of it in these headers. For
// each record or batch it opens a transaction, notes the event's id in outrider.processed_events
// (sql/inbox.sql), skips an event that is known, else runs the handler in that transaction, and
// commits. The database also has each partition's position, and Kafka's offset only follows that.
// So a repeated record, a crash at any point, a partition that moves to another process and a
// failover of the database change nothing. Events of one partition are processed in their order;
// one that fails holds up its partition, not the others, until it succeeds or is a dead letter.
//
// Thread: the one that calls work(); the handler runs in it, and any may call stats() and
// health().
// Errors: the constructor throws for bad options, work() when going on makes no sense.
// Limits: docs/guides/cpp.md.
#pragma once

#include <chrono>
#include <future>
#include <memory>
#include <stdexcept>
#include <system_error>
#include <thread>
#include <utility>

#include "outrider/client/detail/checked_options.h"
#include "outrider/client/detail/progress.h"
#include "outrider/client/detail/scheduler.h"
#include "outrider/client/detail/settler.h"
#include "outrider/client/detail/stats_board.h"
#include "outrider/client/handlers.h"
#include "outrider/client/inbox_metrics.h"
#include "outrider/client/inbox_options.h"

namespace outrider {

class Inbox {
 public:
  /// Takes InboxHandlers or PqxxHandlers.
  template <typename LibrarySession>
  Inbox(InboxOptions options, BasicInboxHandlers<LibrarySession> handlers)
      : options_(client_detail::checked_options(std::move(options))),
        settler_(options_, std::move(handlers), board_),
        progress_(std::make_unique<client_detail::Progress>(options_, settler_.database(), lag_)),
        scheduler_(options_, settler_, *progress_, board_) {}

  /// Takes one handler for all events.
  Inbox(InboxOptions options, InboxHandler handler)
      : Inbox(std::move(options), InboxHandlers().otherwise(std::move(handler))) {}

  Inbox(const Inbox&) = delete;
  Inbox& operator=(const Inbox&) = delete;
  ~Inbox() { close(); }

  /// Process the next event or batch, and what is due for a retry; wait at most that long for an
  /// event. Call it again and again: a process that does not for max.poll.interval.ms loses its
  /// partitions. True if a record came.
  bool work(std::chrono::milliseconds wait) {
    if (!progress_) throw std::logic_error("the inbox is closed");
    return scheduler_.work(wait);
  }

  /// Asks no server, and never waits for work(). Any thread may call it.
  InboxStats stats() const {
    InboxStats current = board_.read();
    current.lag += lag_->unread();
    return current;
  }

  /// True if events arrive and take effect, and else it says why not. It is called like stats().
  InboxHealth health() const { return board_.health(); }

  /// Store the positions of what is done, leave the group, and disconnect, within five seconds. The
  /// destructor does it too.
  void close() {
    if (!progress_) return;
    scheduler_.close();
    progress_->forget_service();
    // librdkafka waits for an absent broker until the session times out, and cannot be cut short.
    std::packaged_task<void()> leave(
        [progress = std::move(progress_), producer = settler_.release_producer()]() mutable {
          progress->finish();
          progress.reset();
          producer.reset();
        });
    const std::future<void> left = leave.get_future();
    try {
      std::thread closer(std::move(leave));
      if (left.wait_for(kCloseTimeout) == std::future_status::ready) return closer.join();
      closer.detach();
      options_.log("closed without a server's answer; events that come again will be skipped");
    } catch (const std::system_error&) {
      // Without a thread, the clients close here as the task is destroyed.
    }
  }

 private:
  static constexpr std::chrono::seconds kCloseTimeout{4};

  InboxOptions options_;
  client_detail::StatsBoard board_;
  client_detail::Settler settler_;
  /// Shared, because the progress may outlive the inbox while it waits for an absent server.
  std::shared_ptr<client_detail::LagMeter> lag_ = std::make_shared<client_detail::LagMeter>();
  std::unique_ptr<client_detail::Progress> progress_;
  client_detail::Scheduler scheduler_;  // Behind the Kafka client, so that its messages go first.
};

}  // namespace outrider
