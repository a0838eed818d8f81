// CarriedReceipts puts the receipts of a recovery's page into its exactly-once checkpoints.
//
// Kafka and PostgreSQL cannot commit together. So each checkpoint names the rows of the page that
// it commits, and whoever resumes the recovery writes their receipts first. The next page begins
// only when the database has them. Pure. Limits: one page, about 32 bytes a row.
#pragma once

#include <algorithm>
#include <cstddef>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "core/checkpoint/recovery_progress.h"

namespace outrider {

class CarriedReceipts {
 public:
  void begin_page(Lsn position, std::string table, const std::vector<std::string>& entries) {
    position_ = position;
    table_ = std::move(table);
    entries_.clear();
    ends_ = {0};
    for (const std::string& entry : entries) ends_.push_back((entries_ += entry).size());
  }

  /// Of the page; invalid before the first.
  Lsn position() const { return position_; }

  /// Before the first page, `progress` keeps the receipts that it was loaded with.
  void add_to(RecoveryProgress& progress, const ResumePoint& point) const {
    if (!position_.is_valid()) return;
    std::size_t rows = ends_.size() - 1;
    if (point.lsn <= position_) {
      rows = point.partial_commit_lsn == position_ ? std::min(rows, point.partial_rows) : 0;
    }
    progress.table = table_;
    progress.receipts = entries_.substr(0, ends_[rows]);
  }

  /// How much of the page this progress has committed; nothing if it is of another page.
  std::optional<ResumePoint> point_of(const RecoveryProgress& progress) const {
    const std::string& carried = progress.receipts;
    if (carried.empty() || progress.table != table_ || !entries_.starts_with(carried)) return {};
    const auto rows = static_cast<std::size_t>(std::ranges::count(carried, ','));
    return ResumePoint{position_, position_, rows, 0};
  }

 private:
  Lsn position_;
  std::string table_;
  std::string entries_;
  std::vector<std::size_t> ends_;  ///< By the number of rows, the length of their entries.
};

}  // namespace outrider
