// MissingSearch is the part of a republish that talks to the live pipeline's reconciliation.
//
// For `--missing` it has every table audited first, and then selects the rows that were found. So a
// row that is only in flight is not sent twice. Thread: loop. The reconciler may end before it.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "base/result.h"
#include "core/model/change.h"
#include "postgres/recovery/reconciler.h"
#include "service/pipeline/republish.h"

namespace outrider {

class MissingSearch {
 public:
  /// Unless `order.missing`, the search is over at once. Errors: the pipeline writes no receipts.
  static Result<MissingSearch> begin(std::weak_ptr<Reconciler> reconciler,
                                     const RepublishOrder& order, MonoTime now);

  /// Returns is_over().
  bool poll();
  bool is_over() const { return round_ == 0; }
  /// Why the search cannot end, or why it has left a table out.
  const Trouble& error() const { return error_; }

  /// Nothing unless the order has `audit_age_max`.
  const std::optional<SearchReport>& report() const { return report_; }

  /// The condition for the missing rows, in a query that gives the table no alias.
  std::string condition(const QualifiedName& table) const;
  /// Lets the reconciliation close a gap at once, if these rows have filled it.
  void rows_were_sent() const;

 private:
  std::weak_ptr<Reconciler> reconciler_;
  std::uint64_t round_ = 0;
  std::map<std::string, Reconciler::MissingCondition> conditions_;
  std::optional<SearchReport> report_;
  std::int64_t compared_before_ = 0;
  Trouble error_;
};

}  // namespace outrider
