#include "postgres/polling/batch_hold.h"

#include <fmt/core.h>

#include <string>

#include "postgres/client/lock_watch.h"

namespace outrider {

void BatchHold::advanced(MonoTime now) {
  next_question_ = now + kStandstillMax;
  is_in_the_way_ = false;
}

// The savepoint keeps the batch's transaction usable if the role may not read pg_locks.
Result<> BatchHold::ask(Now now) {
  next_question_ = now.mono + kQuestionInterval;
  const std::string sql = fmt::format("SAVEPOINT question; SELECT 1 WHERE {}; RELEASE question",
                                      blocks_others_sql(Held::table));
  return connection_.send(sql, now, [this](const Answer& answer, Now at) {
    if (answer.error) {
      next_question_ = MonoTime::max();
      return connection_.send("ROLLBACK TO question; RELEASE question", at, {});
    }
    is_in_the_way_ = !answer.rows.rows.empty();
    return Result<>();
  });
}

}  // namespace outrider
