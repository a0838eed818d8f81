#include "base/java_properties.h"

#include <cstddef>
#include <cstdint>

#include "base/parse_number.h"
#include "base/utf8.h"

namespace outrider {
namespace {

constexpr std::size_t kHexDigits = 4;

bool is_blank(char c) { return c == ' ' || c == '\t' || c == '\f'; }
bool is_line_end(char c) { return c == '\n' || c == '\r'; }

std::optional<std::uint32_t> hex_unit(std::string_view digits) {
  return digits.size() < kHexDigits ? std::nullopt : parse_hex(digits.substr(0, kHexDigits));
}

class Reader {
 public:
  explicit Reader(std::string_view text) : text_(text) {}

  bool at_end() const { return at_ == text_.size(); }
  bool broken() const { return broken_; }

  /// To the next line with a key; false: there is none.
  bool next_line() {
    while (!at_end()) {
      skip_blanks();
      if (at_end()) {
        return false;
      }
      const bool is_comment = text_[at_] == '#' || text_[at_] == '!';
      if (!is_comment && !is_line_end(text_[at_])) {
        return true;
      }
      while (!at_end() && !is_line_end(text_[at_])) {
        ++at_;
      }
      skip_line_end();
    }
    return false;
  }

  std::string key() {
    std::string out;
    while (!line_is_over() && text_[at_] != '=' && text_[at_] != ':' && !is_blank(text_[at_])) {
      take(out);
    }
    skip_blanks();
    if (!line_is_over() && (text_[at_] == '=' || text_[at_] == ':')) {
      ++at_;
      skip_blanks();
    }
    return out;
  }

  std::string value() {
    std::string out;
    while (!line_is_over()) {
      take(out);
    }
    return out;
  }

 private:
  // Steps over "\" and the line end behind it: the line goes on.
  bool line_is_over() {
    while (at_ + 1 < text_.size() && text_[at_] == '\\' && is_line_end(text_[at_ + 1])) {
      ++at_;
      skip_line_end();
      skip_blanks();
    }
    return at_end() || is_line_end(text_[at_]);
  }

  void skip_blanks() {
    while (!at_end() && is_blank(text_[at_])) {
      ++at_;
    }
  }

  void skip_line_end() {
    if (text_.substr(at_).starts_with("\r\n")) {
      at_ += 2;
    } else if (!at_end()) {
      ++at_;
    }
  }

  void take(std::string& out) {
    if (text_[at_] != '\\') {
      out += text_[at_++];
      return;
    }
    if (++at_ == text_.size()) {
      return;
    }
    const char c = text_[at_++];
    if (c == 'u') {
      take_unicode(out);
    } else {
      out += c == 't' ? '\t' : c == 'n' ? '\n' : c == 'r' ? '\r' : c == 'f' ? '\f' : c;
    }
  }

  void take_unicode(std::string& out) {
    std::optional<std::uint32_t> unit = hex_unit(text_.substr(at_));
    if (!unit) {
      broken_ = true;
      return;
    }
    at_ += kHexDigits;
    const bool is_high = *unit >= 0xD800 && *unit < 0xDC00;
    if (is_high && text_.substr(at_).starts_with("\\u")) {
      const std::optional<std::uint32_t> low = hex_unit(text_.substr(at_ + 2));
      if (low && *low >= 0xDC00 && *low < 0xE000) {
        at_ += 2 + kHexDigits;
        unit = 0x10000 + ((*unit - 0xD800) << 10) + (*low - 0xDC00);
      }
    }
    const bool is_half = *unit >= 0xD800 && *unit < 0xE000;
    append_utf8(is_half ? std::uint32_t{'?'} : *unit, out);
  }

  std::string_view text_;
  std::size_t at_ = 0;
  bool broken_ = false;
};

}  // namespace

bool visit_java_properties(std::string_view text,
                           const std::function<void(std::string key, std::string value)>& visit) {
  Reader reader(text);
  while (!reader.broken() && reader.next_line()) {
    std::string key = reader.key();
    visit(std::move(key), reader.value());
  }
  return !reader.broken();
}

std::optional<std::vector<std::pair<std::string, std::string>>> parse_java_properties(
    std::string_view text) {
  std::vector<std::pair<std::string, std::string>> entries;
  const bool is_valid = visit_java_properties(text, [&](std::string key, std::string value) {
    entries.emplace_back(std::move(key), std::move(value));
  });
  return is_valid ? std::optional(std::move(entries)) : std::nullopt;
}

}  // namespace outrider
