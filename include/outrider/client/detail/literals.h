// The text forms in which bytes, headers and arrays travel as parameters of a statement.
//
// Text parameters work alike in libpq and in every version of libpqxx. Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace outrider::client_detail {

inline void append_hex(std::string& text, std::string_view bytes) {
  constexpr const char* kDigits = "0123456789abcdef";
  text.resize(text.size() + 2 * bytes.size());
  char* digit = text.data() + text.size() - 2 * bytes.size();
  for (const char byte : bytes) {
    *digit++ = kDigits[static_cast<unsigned char>(byte) >> 4];
    *digit++ = kDigits[static_cast<unsigned char>(byte) & 15];
  }
}

inline std::optional<std::string> bytea_literal(std::optional<std::string_view> bytes) {
  if (!bytes) return std::nullopt;
  std::string text = "\\x";
  append_hex(text, *bytes);
  return text;
}

/// Reads what the server's encode(bytes, 'hex') gives.
inline std::optional<std::string> from_hex(const std::optional<std::string>& hex) {
  if (!hex) return std::nullopt;
  const auto value = [](char digit) { return digit <= '9' ? digit - '0' : digit - 'a' + 10; };
  std::string bytes;
  bytes.reserve(hex->size() / 2);
  for (std::size_t at = 0; at + 1 < hex->size(); at += 2) {
    bytes += static_cast<char>(value((*hex)[at]) * 16 + value((*hex)[at + 1]));
  }
  return bytes;
}

inline void append_json_string(std::string& json, std::string_view text) {
  json += '"';
  for (const char byte : text) {
    if (static_cast<unsigned char>(byte) < ' ' || byte == '"' || byte == '\\') {
      append_hex(json.append("\\u00"), {&byte, 1});
    } else {
      json += byte;
    }
  }
  json += '"';
}

inline std::optional<std::string> json_object(
    const std::vector<std::pair<std::string, std::string>>& members) {
  if (members.empty()) return std::nullopt;
  std::string json;
  for (const auto& [name, value] : members) {
    append_json_string(json.append(json.empty() ? "{" : ","), name);
    append_json_string(json.append(":"), value);
  }
  return json + "}";
}

class ArrayLiteral {
 public:
  void add(std::optional<std::string_view> element) {
    if (!elements_.empty()) elements_ += ',';
    if (!element) {
      elements_ += "NULL";
      return;
    }
    elements_ += '"';
    for (const char byte : *element) {
      if (byte == '"' || byte == '\\') elements_ += '\\';
      elements_ += byte;
    }
    elements_ += '"';
  }

  /// Adds an element of a bytea[]. Its digits need no escapes, which saves a pass over them.
  void add_bytes(std::optional<std::string_view> bytes) {
    if (!bytes) return add(std::nullopt);
    elements_ += elements_.empty() ? "\\\\x" : ",\\\\x";
    append_hex(elements_, *bytes);
  }

  std::string text() const { return "{" + elements_ + "}"; }

 private:
  std::string elements_;
};

}  // namespace outrider::client_detail
