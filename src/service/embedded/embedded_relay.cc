// EmbeddedRelay, and the life of its thread.
#include <pthread.h>
#include <signal.h>

#include <chrono>
#include <future>
#include <thread>
#include <utility>

#include "base/loop/detached.h"
#include "base/loop/plain_locale.h"
#include "service/embedded/embedded_parts.h"
#include "service/embedded/event_batch.h"
#include "service/embedded/service_host.h"

namespace outrider {
namespace {

/// A helper thread may hang on a server that is gone. The library is never unloaded, so it is safe
/// to leave such a thread behind.
constexpr std::chrono::seconds kHelperThreadsTimeout{2};

/// Blocks all signals but faults on the calling thread while it lives. A thread that is started
/// meanwhile inherits that, and so never takes a signal that is meant for the service.
class BlockedSignals {
 public:
  BlockedSignals() {
    sigset_t blocked;
    sigfillset(&blocked);
    for (const int fault : {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGSYS, SIGABRT}) {
      sigdelset(&blocked, fault);
    }
    pthread_sigmask(SIG_BLOCK, &blocked, &before_);
  }
  ~BlockedSignals() { pthread_sigmask(SIG_SETMASK, &before_, nullptr); }
  BlockedSignals(const BlockedSignals&) = delete;
  BlockedSignals& operator=(const BlockedSignals&) = delete;

 private:
  sigset_t before_{};
};

void await_helper_threads() {
  const auto end = std::chrono::steady_clock::now() + kHelperThreadsTimeout;
  while (detached_work_running() && std::chrono::steady_clock::now() < end) {
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }
}

std::optional<EventBatch> batch_if_lent(const std::shared_ptr<HandlerQueue>& queue,
                                        std::optional<MonoTime> until) {
  std::optional<HandlerQueue::Loan> loan = queue->take(until);
  if (!loan) return std::nullopt;
  return event_batch_of(queue, std::move(*loan));
}

}  // namespace

void EmbeddedRelay::Parts::run(const EmbeddedOptions& options, std::promise<Trouble> started) {
  const PlainLocale locale;
  pthread_setname_np(pthread_self(), "outrider");
  link->begin();
  Result<std::unique_ptr<ServiceHost>> host = ServiceHost::create(options, link, *queue);
  if (!host) return started.set_value(host.error());
  started.set_value(std::nullopt);
  const RelayEnd end = (*host)->run();
  host->reset();
  await_helper_threads();
  link->end(end);
  queue->close();
}

EmbeddedRelay::EmbeddedRelay(EmbeddedOptions options)
    : parts_(std::make_unique<Parts>(options.operation_timeout)) {
  std::promise<Trouble> started;
  std::future<Trouble> start = started.get_future();
  {
    const BlockedSignals blocked;
    parts_->thread = std::thread(&Parts::run, parts_.get(), std::move(options), std::move(started));
  }
  if (const Trouble error = start.get()) {
    parts_->thread.join();
    throw RelayError(end_by(*error));
  }
}

EmbeddedRelay::~EmbeddedRelay() {
  stop();
  parts_->thread.join();
}

void EmbeddedRelay::serve(const Handler& handler) {
  const HandlerQueue::Attendance attendance(*parts_->queue);
  while (std::optional<EventBatch> batch = next()) batch->answer_by(handler);
}

std::optional<EventBatch> EmbeddedRelay::next() {
  return batch_if_lent(parts_->queue, std::nullopt);
}

std::optional<EventBatch> EmbeddedRelay::next(std::chrono::milliseconds timeout) {
  return batch_if_lent(parts_->queue, time_after(timeout));
}

void EmbeddedRelay::stop() noexcept { parts_->link->request_stop(); }

RelayEnd EmbeddedRelay::wait() { return parts_->link->await_end(); }

bool EmbeddedRelay::has_ended() const { return parts_->link->known_end().has_value(); }

}  // namespace outrider
