// JSON over RapidJSON: SAX for hot paths, a DOM for the rest, and a writer.
//
// Parsing is strict (RFC 8259), except that bytes which are not UTF-8 pass through: an SQL_ASCII
// database may hold them. The input is never changed. Thread: any. Limit: kJsonDepthMax. What is
// added to RapidJSON, and why: docs/adr/0008-rapidjson.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace outrider {

/// The nesting limit of a DOM, and of each value that a JsonHandler does not enter.
inline constexpr int kJsonDepthMax = 32;

enum class JsonKind : std::uint8_t { null, boolean, number, string, array, object };

struct JsonValue {
  JsonKind kind = JsonKind::null;
  /// Strings are unescaped, null is empty, and other values are verbatim from the input.
  std::string_view text;

  bool is_nested() const { return kind == JsonKind::array || kind == JsonKind::object; }
};

/// Receives what an object contains. `key` is empty for the elements of an array.
class JsonHandler {
 public:
  virtual ~JsonHandler() = default;

  /// Called when an array or object begins. Return true to receive its contents and then leave(),
  /// or false to receive it validated and whole in value().
  virtual bool enter(std::string_view /*key*/, JsonKind /*kind*/) { return false; }
  /// Both return false to end the parse with an error.
  virtual bool value(std::string_view key, const JsonValue& value) = 0;
  virtual bool leave(JsonKind /*kind*/, unsigned /*size*/) { return true; }

  const std::string& refusal() const { return refusal_; }

 protected:
  /// `return refuse(why)` sets JsonError::why.
  bool refuse(std::string why) {
    refusal_ = std::move(why);
    return false;
  }

 private:
  std::string refusal_;
};

struct JsonError {
  std::string why;
  std::size_t at = 0;  ///< Offset in the input.
};

/// Parses one object in situ in `scratch`, which receives a copy of `text`. The views that the
/// handler gets point into either.
[[nodiscard]] std::optional<JsonError> read_json_object(std::string_view text, std::string& scratch,
                                                        JsonHandler& handler);

/// A value in a parsed document, which it keeps alive. What is missing or of another kind reads as
/// null or empty, so that a newer command understands an older relay.
class JsonDom {
 public:
  static std::optional<JsonDom> parse(std::string_view text);

  JsonKind kind() const;
  bool is_true() const;
  /// The text of a string, boolean or number. Of numbers, only 64-bit integers keep their exact
  /// text.
  std::string text() const;
  std::optional<std::uint64_t> as_uint64() const;

  bool has(std::string_view key) const { return (*this)[key].value_ != nullptr; }
  JsonDom operator[](std::string_view key) const;
  /// Returns the members in input order, including duplicates.
  std::vector<std::pair<std::string, JsonDom>> members() const;
  std::vector<JsonDom> elements() const;

 private:
  JsonDom child(const void* value) const;

  std::shared_ptr<const void> value_;  ///< A rapidjson::Value; null for a missing member.
};

/// How strings are escaped. Characters below U+0020 always are.
struct JsonEscapes {
  /// These characters are escaped with a backslash and one character, and others as \u00xx.
  std::string_view short_forms = "\"\\\n\t";
  /// For terminals: escape DEL and C1, and write U+FFFD for each byte that is not UTF-8.
  bool sanitize = true;
  bool line_separators = false;  ///< Escape U+2028 and U+2029.
};

void append_json_escaped(std::string& out, std::string_view text, const JsonEscapes& escapes = {});

/// `text` escaped, in double quotes.
std::string json_quoted(std::string_view text);

/// rapidjson::Writer into a string, with JsonEscapes. A call out of order fails a CHECK.
class JsonWriter {
 public:
  explicit JsonWriter(const JsonEscapes& escapes = {});
  JsonWriter(JsonWriter&&) noexcept;
  ~JsonWriter();

  JsonWriter& open_object();
  JsonWriter& close_object();
  JsonWriter& open_array();
  JsonWriter& close_array();
  JsonWriter& name(std::string_view name) { return text(name); }
  JsonWriter& text(std::string_view value);
  JsonWriter& number(std::int64_t value);
  JsonWriter& number(std::uint64_t value);
  JsonWriter& boolean(bool value) { return raw(value ? "true" : "false"); }
  JsonWriter& null() { return raw("null"); }
  /// Writes a value that is already JSON.
  JsonWriter& raw(std::string_view json);

  const std::string& json() const;

 private:
  struct Output;
  std::unique_ptr<Output> out_;
};

}  // namespace outrider
