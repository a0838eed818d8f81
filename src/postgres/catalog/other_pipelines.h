// OtherPipelines decides which tables belong to the other pipelines of a configuration file.
//
// Such a table looks like an outbox because it is one. So the stream does not take it for a lost
// partition, and no check advises relaying it. A table that this pipeline selects, by itself or
// through a parent, stays this pipeline's as well. Pure. Thread: loop.
#pragma once

#include <algorithm>
#include <span>
#include <utility>
#include <vector>

#include "core/model/change.h"
#include "core/route/table_rule.h"

namespace outrider {

class OtherPipelines {
 public:
  OtherPipelines() = default;
  /// `others` are the rules of the pipelines that read the same database as `own`.
  OtherPipelines(TableRule own, std::vector<TableRule> others)
      : own_(std::move(own)), others_(std::move(others)) {}

  bool empty() const { return others_.empty(); }

  /// Whether a table is theirs alone. `lineage` is that table with all its ancestors.
  bool own(std::span<const QualifiedName> lineage) const {
    const auto selects = [lineage](const TableRule& rule) {
      return std::ranges::any_of(lineage, [&rule](const auto& name) { return rule.matches(name); });
    };
    return !selects(own_) && std::ranges::any_of(others_, selects);
  }
  /// The same for a table that has no parent.
  bool own(const QualifiedName& table) const { return own({&table, 1}); }

 private:
  TableRule own_;
  std::vector<TableRule> others_;
};

}  // namespace outrider
