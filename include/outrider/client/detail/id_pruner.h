// IdPruner: deletes the consumer's ids once they are older than InboxOptions::keep_ids_for.
//
// It walks through the table by age in short steps, so events go on between them, and the ids that
// other consumers keep are read only once a day. Thread: the inbox's. A failure is logged.
#pragma once

#include <chrono>
#include <string>
#include <utility>

#include "outrider/client/detail/processor.h"
#include "outrider/client/inbox_options.h"

namespace outrider::client_detail {

class IdPruner {
 public:
  IdPruner(const InboxOptions& options, Processor& processor)
      : options_(options), processor_(processor) {}

  InboxClock::time_point due() const {
    return options_.keep_ids_for ? next_step_ : InboxClock::time_point::max();
  }

  void run() {
    using namespace std::chrono_literals;
    const auto began = InboxClock::now();
    next_step_ = began + 1min;
    Database& database = *processor_.database();
    if (database.refusal_within(options_.retry_first) != nullptr) return;
    // The walk has passed the ids of letters, which may have gone since.
    if (began >= next_walk_) {
      next_walk_ = began + 24h;
      after_ = "-infinity";
    }
    std::pair<std::string, bool> step;
    const auto prune = [&] { step = processor_.ids().prune(after_, *options_.keep_ids_for); };
    if (const auto failure = database.attempt([&] { database.transact(prune); })) {
      return options_.log("old ids stay for now, and no event is affected: " + explained(*failure));
    }
    after_ = step.first;
    // It takes at most a fifth of the time.
    if (step.second) next_step_ = began + 5 * (InboxClock::now() - began);
  }

 private:
  const InboxOptions& options_;
  Processor& processor_;
  std::string after_;
  InboxClock::time_point next_step_{};
  InboxClock::time_point next_walk_{};
};

}  // namespace outrider::client_detail
