// LetterBook is what a relay knows about its dead letters.
//
// DeadLetterer adds to it when it makes a letter, DeadLetterRetry clears it as letters are
// delivered, and Publisher consults it for each row. Thread: loop. Pure.
#pragma once

#include "core/relay/failure_policy.h"
#include "core/relay/holdup.h"
#include "core/relay/known_letters.h"
#include "core/relay/relay_parts.h"

namespace outrider {

struct LetterBook {
  explicit LetterBook(const RelayOptions& options)
      : policy(options.dead_letters, options.random_seed) {}

  FailurePolicy policy;
  KnownLetters known;
  LetterStreak streak;
};

}  // namespace outrider
