#include "service/pipeline/missing_search.h"

#include <fmt/core.h>

#include <utility>
#include <vector>

#include "core/route/outbox_layout.h"
#include "postgres/client/sql_text.h"

namespace outrider {

Result<MissingSearch> MissingSearch::begin(std::weak_ptr<Reconciler> reconciler,
                                           const RepublishOrder& order, MonoTime now) {
  MissingSearch search;
  search.reconciler_ = std::move(reconciler);
  if (!order.missing) return search;
  const std::shared_ptr<Reconciler> live = search.reconciler_.lock();
  if (!live || !live->is_running()) {
    return fail(ErrorKind::configuration,
                "--missing needs receipts, and this relay is not writing any",
                "give the command to the relay that holds the slot; \"outrider doctor\" tells "
                "whether the pipeline has receipts; without them, select the rows with --since");
  }
  search.round_ = live->request_audit(now - order.audit_age_max.value_or(std::chrono::seconds()));
  if (order.audit_age_max) {
    live->keep_receipts_until(search.round_);
    search.report_ = SearchReport();
    search.compared_before_ = live->compared_rows();
  }
  return search;
}

bool MissingSearch::poll() {
  if (is_over()) return true;
  const std::shared_ptr<Reconciler> live = reconciler_.lock();
  if (!live || !live->is_running()) {
    error_ = transient("the relay lost its stream while it searched for missing rows",
                       "nothing was sent; run the command again");
    return false;
  }
  if (report_) {
    report_->compared = static_cast<std::uint64_t>(live->compared_rows() - compared_before_);
    report_->is_at_server = live->rounds_ended() < round_ && live->awaits_answer();
  }
  if (live->rounds_ended() >= round_) {
    round_ = 0;
    conditions_ = live->missing_rows_sql();
    if (report_) report_->missing = live->missing_seconds();
    if (const std::vector<Error> problems = live->problems(true); !problems.empty()) {
      error_ = transient(problems.front().message, "run the command again for its missing rows");
    }
  }
  return is_over();
}

std::string MissingSearch::condition(const QualifiedName& table) const {
  const auto found = conditions_.find(quote_table_name(table));
  if (found == conditions_.end()) return "false";
  return fmt::format("{} AND EXISTS (SELECT FROM (SELECT {}.*) o WHERE {})", found->second.seconds,
                     quote_always(table.table), found->second.rows);
}

void MissingSearch::rows_were_sent() const {
  if (const std::shared_ptr<Reconciler> live = reconciler_.lock()) live->request_round();
}

}  // namespace outrider
