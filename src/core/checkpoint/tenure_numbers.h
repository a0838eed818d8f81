// TenureNumbers draws the numbers under which one process holds the slot, and tells from each
// loaded checkpoint whether another relay has held it in between
// (docs/internals/design/checkpoints.md). Pure.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "core/ports/position.h"

namespace outrider {

class TenureNumbers {
 public:
  explicit TenureNumbers(std::string writer) : writer_(std::move(writer)) {}

  /// Draws the next number, which is above `floor` too. The store must have given a number to a
  /// checkpoint that was written without one.
  void loaded(const std::optional<StoredPosition>& stored, std::uint64_t floor = 0) {
    std::optional<Holder> other;
    if (stored && stored->writer != writer_) other.emplace(stored->writer, stored->tenure);
    // The predecessor's checkpoint stays the newest until this relay has written one.
    if (other && other != predecessor_) supersede();
    predecessor_ = std::move(other);
    own_ = std::max({own_, floor, stored ? stored->tenure : 0}) + 1;
  }

  /// Another relay has held the slot since the last load, though perhaps without a checkpoint.
  void supersede() { superseded_ = own_; }

  std::uint64_t own() const { return own_; }
  std::uint64_t superseded() const { return superseded_; }

 private:
  using Holder = std::pair<std::string, std::uint64_t>;

  const std::string writer_;
  std::optional<Holder> predecessor_;
  std::uint64_t own_ = 0;
  std::uint64_t superseded_ = 0;
};

}  // namespace outrider
