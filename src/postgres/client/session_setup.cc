#include "postgres/client/session_setup.h"

namespace outrider {

SessionSetup::Step SessionSetup::take(bool refused) {
  if (refused && !std::exchange(is_searching_, true)) {
    left_out_ = conveniences_;
    untried_.assign(conveniences_.begin(), conveniences_.end());
    return Step::ask_again;
  }
  const std::string tried = std::exchange(on_trial_, {});
  if (refused) {
    if (tried.empty()) return Step::failed;
    left_out_.insert(tried);
  }
  // Only a statement that succeeds tells which settings the session has.
  if (untried_.empty()) return refused ? Step::ask_again : Step::done;
  on_trial_ = std::move(untried_.back());
  untried_.pop_back();
  left_out_.erase(on_trial_);
  return Step::ask_again;
}

}  // namespace outrider
