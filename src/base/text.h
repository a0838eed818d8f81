// Helpers for ASCII text. Pure, and independent of the locale; non-ASCII bytes never count as
// letters, digits or spaces.
#pragma once

#include <concepts>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

namespace outrider {

constexpr bool is_digit(char c) { return c >= '0' && c <= '9'; }
constexpr bool is_lower(char c) { return c >= 'a' && c <= 'z'; }
constexpr bool is_upper(char c) { return c >= 'A' && c <= 'Z'; }
constexpr bool is_letter(char c) { return is_lower(c) || is_upper(c); }
constexpr bool is_alnum(char c) { return is_letter(c) || is_digit(c); }
constexpr bool is_space(char c) { return c == ' ' || (c >= '\t' && c <= '\r'); }

/// Whether each character is a letter, a digit or one of `others`. True for an empty text.
bool is_alnum_or(std::string_view text, std::string_view others);

constexpr char to_lower(char c) { return is_upper(c) ? static_cast<char>(c - 'A' + 'a') : c; }
constexpr char to_upper(char c) { return is_lower(c) ? static_cast<char>(c - 'a' + 'A') : c; }
std::string to_lower(std::string_view text);
std::string to_upper(std::string_view text);

/// Strips the characters in `blanks` from both ends of `text`.
std::string_view trim(std::string_view text, std::string_view blanks);

/// Splits `text` at each separator, keeping empty parts.
std::vector<std::string_view> split_at(std::string_view text, char separator);

/// Joins `text_of(item)` of all items. Leading empty texts get no separator.
template <typename Items = std::vector<std::string>, typename TextOf = std::identity>
std::string join(const Items& items, std::string_view separator, TextOf text_of = {}) {
  std::string text;
  for (const auto& item : items) {
    if (!text.empty()) text += separator;
    text += std::invoke(text_of, item);
  }
  return text;
}

/// Appends spaces up to `width` bytes. A longer text is not cut.
std::string padded(std::string text, std::size_t width);

/// Replaces each occurrence of `from`, which must not be empty.
std::string replace_all(std::string_view text, std::string_view from, std::string_view to);

/// Empties each pair of quotes, in which libraries put the names that a user has chosen.
std::string without_quoted(std::string_view text, char quote = '"');

/// One line of at most `bytes_max` bytes. A longer text ends with "..." after a whole word.
std::string one_line_of(std::string_view text, std::size_t bytes_max);

/// Quotes `text` as SQL and YAML do, by doubling inner quotes: 'it''s'.
std::string quote_doubling(std::string_view text, char quote);
/// Quotes `text` as libpq does, with a backslash before inner quotes and backslashes: 'it\'s'.
std::string quote_escaping(std::string_view text, char quote);
/// Quotes `word` for a shell, if necessary.
std::string shell_word(std::string_view word);

/// "0 bytes", "512 bytes", "1.5 KiB", "20 GiB". A negative count is shown as none.
std::string bytes_words(std::uint64_t bytes);
template <std::signed_integral Count>
std::string bytes_words(Count bytes) {
  return bytes_words(static_cast<std::uint64_t>(bytes < 0 ? 0 : bytes));
}

}  // namespace outrider
