#include "base/json.h"

#include "base/check.h"
#include "base/json_check.h"
#include "base/json_prefix.h"
#include "base/parse_number.h"
#include "base/utf8.h"

// RAPIDJSON_SSE2 stays off: in 1.1.0 it accepts the raw bytes 0x1A to 0x1F in strings.
#define RAPIDJSON_ASSERT(x) \
  OUTRIDER_CHECK(x, "JSON calls are out of order or brackets do not match")
// Use plain pointers: RapidJSON's member iterator class has ambiguous comparisons in C++20.
#define RAPIDJSON_NOMEMBERITERATORCLASS
#include <fmt/core.h>
#include <rapidjson/document.h>
#include <rapidjson/reader.h>
#include <rapidjson/writer.h>

#include <algorithm>
#include <bit>
#include <cstring>
#include <limits>
#include <span>

static_assert(RAPIDJSON_MAJOR_VERSION == 1, "review the specializations below");

namespace outrider {
namespace {

/// A scratch buffer above this size is freed when a smaller input follows.
constexpr std::size_t kScratchBytesKept = std::size_t{1024} * 1024;

/// The parser's input. Eight zero bytes follow the text, so it can be read eight bytes at a time.
struct Stream : rapidjson::InsituStringStream {
  using rapidjson::InsituStringStream::GenericInsituStringStream;
  void Put(char c) { *dst_++ = c; }
  bool lone_surrogate = false;
};

/// Rejects a lone low surrogate, which RapidJSON would turn into invalid UTF-8.
struct Encoding : rapidjson::UTF8<> {
  using UTF8::Encode;
  static void Encode(Stream& out, unsigned code) {
    if (code >= 0xDC00 && code <= 0xDFFF) {
      out.lone_surrogate = true;
      *out.src_ = '\0';  // A NUL in its input makes RapidJSON stop with an error.
    }
    UTF8::Encode(out, code);
  }
};

using Reader = rapidjson::GenericReader<Encoding, Encoding>;

/// Adapts RapidJSON's SAX events to a JsonHandler: pairs keys with values, and limits the depth.
class Events {
 public:
  Events(std::string_view text, Stream& in, JsonHandler& handler, bool hide_root, int depth_max)
      : text_(text), in_(in), handler_(handler), hide_root_(hide_root), depth_max_(depth_max) {}

  bool Key(const char* text, unsigned size, bool /*copy*/) {
    if (skipped_ == 0) key_ = {text, size};
    return true;
  }
  bool Null() { return value(JsonKind::null, {}); }
  bool Bool(bool truth) { return value(JsonKind::boolean, truth ? "true" : "false"); }
  bool Number(std::string_view text) { return value(JsonKind::number, text); }
  bool String(const char* text, unsigned size, bool /*copy*/) {
    return value(JsonKind::string, {text, size});
  }
  bool StartObject() { return start(JsonKind::object); }
  bool StartArray() { return start(JsonKind::array); }
  bool EndObject(unsigned size) { return end(JsonKind::object, size); }
  bool EndArray(unsigned size) { return end(JsonKind::array, size); }

  bool too_deep() const { return entered_ > depth_max_ || skipped_ > depth_max_; }

 private:
  bool value(JsonKind kind, std::string_view text) {
    return skipped_ > 0 || handler_.value(std::exchange(key_, {}), {kind, text});
  }

  bool start(JsonKind kind) {
    if (skipped_ == 0 && ((hide_root_ && entered_ == 0) || handler_.enter(key_, kind))) {
      ++entered_;
      key_ = {};
    } else if (skipped_++ == 0) {
      skipped_from_ = in_.Tell() - 1;
    }
    return !too_deep();
  }

  bool end(JsonKind kind, unsigned size) {
    if (skipped_ == 0) return (--entered_ == 0 && hide_root_) || handler_.leave(kind, size);
    --skipped_;
    return value(kind, text_.substr(skipped_from_, in_.Tell() - skipped_from_));
  }

  std::string_view text_;
  Stream& in_;
  JsonHandler& handler_;
  bool hide_root_;
  int depth_max_;
  std::string_view key_;
  int entered_ = 0;
  /// The nesting depth inside an array or object that is passed to the handler as raw text.
  int skipped_ = 0;
  std::size_t skipped_from_ = 0;
};

}  // namespace
}  // namespace outrider

// These specializations replace two private functions of RapidJSON's reader. If a version of
// RapidJSON changes their signatures, this file stops compiling.

/// Parses a number as text. RapidJSON refuses a number beyond the range of a double, even with
/// kParseNumbersAsStringsFlag; a PostgreSQL numeric may have 147,455 digits.
template <>
template <>
void outrider::Reader::ParseNumber<rapidjson::kParseInsituFlag>(outrider::Stream& is,
                                                                outrider::Events& handler) {
  const char* begin = is.src_;
  const auto digits = [&is] {
    const char* first = is.src_;
    while (is.Peek() >= '0' && is.Peek() <= '9') is.Take();
    return is.src_ != first;
  };
  Consume(is, '-');
  bool valid = Consume(is, '0') || digits();
  if (valid && Consume(is, '.')) valid = digits();
  if (valid && (Consume(is, 'e') || Consume(is, 'E'))) {
    if (!Consume(is, '+')) Consume(is, '-');
    valid = digits();
  }
  if (!valid) {
    SetParseError(is.src_ == begin ? kParseErrorValueInvalid : kParseErrorNumberMissFraction,
                  is.Tell());
  } else if (!handler.Number({begin, is.src_})) {
    SetParseError(kParseErrorTermination, is.Tell());
  }
}

/// Copies a string up to the next quote, backslash or control character, eight bytes at a time.
/// Without SSE2 RapidJSON copies bytes one by one, and payloads are long strings.
template <>
template <>
inline void outrider::Reader::ScanCopyUnescapedString(outrider::Stream& in, outrider::Stream& out) {
  if constexpr (std::endian::native == std::endian::little) {
    constexpr std::uint64_t kOnes = 0x0101010101010101;
    std::size_t size = 0;
    for (;; size += 8) {
      std::uint64_t word = 0;
      std::memcpy(&word, in.src_ + size, sizeof word);
      // The subtraction sets the high bit of each quote, backslash or control byte. A borrow can
      // also flag higher bytes, so only the lowest set bit is reliable.
      const std::uint64_t marks = (((word ^ (kOnes * '"')) - kOnes) |
                                   ((word ^ (kOnes * '\\')) - kOnes) | (word - kOnes * 0x20)) &
                                  ~word & (kOnes * 0x80);
      if (marks != 0) {
        size += static_cast<std::size_t>(std::countr_zero(marks)) / 8;
        break;
      }
    }
    if (out.dst_ != in.src_) std::memmove(out.dst_, in.src_, size);
    in.src_ += size;
    out.dst_ += size;
  }
}

namespace outrider {
namespace {

const char* syntax_error(const rapidjson::ParseResult& result, std::size_t at, bool at_end) {
  using namespace rapidjson;
  switch (result.Code()) {
    case kParseErrorNone:  // RapidJSON reports success if a NUL byte follows the object.
    case kParseErrorDocumentRootNotSingular:
      return "bytes follow the object";
    case kParseErrorObjectMissName:
      return at_end ? "it ends early" : "a key is expected";
    case kParseErrorObjectMissColon:
      return "a colon is expected";
    case kParseErrorObjectMissCommaOrCurlyBracket:
    case kParseErrorArrayMissCommaOrSquareBracket:
      return at_end ? "it ends early" : "a comma is expected";
    case kParseErrorNumberMissFraction:
      return "a digit is expected";
    case kParseErrorStringUnicodeSurrogateInvalid:
      return "an escape is half of a surrogate pair";
    case kParseErrorStringUnicodeEscapeInvalidHex:
      return at_end ? "a string has no end" : "an escape has no four hex digits";
    // RapidJSON after 1.1.0 reports a control character in a string with this code.
    case kParseErrorStringInvalidEncoding:
    case kParseErrorStringEscapeInvalid:
    case kParseErrorStringMissQuotationMark:
      if (at_end) return "a string has no end";
      // RapidJSON reports an invalid escape at the offset of its backslash.
      return result.Offset() < at ? "unknown escape in a string"
                                  : "a control character stands in a string";
    default:
      return at_end ? "it ends early" : "a value is expected";
  }
}

enum class JsonRoot : std::uint8_t { members_of_object, whole_value, first_value };

/// All callees are inlined, since a call per token is much of the cost of parsing a short message.
[[gnu::flatten]] std::optional<JsonError> read_json(std::string_view text, std::string& scratch,
                                                    JsonHandler& handler, JsonRoot root,
                                                    int depth_max = kJsonDepthMax) {
  const bool members_of_object = root == JsonRoot::members_of_object;
  const std::size_t padded = text.size() + sizeof(std::uint64_t);
  if (scratch.size() < padded || scratch.size() > std::max(padded, kScratchBytesKept)) {
    std::string().swap(scratch);
    scratch.resize(padded);
  }
  std::fill_n(std::copy(text.begin(), text.end(), scratch.data()), sizeof(std::uint64_t), '\0');
  Stream in(scratch.data());
  rapidjson::SkipWhitespace(in);
  if (members_of_object && in.Peek() != '{') return JsonError{"an object is expected", in.Tell()};
  Events events(text, in, handler, members_of_object, depth_max);
  rapidjson::ParseResult result = Reader().Parse<rapidjson::kParseInsituFlag>(in, events);
  std::size_t at = in.Tell();
  if (!result.IsError() && at == text.size()) return std::nullopt;
  const bool has_value =
      !result.IsError() || result.Code() == rapidjson::kParseErrorDocumentRootNotSingular;
  if (has_value && root == JsonRoot::first_value) return std::nullopt;
  if (events.too_deep()) return JsonError{"it is nested too deeply", at - 1};
  if (result.Code() == rapidjson::kParseErrorTermination) return JsonError{handler.refusal(), at};
  if (in.lone_surrogate) result.Set(rapidjson::kParseErrorStringUnicodeSurrogateInvalid);
  if (result.Code() == rapidjson::kParseErrorValueInvalid) {
    // Move the error offset back to the start of a misspelt true, false or null.
    while (at > 0 && text[at - 1] >= 'a' && text[at - 1] <= 'z') --at;
  }
  return JsonError{syntax_error(result, at, at == text.size()), at};
}

/// Builds a RapidJSON DOM through read_json(), so that DOM parsing is as strict as SAX parsing.
class DomBuilder final : public JsonHandler {
 public:
  explicit DomBuilder(rapidjson::Document& document) : document_(document) {}

  bool enter(std::string_view key, JsonKind kind) override {
    add_key(key);
    return kind == JsonKind::object ? document_.StartObject() : document_.StartArray();
  }
  bool leave(JsonKind kind, unsigned size) override {
    return kind == JsonKind::object ? document_.EndObject(size) : document_.EndArray(size);
  }
  bool value(std::string_view key, const JsonValue& value) override {
    add_key(key);
    if (value.kind == JsonKind::null) return document_.Null();
    if (value.kind == JsonKind::boolean) return document_.Bool(value.text == "true");
    if (value.kind == JsonKind::string) return add_string(value.text);
    if (const auto n = parse_number<std::uint64_t>(value.text)) return document_.Uint64(*n);
    if (const auto n = parse_number(value.text); n && *n < 0) return document_.Int64(*n);
    return document_.Double(
        parse_number<double>(value.text).value_or(std::numeric_limits<double>::quiet_NaN()));
  }

 private:
  void add_key(std::string_view key) {
    if (key.data() != nullptr) add_string(key);  // Only array elements have a null key.
  }
  bool add_string(std::string_view text) {
    return document_.String(text.data(), static_cast<unsigned>(text.size()), true);
  }

  rapidjson::Document& document_;
};

const rapidjson::Value& value_of(const std::shared_ptr<const void>& value) {
  static const rapidjson::Value null;
  return value ? *static_cast<const rapidjson::Value*>(value.get()) : null;
}

std::span<const rapidjson::Value::Member> members_of(const rapidjson::Value& value) {
  if (!value.IsObject()) return {};
  return {value.MemberBegin(), value.MemberCount()};
}

std::string_view view_of(const rapidjson::Value& text) {
  return {text.GetString(), text.GetStringLength()};
}

}  // namespace

std::optional<JsonError> read_json_object(std::string_view text, std::string& scratch,
                                          JsonHandler& handler) {
  return read_json(text, scratch, handler, JsonRoot::members_of_object);
}

std::optional<JsonError> read_json_prefix(std::string_view text, int depth_max,
                                          JsonHandler& handler) {
  std::string scratch;
  return read_json(text, scratch, handler, JsonRoot::first_value, depth_max);
}

bool is_valid_json(std::string_view text) {
  struct Passer final : JsonHandler {
    bool enter(std::string_view /*key*/, JsonKind /*kind*/) override { return true; }
    bool value(std::string_view /*key*/, const JsonValue& /*value*/) override { return true; }
  } passer;
  std::string scratch;
  return !read_json(text, scratch, passer, JsonRoot::whole_value);
}

std::optional<JsonDom> JsonDom::parse(std::string_view text) {
  bool valid = false;
  const auto generate = [&](rapidjson::Document& document) {
    std::string scratch;
    DomBuilder builder(document);
    valid = !read_json(text, scratch, builder, JsonRoot::whole_value);
    return valid;
  };
  auto document = std::make_shared<rapidjson::Document>();
  document->Populate(generate);
  JsonDom root;
  root.value_ = std::shared_ptr<const rapidjson::Value>(std::move(document));
  return valid ? std::optional(std::move(root)) : std::nullopt;
}

JsonDom JsonDom::child(const void* value) const {
  JsonDom dom;
  dom.value_ = {value_, value};
  return dom;
}

JsonKind JsonDom::kind() const {
  // This table is indexed by rapidjson::Type.
  constexpr JsonKind kKinds[] = {JsonKind::null,   JsonKind::boolean, JsonKind::boolean,
                                 JsonKind::object, JsonKind::array,   JsonKind::string,
                                 JsonKind::number};
  return kKinds[value_of(value_).GetType()];
}

bool JsonDom::is_true() const { return value_of(value_).IsTrue(); }

std::string JsonDom::text() const {
  const rapidjson::Value& value = value_of(value_);
  if (value.IsString()) return std::string(view_of(value));
  if (value.IsBool()) return value.IsTrue() ? "true" : "false";
  if (value.IsUint64()) return std::to_string(value.GetUint64());
  if (value.IsInt64()) return std::to_string(value.GetInt64());
  return value.IsNumber() ? fmt::format("{:#}", value.GetDouble()) : std::string();
}

std::optional<std::uint64_t> JsonDom::as_uint64() const {
  const rapidjson::Value& value = value_of(value_);
  return value.IsUint64() ? std::optional(value.GetUint64()) : std::nullopt;
}

JsonDom JsonDom::operator[](std::string_view key) const {
  for (const auto& member : members_of(value_of(value_))) {
    if (view_of(member.name) == key) return child(&member.value);
  }
  return {};
}

std::vector<std::pair<std::string, JsonDom>> JsonDom::members() const {
  std::vector<std::pair<std::string, JsonDom>> members;
  for (const auto& member : members_of(value_of(value_))) {
    members.emplace_back(view_of(member.name), child(&member.value));
  }
  return members;
}

std::vector<JsonDom> JsonDom::elements() const {
  std::vector<JsonDom> elements;
  if (kind() != JsonKind::array) return elements;
  for (const auto& element : value_of(value_).GetArray()) elements.push_back(child(&element));
  return elements;
}

// Escapes a string without RapidJSON, whose style (\u001B, \b, raw DEL and C1) differs from the
// format of our records and logs.
void append_json_escaped(std::string& out, std::string_view text, const JsonEscapes& escapes) {
  const auto is_plain = [](char c) { return c >= ' ' && c <= '~' && c != '"' && c != '\\'; };
  while (true) {
    const std::string_view plain(text.begin(), std::ranges::find_if_not(text, is_plain));
    out += plain;
    text.remove_prefix(plain.size());
    if (text.empty()) return;
    const char c = text.front();
    const auto [code, bytes, size] = front_character(text);
    if (escapes.short_forms.find(c) != std::string_view::npos) {
      out += '\\';
      out += c == '\n' ? 'n' : c == '\r' ? 'r' : c == '\t' ? 't' : c;
    } else if (code < 0x20 || (escapes.sanitize && code >= 0x7F && code <= 0x9F) ||
               (escapes.line_separators && (code == 0x2028 || code == 0x2029))) {
      out += fmt::format("\\u{:04x}", code);
    } else {
      out += escapes.sanitize ? bytes : text.substr(0, size);
    }
    text.remove_prefix(size);
  }
}

std::string json_quoted(std::string_view text) {
  std::string out = "\"";
  append_json_escaped(out, text);
  out += '"';
  return out;
}

struct JsonWriter::Output {
  using Ch = char;
  void Put(char c) { text += c; }
  void Flush() {}

  JsonEscapes escapes;
  std::string text;
  rapidjson::Writer<Output> writer{*this};
};

JsonWriter::JsonWriter(const JsonEscapes& escapes) : out_(std::make_unique<Output>()) {
  out_->escapes = escapes;
}
JsonWriter::JsonWriter(JsonWriter&&) noexcept = default;
JsonWriter::~JsonWriter() = default;

JsonWriter& JsonWriter::open_object() { return out_->writer.StartObject(), *this; }
JsonWriter& JsonWriter::close_object() { return out_->writer.EndObject(), *this; }
JsonWriter& JsonWriter::open_array() { return out_->writer.StartArray(), *this; }
JsonWriter& JsonWriter::close_array() { return out_->writer.EndArray(), *this; }
JsonWriter& JsonWriter::number(std::int64_t value) { return out_->writer.Int64(value), *this; }
JsonWriter& JsonWriter::number(std::uint64_t value) { return out_->writer.Uint64(value), *this; }
const std::string& JsonWriter::json() const { return out_->text; }

JsonWriter& JsonWriter::raw(std::string_view json) {
  out_->writer.RawValue(json.data(), json.size(), rapidjson::kObjectType);
  return *this;
}

JsonWriter& JsonWriter::text(std::string_view value) {
  // Let RapidJSON write the separator and the opening quote; the text is escaped here.
  out_->writer.RawValue("\"", 1, rapidjson::kStringType);
  append_json_escaped(out_->text, value, out_->escapes);
  out_->text += '"';
  return *this;
}

}  // namespace outrider
