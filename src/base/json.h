// JSON support built on RapidJSON: a SAX parser for hot paths, a DOM for other uses, and a writer.
//
// Parsing is strict (RFC 8259), except that invalid UTF-8 passes through, because an SQL_ASCII
// database may hold it. The input is never changed. Nesting is limited to kJsonDepthMax.
// docs/internals/design/program.md explains the additions to RapidJSON. Thread: any.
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

/// The maximum nesting depth of a DOM, and of an array or object that is passed to a JsonHandler as
/// raw text.
inline constexpr int kJsonDepthMax = 32;

enum class JsonKind : std::uint8_t { null, boolean, number, string, array, object };

struct JsonValue {
  JsonKind kind = JsonKind::null;
  /// The value's text: unescaped for a string, empty for null, and otherwise as in the input.
  std::string_view text;

  bool is_nested() const { return kind == JsonKind::array || kind == JsonKind::object; }
};

/// A SAX handler that receives an object's members. `key` is empty for the elements of an array.
class JsonHandler {
 public:
  virtual ~JsonHandler() = default;

  /// Called when an array or object begins. Return true to get a callback per item and then
  /// leave(), or false to get its validated raw text in a single value() call.
  virtual bool enter(std::string_view /*key*/, JsonKind /*kind*/) { return false; }
  /// value() and leave() return false to end the parse with an error.
  virtual bool value(std::string_view key, const JsonValue& value) = 0;
  virtual bool leave(JsonKind /*kind*/, unsigned /*size*/) { return true; }

  const std::string& refusal() const { return refusal_; }

 protected:
  /// Stores `why` as the message of the parse error, and returns false for the callback to return.
  bool refuse(std::string why) {
    refusal_ = std::move(why);
    return false;
  }

 private:
  std::string refusal_;
};

struct JsonError {
  std::string why;
  std::size_t at = 0;  ///< The byte offset of the error in the input.
};

/// Copies `text` into `scratch` and parses it there as one JSON object. The string views passed to
/// the handler point into `text` or `scratch`.
[[nodiscard]] std::optional<JsonError> read_json_object(std::string_view text, std::string& scratch,
                                                        JsonHandler& handler);

/// A JSON value that keeps its parsed document alive. A missing or mistyped value reads as null or
/// empty, so a reader needs no check at each level.
class JsonDom {
 public:
  static std::optional<JsonDom> parse(std::string_view text);

  JsonKind kind() const;
  bool is_true() const;
  /// Returns a string, boolean or number as text. A number that is not a 64-bit integer may differ
  /// from its text in the input.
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

/// Options for escaping JSON strings. Characters below U+0020 are always escaped.
struct JsonEscapes {
  /// The characters that get a short escape such as \n instead of \u00xx.
  std::string_view short_forms = "\"\\\n\t";
  /// If true, makes text safe for terminals: DEL and the C1 control characters are escaped, and
  /// each invalid UTF-8 byte becomes U+FFFD.
  bool sanitize = true;
  bool line_separators = false;  ///< If true, U+2028 and U+2029 are escaped too.
};

void append_json_escaped(std::string& out, std::string_view text, const JsonEscapes& escapes = {});

/// Returns `text` as a JSON string literal.
std::string json_quoted(std::string_view text);

/// Writes JSON into a string with configurable escaping. A call out of order fails a CHECK.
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
