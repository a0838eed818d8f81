// TextScanner reads a text from left to right, for small hand-written parsers.
//
// It never reads past the end, and a step that fails consumes nothing. The text must outlive it. A
// parser may derive from it to add steps of its own. Pure.
#pragma once

#include <charconv>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

namespace outrider {

class TextScanner {
 public:
  explicit TextScanner(std::string_view text) : rest_(text) {}

  bool at_end() const { return rest_.empty(); }

  /// peek() and next() return '\0' at the end.
  char peek() const { return at_end() ? '\0' : rest_.front(); }
  char next() {
    const char c = peek();
    rest_.remove_prefix(at_end() ? 0 : 1);
    return c;
  }

  /// Consumes `word` if the text continues with it.
  bool take(std::string_view word) {
    const bool found = rest_.starts_with(word);
    rest_.remove_prefix(found ? word.size() : 0);
    return found;
  }

  /// Consumes a decimal number without a sign.
  template <typename Integer = std::int64_t>
  std::optional<Integer> digits() {
    Integer value = 0;
    const auto [end, error] = std::from_chars(rest_.data(), rest_.data() + rest_.size(), value);
    if (error != std::errc() || peek() == '-') return std::nullopt;
    rest_.remove_prefix(static_cast<std::size_t>(end - rest_.data()));
    return value;
  }

 protected:
  std::string_view rest_;
};

}  // namespace outrider
