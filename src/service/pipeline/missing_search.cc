#include "service/pipeline/missing_search.h"

#include <fmt/core.h>

#include <utility>
#include <vector>

#include "core/route/outbox_layout.h"
#include "postgres/client/sql_text.h"
#include "postgres/recovery/reconciler.h"

namespace outrider {

Result<MissingSearch> MissingSearch::begin(std::weak_ptr<Reconciler> reconciler, bool searches) {
  MissingSearch search;
  search.reconciler_ = std::move(reconciler);
  if (!searches) return search;
  const std::shared_ptr<Reconciler> live = search.reconciler_.lock();
  if (!live || !live->is_running()) {
    return fail(ErrorKind::configuration,
                "--missing needs receipts, and this relay is not writing any",
                "give the command to the relay that holds the slot; \"outrider doctor\" tells "
                "whether the pipeline has receipts; without them, select the rows with --since");
  }
  search.round_ = live->request_round(true);
  return search;
}

bool MissingSearch::poll() {
  if (is_over()) return true;
  const std::shared_ptr<Reconciler> live = reconciler_.lock();
  if (!live || !live->is_running()) {
    error_ = transient("the relay lost its stream while it searched for missing rows",
                       "nothing was sent; run the command again");
  } else if (live->rounds_ended() >= round_) {
    round_ = 0;
    conditions_ = live->missing_rows_sql();
    if (const std::vector<Error> problems = live->problems(true); !problems.empty()) {
      error_ = transient(problems.front().message, "run the command again for its missing rows");
    }
  }
  return is_over();
}

std::string MissingSearch::condition(const QualifiedName& table) const {
  const auto found = conditions_.find(quote_table_name(table));
  if (found == conditions_.end()) return "false";
  return fmt::format("EXISTS (SELECT FROM (SELECT {}.*) o WHERE {})", quote_always(table.table),
                     found->second);
}

void MissingSearch::rows_were_sent() const {
  if (const std::shared_ptr<Reconciler> live = reconciler_.lock()) live->request_round(false);
}

}  // namespace outrider
