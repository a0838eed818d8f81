// JsonDocument: a JSON text as a tree, read as Jackson reads it for Debezium's payload expansion.
//
// The first value counts and what follows it is ignored; a member named twice keeps its first place
// and its last value; integers are told apart by the type of Java that holds them. Escapes may name
// half of a surrogate pair: it becomes three bytes, as connect_text.h says. Pure. Errors: `poison`
// for what Jackson refuses. Limits are Jackson's: nesting, digits of a number, length of a name.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/result.h"

namespace outrider {

inline constexpr std::size_t kJsonNestingMax = 1'000;
inline constexpr std::size_t kJsonDigitsMax = 1'000;
inline constexpr std::size_t kJsonNameMax = 50'000;      ///< Characters, as Java counts them.
inline constexpr std::size_t kJsonTextMax = 20'000'000;  ///< Characters of one string.

/// Values in one document: a tree of so many takes about 300 MB. One more is an error of its own,
/// with the code kJsonTooLarge, since Jackson would go on.
inline constexpr std::size_t kJsonValuesMax = 2'000'000;
inline constexpr const char* kJsonTooLarge = "json_too_large";

struct JsonNode {
  enum class Kind : std::uint8_t {
    null,
    boolean,
    int32,
    int64,
    big_integer,  ///< More than 64 bits; its value is not kept.
    real,
    string,
    array,
    object,
  };

  struct Member;

  Kind kind = Kind::null;
  std::int64_t integer = 0;  ///< Also 1 for true.
  double real = 0;
  std::string text;
  std::vector<JsonNode> items;         ///< array
  std::vector<Member> members;         ///< object
  std::vector<std::uint32_t> by_name;  ///< Indexes of members, sorted by name.

  const JsonNode* find(std::string_view name) const;
};

/// Not a std::pair, whose definition asks about JsonNode, and so about itself.
struct JsonNode::Member {
  std::string first;
  JsonNode second;
};

Result<JsonNode> read_json_document(std::string_view text);

}  // namespace outrider
