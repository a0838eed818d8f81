#include "postgres/replication/heartbeat.h"

#include <utility>

namespace outrider {

void Heartbeat::take(const Answer& answer) {
  std::string trouble;
  if (answer.error) {
    trouble = answer.error->message + " (" + answer.error->sqlstate + ")";
  }
  if (!trouble.empty() && trouble != trouble_) {
    note_(SourceNote{LogLevel::warn,
                     "no heartbeat was written",
                     {{"error", trouble},
                      {"hint", "correct source.heartbeat_sql, or the role's search_path"}}});
  }
  trouble_ = std::move(trouble);
}

}  // namespace outrider
