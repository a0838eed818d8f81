// `outrider inbox gaps` and `accept`: the records that Kafka no longer had for a consumer.
//
// They need no more rights than the consumer has. Results go to standard output. Blocks; for the
// main thread only.
#pragma once

#include "commands/inbox/inbox_letters.h"

namespace outrider {

/// Prints the selected open gaps with their remedy. Returns the exit code.
Result<int> list_inbox_gaps(InboxLetters& inbox, const InboxSelection& selection);

/// Closes the selected open gaps. Returns the exit code.
Result<int> accept_inbox_gaps(InboxLetters& inbox, const InboxSelection& selection);

/// Prints a line if there are open gaps, and nothing if they cannot be read.
void mention_inbox_gaps(InboxLetters& inbox, const InboxSelection& selection);

}  // namespace outrider
