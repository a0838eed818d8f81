#include "base/text.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

namespace outrider {

bool is_alnum_or(std::string_view text, std::string_view others) {
  return std::ranges::all_of(
      text, [others](char c) { return is_alnum(c) || others.find(c) != std::string_view::npos; });
}

std::string to_lower(std::string_view text) {
  std::string out(text);
  for (char& c : out) c = to_lower(c);
  return out;
}

std::string to_upper(std::string_view text) {
  std::string out(text);
  for (char& c : out) c = to_upper(c);
  return out;
}

std::string_view trim(std::string_view text, std::string_view blanks) {
  text.remove_prefix(std::min(text.find_first_not_of(blanks), text.size()));
  return text.substr(0, text.find_last_not_of(blanks) + 1);
}

std::vector<std::string_view> split_at(std::string_view text, char separator) {
  std::vector<std::string_view> parts;
  for (std::size_t end = text.find(separator); end != text.npos; end = text.find(separator)) {
    parts.push_back(text.substr(0, end));
    text.remove_prefix(end + 1);
  }
  parts.push_back(text);
  return parts;
}

std::string padded(std::string text, std::size_t width) {
  text.resize(std::max(width, text.size()), ' ');
  return text;
}

std::string replace_all(std::string_view text, std::string_view from, std::string_view to) {
  std::string out;
  for (std::size_t at = text.find(from); at != text.npos; at = text.find(from)) {
    out.append(text.substr(0, at)).append(to);
    text.remove_prefix(at + from.size());
  }
  return out.append(text);
}

std::string without_quoted(std::string_view text, char quote) {
  std::string rest;
  bool inside = false;
  for (const char c : text) {
    inside = inside != (c == quote);
    if (!inside || c == quote) rest += c;
  }
  return rest;
}

std::string one_line_of(std::string_view text, std::size_t bytes_max) {
  constexpr std::string_view kMore = "...";
  std::string line(text);
  for (char& c : line) {
    if (static_cast<unsigned char>(c) < ' ') c = ' ';
  }
  if (line.size() <= bytes_max) return line;
  const std::size_t blank = line.rfind(' ', bytes_max - kMore.size());
  return line.substr(0, blank == line.npos ? 0 : blank).append(kMore);
}

std::string quote_doubling(std::string_view text, char quote) {
  std::string out(1, quote);
  for (const char c : text) {
    if (c == quote) out += c;
    out += c;
  }
  out += quote;
  return out;
}

std::string shell_word(std::string_view word) {
  if (!word.empty() && is_alnum_or(word, "_.,:=-")) return std::string(word);
  return "'" + replace_all(word, "'", "'\\''") + "'";
}

std::string quote_escaping(std::string_view text, char quote) {
  std::string out(1, quote);
  for (const char c : text) {
    if (c == quote || c == '\\') out += '\\';
    out += c;
  }
  return out + quote;
}

std::string bytes_words(std::uint64_t bytes) {
  constexpr std::array<const char*, 6> kUnits = {"bytes", "KiB", "MiB", "GiB", "TiB", "PiB"};
  if (bytes < 1024) {
    return std::to_string(bytes) + (bytes == 1 ? " byte" : " bytes");
  }
  auto value = static_cast<double>(bytes);
  std::size_t unit = 0;
  while (value >= 1023.5 && unit + 1 < kUnits.size()) {
    value /= 1024;
    ++unit;
  }
  return fmt::format("{:.{}f} {}", value, value < 9.95 ? 1 : 0, kUnits[unit]);
}

}  // namespace outrider
