// Selection says which events a pipeline takes, and SelectionHistory what it has stopped taking.
//
// A narrower selection is an operator's choice, and opens no gap. A return to the former one shows
// that the events in between were wanted after all, as when a standby with another file has held
// the slot. The history is stored with the checkpoint. Pure.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/json.h"
#include "config/config.h"
#include "core/route/table_rule.h"

namespace outrider {

/// The options of the same names. Each list is sorted.
struct Selection {
  std::vector<std::string> tables = {};
  std::vector<std::string> exclude_tables = {};
  std::vector<std::string> prefixes = {};
  FilterConfig filter = {};
  bool skip_replicated = false;

  static Selection of(const OutboxConfig& outbox);
  static Selection read(const JsonDom& json);
  void write(JsonWriter& json) const;
  TableRule rule() const;
};

class SelectionHistory {
 public:
  /// Beyond this number of narrowings, the oldest is forgotten.
  static constexpr std::size_t kFormerMax = 8;

  static SelectionHistory read(const JsonDom& json);
  void write(JsonWriter& json) const;

  /// Notes that `next` follows `last`, which had delivered everything until `at`. `tables` are the
  /// present tables of `next`. If it takes events back, returns since when they were left out.
  std::optional<WallTime> change(const Selection& last, const Selection& next,
                                 const std::vector<QualifiedName>& tables, WallTime at);

 private:
  struct Former {
    Selection selection;
    WallTime until;
  };

  std::vector<Former> former_;  ///< The oldest first.
};

}  // namespace outrider
