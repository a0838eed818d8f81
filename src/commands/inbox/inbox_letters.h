// InboxLetters reads and changes the dead letters and gaps in a consumer's own database.
//
// It only uses what sql/inbox.sql has granted, so it needs no more rights than the consumer has,
// and never reads a payload. It holds one page of letters at a time, and no snapshot between two
// pages. Blocks; for the main thread only. Errors come with a remedy that suits an inbox.
#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <set>
#include <string>

#include "postgres/client/sql_session.h"

namespace outrider {

/// A letter is selected if it fits every member that is not empty.
struct InboxSelection {
  std::set<std::int64_t> numbers;
  std::string consumer;
  std::string type;
  std::string state;
  std::int64_t after = 0;
  std::int64_t last = std::numeric_limits<std::int64_t>::max();
};

/// Returns "3, 5, 8", for SQL and for messages.
std::string letter_numbers_text(const std::set<std::int64_t>& numbers);

struct InboxTally {
  std::int64_t selected = 0;
  std::int64_t last = 0;  ///< The highest number among those.
  /// Letters that are parked or due, and that only the selection's state leaves out.
  std::int64_t passed_over = 0;
};

enum class InboxChange : std::uint8_t { retry, discard };

struct InboxChanged {
  std::int64_t count = 0;
  std::set<std::int64_t> unknown;  ///< The selection's numbers that led to no letter.
};

class InboxLetters {
 public:
  explicit InboxLetters(SqlSession& session) : session_(session) {}

  /// Returns the first `size` letters with the columns of list_inbox_letters(), and age_seconds.
  Result<QueryResult> page(const InboxSelection& selection, std::size_t size);

  Result<InboxTally> tally(const InboxSelection& selection);

  /// Changes all selected letters in one transaction, or none of them.
  Result<InboxChanged> change(InboxChange what, const InboxSelection& selection);

  /// These two go by the selection's numbers and consumer. The second returns the gaps' numbers.
  Result<QueryResult> open_gaps(const InboxSelection& selection);
  Result<QueryResult> accept_gaps(const InboxSelection& selection);

 private:
  Result<QueryResult> ask(const std::string& sql);

  SqlSession& session_;
};

}  // namespace outrider
