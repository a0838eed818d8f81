#include "formats/debezium/import/syntax/jaas_line.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "base/text.h"
#include "base/text_scanner.h"
#include "base/utf8.h"

namespace outrider {
namespace {

class JaasReader : TextScanner {
 public:
  explicit JaasReader(std::string_view text) : TextScanner(text) {}

  /// Skips whitespace and comments, and returns whether any text remains.
  bool has_more() {
    for (;;) {
      while (is_space(peek())) next();
      if (!rest_.starts_with("//") && !rest_.starts_with("/*")) return !rest_.empty();
      const std::string_view close = rest_[1] == '/' ? "\n" : "*/";
      const std::size_t end = rest_.find(close, 2);
      rest_.remove_prefix(end == std::string_view::npos ? rest_.size() : end + close.size());
    }
  }

  bool skip(char mark) { return has_more() && rest_.front() == mark && next() == mark; }

  /// Reads a word or a quoted string. An unquoted value may contain "=", as Base64 does.
  std::string token(bool is_value) {
    if (!has_more()) return {};
    if (rest_.front() == '"' || rest_.front() == '\'') return in_quotes(next());
    std::string word;
    while (!rest_.empty() && !is_space(rest_.front()) && rest_.front() != ';' &&
           (is_value || rest_.front() != '=')) {
      word += next();
    }
    return word;
  }

 private:
  bool at_octal_digit() const { return peek() >= '0' && peek() <= '7'; }

  // Reads a quoted string with the escapes of java.io.StreamTokenizer.
  std::string in_quotes(char quote) {
    constexpr std::string_view kLetters = "abfnrtv";
    constexpr std::string_view kMeant = "\a\b\f\n\r\t\v";
    std::string text;
    while (!rest_.empty()) {
      const char c = next();
      if (c == quote) break;
      if (c != '\\' || rest_.empty()) {
        text += c;
      } else if (at_octal_digit()) {
        std::uint32_t code = 0;
        for (int left = rest_.front() <= '3' ? 3 : 2; left > 0 && at_octal_digit(); --left) {
          code = code * 8 + static_cast<std::uint32_t>(next() - '0');
        }
        append_utf8(code, text);
      } else {
        const char letter = next();
        const std::size_t known = kLetters.find(letter);
        text += known == std::string_view::npos ? letter : kMeant[known];
      }
    }
    return text;
  }
};

}  // namespace

JaasLine JaasLine::parse(std::string_view text) {
  JaasLine line;
  JaasReader reader(text);
  while (reader.has_more()) {
    if (reader.skip(';')) continue;
    std::string word = reader.token(false);
    if (reader.skip('=')) {
      line.options.emplace_back(std::move(word), reader.token(true));
    } else if (line.module.empty()) {
      line.module = std::move(word);
    }
  }
  return line;
}

std::string JaasLine::option(std::string_view name) const {
  const auto found = std::find_if(options.rbegin(), options.rend(),
                                  [name](const auto& each) { return each.first == name; });
  return found == options.rend() ? std::string() : found->second;
}

bool JaasLine::has_option_like(std::string_view start) const {
  return std::ranges::any_of(options,
                             [start](const auto& each) { return each.first.starts_with(start); });
}

}  // namespace outrider
