// PropertyWord: one of the words that a Debezium property may have, as Debezium compares them:
// trimmed, and in any case.
//
// Pure. Errors are `configuration` and name the words there are.
#pragma once

#include <array>
#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/result.h"
#include "base/text.h"

namespace outrider {

inline std::string_view trimmed(std::string_view text) {
  const auto is_blank = [](char c) { return static_cast<unsigned char>(c) <= ' '; };
  while (!text.empty() && is_blank(text.front())) text.remove_prefix(1);
  while (!text.empty() && is_blank(text.back())) text.remove_suffix(1);
  return text;
}

inline bool is_word(std::string_view text, std::string_view word) {
  return to_lower(trimmed(text)) == word;
}

inline std::optional<std::string> find_property(
    const std::map<std::string, std::string>& properties, const std::string& key) {
  const auto found = properties.find(key);
  return found == properties.end() ? std::nullopt : std::optional(found->second);
}

inline tl::unexpected<Error> bad_property(const std::pair<std::string, std::string>& property,
                                          const std::string& wanted) {
  return fail(ErrorKind::configuration,
              "Debezium property " + property.first + " is \"" + property.second + "\"",
              "set it to " + wanted);
}

template <typename Word, std::size_t kCount>
using Words = std::array<std::pair<std::string_view, Word>, kCount>;

/// Leaves `target` alone where the property is not set.
template <typename Word, std::size_t kCount>
Result<> read_word(const std::map<std::string, std::string>& properties, const char* key,
                   const Words<Word, kCount>& words, Word& target) {
  const auto found = properties.find(key);
  if (found == properties.end()) return {};
  for (const auto& [name, value] : words) {
    if (is_word(found->second, name)) {
      target = value;
      return {};
    }
  }
  return bad_property(*found,
                      "one of " + join(words, ", ", &Words<Word, kCount>::value_type::first));
}

/// "true" or "false" in any case, blanks round them allowed; `spare` if the key is not there.
inline Result<bool> read_switch(const std::map<std::string, std::string>& properties,
                                const std::string& key, bool spare) {
  const auto found = properties.find(key);
  if (found == properties.end()) return spare;
  const std::string word = to_lower(trimmed(found->second));
  if (word == "true" || word == "false") return word == "true";
  return bad_property(*found, "true or false");
}

}  // namespace outrider
