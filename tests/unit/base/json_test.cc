#include "base/json.h"

#include <gtest/gtest.h>

#include <optional>
#include <string>

namespace outrider {
namespace {

/// Enters the arrays named "a", and refuses the key "stop".
struct Recorder final : JsonHandler {
  bool enter(std::string_view key, JsonKind /*kind*/) override {
    if (key == "a") seen += "a[";
    return key == "a";
  }
  bool value(std::string_view key, const JsonValue& value) override {
    seen.append(key).append(value.text);
    kind = value.kind;
    text = value.text;
    return key != "stop" || refuse("stopped");
  }
  bool leave(JsonKind /*kind*/, unsigned size) override {
    seen += "]" + std::to_string(size);
    return true;
  }

  /// "why at offset"; empty if the object is valid.
  std::string read(std::string_view json) {
    std::string scratch;
    const auto error = read_json_object(json, scratch, *this);
    EXPECT_LE(error ? error->at : 0, json.size());
    return error ? error->why + " at " + std::to_string(error->at) : "";
  }

  std::string seen;
  JsonKind kind = JsonKind::null;  ///< Of the last value, as is `text`.
  std::string text;
};

/// The only value of `json`; nothing if it is not one valid value. SAX and DOM have to agree.
std::optional<Recorder> parse(const std::string& json) {
  Recorder recorder;
  const bool valid = recorder.read("{\"v\":" + json + "}").empty();
  EXPECT_EQ(JsonDom::parse(json).has_value(), valid) << json;
  return valid ? std::optional(recorder) : std::nullopt;
}

std::optional<std::string> text_of(const std::string& json) {
  auto parsed = parse(json);
  return parsed ? std::optional(parsed->text) : std::nullopt;
}

TEST(JsonParse, KeepsNumbersAsTheyStand) {
  for (const char* number : {"0", "-0", "10", "1.10", "1e5", "1E+5", "-1.5e-07", "0.0", "1e999"}) {
    EXPECT_EQ(text_of(number), number);
  }
  std::string digits(100'000, '7');
  EXPECT_EQ(text_of(digits), digits);
}

TEST(JsonParse, RefusesNumbersOutsideTheGrammar) {
  for (const char* number :
       {"-", "+1", "01", ".5", "1.", "1e", "1e+", "NaN", "Infinity", "0x1", "1 2", "--1"}) {
    EXPECT_FALSE(parse(number)) << number;
  }
}

TEST(JsonParse, UnescapesInPlace) {
  EXPECT_EQ(text_of(R"("a\"\\\/\b\f\n\r\tz")"), "a\"\\/\b\f\n\r\tz");
  EXPECT_EQ(text_of(R"("\u0000\u0041\u00e9\u20AC\ud83d\ude00.")"),
            std::string("\0A\xC3\xA9\xE2\x82\xAC\xF0\x9F\x98\x80.", 12));
  EXPECT_EQ(text_of(R"("one\ntwo longer than a word\nthree")"),
            "one\ntwo longer than a word\nthree");
}

TEST(JsonParse, FindsTheEndOfStringsOfEveryLength) {
  for (std::size_t size = 0; size < 40; ++size) {
    std::string plain(size, '\x7F');
    EXPECT_EQ(text_of("\"" + plain + "\""), plain);
    EXPECT_EQ(text_of("\"" + plain + "\\n" + plain + "\""), plain + "\n" + plain);
    EXPECT_FALSE(parse("\"" + plain));
    EXPECT_FALSE(parse("\"" + plain + "\\"));
    EXPECT_FALSE(parse("\"" + plain + "\n\""));
  }
}

TEST(JsonParse, PassesEveryByteThatNeedsNoEscape) {
  for (int byte = 0x20; byte < 0x100; ++byte) {
    char c = static_cast<char>(byte);
    if (c != '"' && c != '\\') {
      EXPECT_EQ(text_of("\"1234567" + std::string(9, c) + "\""), "1234567" + std::string(9, c));
    }
  }
}

TEST(JsonParse, RefusesRawControlCharacters) {
  for (int byte = 0; byte < 0x20; ++byte) {
    EXPECT_FALSE(parse("\"" + std::string(1, static_cast<char>(byte)) + "\"")) << byte;
    EXPECT_FALSE(parse("\"12345678" + std::string(1, static_cast<char>(byte)) + "12345678\""));
  }
}

TEST(JsonParse, RefusesBadEscapes) {
  for (const char* json :
       {R"("\x")", R"("\u12")", R"("\u12g4")", R"("\ud800")", R"("\ud800x")", R"("\ud800\n")",
        R"("\ud800\u0041")", R"("\udc00")", R"("\)", R"("\u)", R"("\ud800\)", R"("\ud800\u)"}) {
    EXPECT_FALSE(parse(json)) << json;
  }
}

TEST(JsonParse, ReadsLiterals) {
  EXPECT_EQ(parse("null")->kind, JsonKind::null);
  EXPECT_EQ(parse(" true ")->kind, JsonKind::boolean);
  EXPECT_EQ(text_of(" true "), "true");
  EXPECT_EQ(text_of("false"), "false");
  for (const char* json : {"", " ", "nul", "tru", "fals", "nulll", "True", "]", ","}) {
    EXPECT_FALSE(parse(json)) << json;
  }
}

TEST(JsonParse, StepsOverNestedValues) {
  const std::string nested = R"({"a" : [ 1 , {"b\n":null} , [] ] , "c" : {} })";
  EXPECT_EQ(parse(" " + nested + " ")->kind, JsonKind::object);
  EXPECT_EQ(text_of(" " + nested + " "), nested);
  for (const char* json : {"[1,]", "[,1]", "[1 2]", "{\"a\":1,}", "{\"a\"}", "{a:1}", "{1:2}", "[",
                           "{", "{\"a\":", "[1", "[}", "{]"}) {
    EXPECT_FALSE(parse(json)) << json;
  }
}

TEST(JsonParse, BoundsTheNesting) {
  auto nested = [](std::size_t depth) { return std::string(depth, '[') + std::string(depth, ']'); };
  EXPECT_TRUE(parse(nested(kJsonDepthMax)));
  EXPECT_FALSE(parse(nested(kJsonDepthMax + 1)));
  EXPECT_FALSE(parse(std::string(1'000'000, '[')));
}

TEST(JsonParse, WalksMembersAndElements) {
  Recorder recorder;
  EXPECT_EQ(recorder.read(R"({"a":[1,2],"b":"x"})"), "");
  EXPECT_EQ(recorder.seen, "a[12]2bx");
}

TEST(JsonParse, StopsAtTheFirstError) {
  Recorder recorder;
  EXPECT_EQ(recorder.read(R"({"a":[x,1],"b"})"), "a value is expected at 6");
  EXPECT_EQ(recorder.seen, "a[");
  EXPECT_EQ(Recorder().read(R"({"stop":1,"b"})"), "stopped at 9");
}

TEST(JsonParse, SaysWhatIsWrongAndWhere) {
  EXPECT_EQ(Recorder().read(" []"), "an object is expected at 1");
  EXPECT_EQ(Recorder().read("{} x"), "bytes follow the object at 3");
  EXPECT_EQ(Recorder().read("{1"), "a key is expected at 1");
  EXPECT_EQ(Recorder().read(R"({"v"})"), "a colon is expected at 4");
  EXPECT_EQ(Recorder().read(R"({"v":tru})"), "a value is expected at 5");
  EXPECT_EQ(Recorder().read(R"({"v":1 2)"), "a comma is expected at 7");
  EXPECT_EQ(Recorder().read(R"({"v":1.})"), "a digit is expected at 7");
  EXPECT_EQ(Recorder().read(R"({"v":1)"), "it ends early at 6");
  EXPECT_EQ(Recorder().read(R"({"v)"), "a string has no end at 3");
  EXPECT_EQ(Recorder().read("{\"\n"), "a control character stands in a string at 2");
  EXPECT_EQ(Recorder().read(R"({"\x")"), "unknown escape in a string at 3");
  EXPECT_EQ(Recorder().read(R"({"\u1")"), "an escape has no four hex digits at 5");
  EXPECT_EQ(Recorder().read(R"({"\udc00":1})"), "an escape is half of a surrogate pair at 8");
  EXPECT_EQ(Recorder().read("{\"v\":" + std::string(40, '[')), "it is nested too deeply at 37");
}

TEST(JsonParse, AZeroByteDoesNotEndTheInput) {
  const std::string valid = R"({"v":[1,"x",true]})";
  for (std::size_t at = 0; at <= valid.size(); ++at) {
    const std::string json = std::string(valid).insert(at, 1, '\0');
    EXPECT_NE(Recorder().read(json), "") << at;
    EXPECT_FALSE(JsonDom::parse(json)) << at;
  }
}

TEST(JsonParse, ReusesTheScratchAndReleasesALargeOne) {
  Recorder recorder;
  std::string scratch;
  EXPECT_FALSE(read_json_object(R"({"v":"long"})", scratch, recorder));
  EXPECT_TRUE(read_json_object(R"({"v":"lo)", scratch, recorder)) << "its end is the last text's";
  EXPECT_FALSE(read_json_object("{" + std::string(2'000'000, ' ') + "}", scratch, recorder));
  EXPECT_FALSE(read_json_object("{}", scratch, recorder));
  EXPECT_LT(scratch.capacity(), 1'000U);
}

TEST(JsonDom, ReadsNestedValuesAndNothingElse) {
  const auto tree = JsonDom::parse(R"({"a":{"b":[1,"x",true,null]},"c":-2})");
  ASSERT_TRUE(tree);
  EXPECT_EQ((*tree)["a"]["b"].elements()[1].text(), "x");
  EXPECT_TRUE((*tree)["a"]["b"].elements()[2].is_true());
  EXPECT_EQ((*tree)["c"].text(), "-2");
  EXPECT_EQ((*tree)["missing"]["deeper"].text(), "");
  EXPECT_FALSE(JsonDom::parse("{"));
  EXPECT_FALSE(JsonDom::parse(""));
  EXPECT_FALSE(JsonDom::parse("{} {}"));
  EXPECT_FALSE(JsonDom::parse(std::string(1'000, '[')));
}

TEST(JsonDom, KeepsOrderDuplicatesAndEmptyKeys) {
  std::string seen;
  for (const auto& [key, value] : JsonDom::parse(R"({"b":1,"":"x\u0000y","b":false})")->members()) {
    seen += key + "=" + value.text() + " ";
  }
  EXPECT_EQ(seen, std::string("b=1 =x\0y b=false ", 17));
}

TEST(JsonDom, OnlyWholeNumbersInRangeAreUnsigned) {
  EXPECT_EQ(JsonDom::parse("18446744073709551615")->as_uint64(), UINT64_MAX);
  for (const char* json : {"18446744073709551616", "-1", "-0", "1.0", "1e2", "1e999", "\"1\""}) {
    EXPECT_FALSE(JsonDom::parse(json)->as_uint64()) << json;
  }
}

TEST(JsonWriter, SetsCommasAndBrackets) {
  JsonWriter json;
  json.open_object().name("a").number(std::int64_t{-1}).name("b").open_array();
  json.text("x").boolean(true).null().open_object().close_object().close_array();
  json.name("c").raw("[1,2]").close_object();
  EXPECT_EQ(json.json(), R"({"a":-1,"b":["x",true,null,{}],"c":[1,2]})");
}

TEST(JsonWriter, EscapesWhatWouldBreakALineOrDriveATerminal) {
  EXPECT_EQ(json_quoted("a\"\\\n\t\x1b\x7f"), R"("a\"\\\n\t\u001b\u007f")");
  EXPECT_EQ(json_quoted("\xC2\x9B"
                        "m"),
            R"("\u009bm")");
  EXPECT_EQ(json_quoted("\xC2\xA0ü€😀"), "\"\xC2\xA0ü€😀\"");
}

TEST(JsonWriter, ReplacesWhatIsNoUtf8ByteByByte) {
  EXPECT_EQ(json_quoted("a\xFF\xC3"), "\"a\xEF\xBF\xBD\xEF\xBF\xBD\"");
  EXPECT_EQ(json_quoted(std::string("\0", 1)), "\"\\u0000\"");
}

TEST(JsonWriterDeathTest, BracketsThatDoNotMatchAreABug) {
  JsonWriter json;
  json.open_object();
  EXPECT_DEATH(json.close_array(), "brackets do not match");
}

TEST(JsonWriter, TakesOtherEscapes) {
  const std::string text = "\r\n\b\x7F\xE2\x80\xA8\xFF";
  EXPECT_EQ(JsonWriter().text(text).json(), "\"\\u000d\\n\\u0008\\u007f\xE2\x80\xA8\xEF\xBF\xBD\"");
  EXPECT_EQ(JsonWriter({.short_forms = "\r", .line_separators = true}).text(text).json(),
            "\"\\r\\u000a\\u0008\\u007f\\u2028\xEF\xBF\xBD\"");
  EXPECT_EQ(JsonWriter({.sanitize = false}).text(text).json(),
            "\"\\u000d\\n\\u0008\x7F\xE2\x80\xA8\xFF\"");
}

}  // namespace
}  // namespace outrider
