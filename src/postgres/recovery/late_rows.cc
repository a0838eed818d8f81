#include "postgres/recovery/late_rows.h"

#include <utility>

namespace outrider {

bool LateRows::takes(const std::string& table, MonoTime now) const {
  const auto rest = rests_until_.find(table);
  return rest == rests_until_.end() || now >= rest->second;
}

void LateRows::found(const std::string& table, Rows rows, MonoTime now) {
  if (const auto tried = tried_.find(table);
      tried != tried_.end() && tried->second.digest == rows.digest) {
    rests_until_[table] = now + kRest;
  } else {
    found_[table] = rows;
  }
}

void LateRows::round_ended(MonoTime now) {
  Tables found = std::exchange(found_, {});
  if (found.empty() || now < next_ask_) return;
  asked_ = std::move(found);
  asks_until_ = now + kPause;
  next_ask_ = now + kRest;
}

void LateRows::drive(MonoTime now) {
  if (asks_until_ && now >= *asks_until_) asks_until_.reset();
}

void LateRows::tenure_ended(bool is_granted) {
  is_granted_ = is_granted && (asks() || is_granted_);
  asks_until_.reset();
  found_.clear();
  if (!is_granted) next_ask_ = {};
}

void LateRows::recovery_ended(bool is_declined, MonoTime now) {
  for (const auto& [table, rows] : due()) {
    if (is_declined) {
      const bool has_rested = rests_until_.contains(table);
      rests_until_[table] = now + (has_rested ? kLongRest : kRest);
    } else {
      rests_until_.erase(table);
      tried_[table] = rows;
    }
  }
  is_granted_ = false;
  next_ask_ = now + kPause;
}

}  // namespace outrider
