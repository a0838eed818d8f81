#include "formats/debezium/connect/json_expansion.h"

#include <gtest/gtest.h>

#include <ctime>
#include <random>

#include "formats/debezium/connect/connect_json.h"
#include "formats/debezium/connect/connect_text.h"
#include "formats/debezium/connect/json_document.h"

namespace outrider {
namespace {

/// The payload as JsonConverter writes it: "text" if it stays text.
std::string expanded(const std::string& text, const JsonRules& rules = {}) {
  const auto made = expand_json(text, "payload", rules);
  if (!made) return "text";
  std::string json;
  EXPECT_TRUE(put_json_value(made->schema.get(), made->value, {}, json));
  return json;
}

TEST(JsonExpansion, ReadsAsJacksonDoes) {
  EXPECT_EQ(expanded(R"({"b": 1, "a": 2, "b": 3})"), R"({"b":3,"a":2})");
  EXPECT_EQ(expanded(R"({"a": 1} rest)"), R"({"a":1})");
  EXPECT_EQ(expanded(R"({"s":"\u0041\ud83d\ude00\ud83d\/é"})"), R"({"s":"A\uD83D\uDE00\uD83D/é"})");
  EXPECT_EQ(expanded(R"({"n":[-0,-0.0,1e400]})"), "text");
  EXPECT_EQ(expanded(R"({"n":[-0.0,1e400,1e-400]})"), R"({"n":[-0.0,"Infinity",0.0]})");
  for (const char* bad : {"", " {}", "{", "{\"a\"}", "{\"a\":01}", "{\"a\":1.}", "{\"a\":+1}",
                          "{\"a\":1,}", "[1,]", "{a:1}", "{\"a\":\"\n\"}", "{\"a\":\"\\x\"}",
                          "{\"a\":\"\\u12\"}", "{\"a\":tru}", "{\"a\":NaN}", "{/**/}", "{]"}) {
    EXPECT_EQ(expanded(bad), "text") << bad;
  }
}

TEST(JsonExpansion, HasDebeziumsDefects) {
  EXPECT_EQ(expanded("[]"), "text");
  EXPECT_EQ(expanded("[1]"), "text");
  EXPECT_EQ(expanded("[[]]"), "text");
  EXPECT_EQ(expanded(R"({"n":9223372036854775807})"), R"({"n":9223372036854775807})");
  EXPECT_EQ(expanded(R"({"n":9223372036854775808})"), "text");
  EXPECT_EQ(expanded(R"({"a":[{"x":1},{"y":2}]})"), R"({"a":[{"x":1,"y":null},{"x":null,"y":2}]})");
  EXPECT_EQ(expanded(R"({"a":[[1],[null]]})"), "text");
  EXPECT_EQ(expanded(R"({"a":[{"x":null},{"x":2}]})", {JsonRules::Names::none, true}),
            R"({"a":[{"x":null},{"x":2}]})");
  EXPECT_EQ(expanded(R"({"é1":1,"a":2})", {JsonRules::Names::avro, false}), R"({"_1":null,"a":2})");
}

TEST(JsonExpansion, GivesTheObjectsOfAnArrayAllTheirMembers) {
  EXPECT_EQ(expanded(R"({"a":[{"y":1},{"x":2},null]})"),
            R"({"a":[{"y":1,"x":null},{"y":null,"x":2},null]})");
  EXPECT_EQ(expanded(R"({"a":[{"x":{"p":1}},{"x":{"q":2}}]})"),
            R"({"a":[{"x":{"p":1,"q":null}},{"x":{"p":null,"q":2}}]})");
}

std::string repeated(const std::string& text, std::size_t times) {
  std::string all;
  for (std::size_t i = 0; i < times; ++i) all += text;
  return all;
}

TEST(JsonExpansion, HasJacksonsLimits) {
  const auto nested = [](std::size_t depth) {
    return repeated("{\"a\":", depth) + "1" + std::string(depth, '}');
  };
  EXPECT_EQ(expanded(nested(1000)).size(), nested(1000).size());
  EXPECT_EQ(expanded(nested(1001)), "text");
  EXPECT_EQ(expanded(repeated("[", 1'000'000)), "text");
  EXPECT_TRUE(read_json_document("{\"n\":" + std::string(1000, '1') + "}"));
  EXPECT_FALSE(read_json_document("{\"n\":" + std::string(1001, '1') + "}"));
  EXPECT_EQ(expanded("{\"n\":0." + std::string(1000, '1') + "}"), "text");
  EXPECT_EQ(expanded("{\"" + std::string(50'001, 'n') + "\":1}"), "text");
}

TEST(JsonDocument, KeepsHalfOfASurrogatePairAndIgnoresWhatFollowsTheValue) {
  const JsonNode read =
      read_json_document(R"(["\ud83d\ud83d\ude00\ude00", "\\ud83d", 1e999] x)").value();
  EXPECT_EQ(read.items.at(0).text, "\xED\xA0\xBD\xF0\x9F\x98\x80\xED\xB8\x80");
  EXPECT_EQ(read.items.at(1).text, R"(\ud83d)");
  EXPECT_GT(read.items.at(2).real, 1e308);
}

TEST(JsonExpansion, TakesManyMembersInTime) {
  std::string text = "{";
  for (int i = 0; i < 50'000; ++i) text += "\"m" + std::to_string(i) + "\":[{\"x\":1}],";
  text += "\"m0\":0}";
  EXPECT_EQ(expanded(text).substr(0, 21), R"({"m0":0,"m1":[{"x":1})");
}

/// Spells `number` in binary, with "Aa" for one and `zero` for zero. In Java, "Aa" and "BB" have
/// one hash, and so have all names of one length that are made of them.
std::string name_of(std::size_t number, std::size_t pairs, const char* zero) {
  std::string name;
  for (std::size_t bit = 0; bit < pairs; ++bit) name += (number >> bit & 1U) != 0 ? "Aa" : zero;
  return name;
}

/// The expansion of `hard`, which may take four times the CPU time of `easy`, a text of about its
/// size. The ratio holds on a slow machine and under a sanitizer, where a number of seconds fails.
auto expand_in_time(const std::string& hard, const std::string& easy) {
  const std::clock_t began = std::clock();
  const auto reference = expand_json(easy, "payload", JsonRules{});
  EXPECT_TRUE(reference);
  const std::clock_t between = std::clock();
  auto made = expand_json(hard, "payload", JsonRules{});
  EXPECT_LT(std::clock() - between, 4 * (between - began));
  return made;
}

TEST(JsonExpansion, TakesShapesOfOneJavaHashInTime) {
  constexpr std::size_t kPairs = 11;
  constexpr std::size_t kShapes = std::size_t{1} << kPairs;
  // Alike up to their last members, so that each comparison takes long.
  std::string head;
  for (int i = 0; i < 100; ++i) head += "\"same" + std::to_string(i) + "\":1,";
  const auto shapes = [&head](const char* zero) {
    std::string items;
    for (std::size_t i = 0; i < kShapes; ++i) {
      items += (i == 0 ? "{" : ",{") + head + "\"" + name_of(i, kPairs, zero) + "\":1}";
    }
    return "{\"items\":[" + items + "]}";
  };
  const auto made = expand_in_time(shapes("BB"), shapes("Aa"));  // The latter has one shape.
  ASSERT_FALSE(made);  // 2,048 items of 2,148 members each.
  EXPECT_EQ(made.error().code, kJsonTooLarge);
}

TEST(JsonExpansion, TakesShapesWithinShapesInTime) {
  std::string wide = "{\"m\":1";
  for (int i = 0; i < 50'000; ++i) wide += ",\"" + std::to_string(i) + "\":1";
  const auto within = [&wide](std::size_t depth) {
    return "{\"a\":" + repeated("[{\"a\":", depth) + wide + "}" + repeated("},{\"b\":1}]", depth) +
           "}";
  };
  const auto made = expand_in_time(within(400), within(1));
  ASSERT_TRUE(made);
}

// Whatever a text column holds: cut, changed and spliced documents, bytes that are no UTF-8.
TEST(JsonExpansion, SurvivesAnyBytes) {
  const std::string seeds[] = {
      R"({"a": [{"x": 1.5e3}, {"y": [null, "\ud83d\ude00"]}], "b": {"c": true}, "": 0})",
      R"([[1, 2], [3, -9223372036854775809], [{"k": "v"}], "\\\"é"])",
      "{\"\xED\xA0\x80\xFF\xC3\": \"\xF0\x9F\x98\", \"t\": \"\\ud83d\"}"};
  std::mt19937 random(7);
  for (int round = 0; round < 20'000; ++round) {
    std::string text = seeds[random() % 3];
    for (std::size_t change = random() % 4; change > 0; --change) {
      const std::size_t at = random() % text.size();
      if (random() % 2 == 0) {
        text[at] = "{}[]\",:\\u0e-."[random() % 13];
      } else {
        text.insert(at, seeds[random() % 3].substr(random() % 20, random() % 9));
      }
    }
    const JsonRules rules{static_cast<JsonRules::Names>(random() % 3), random() % 2 == 0};
    const auto made = expand_json(text, "payload", rules);
    if (!made) continue;
    std::string out;
    EXPECT_TRUE(put_json_value(made->schema.get(), made->value, {}, out)) << text;
    EXPECT_TRUE(put_json_schema(*made->schema, {}, out));
    put_java_text(made->value, out);
    put_header_text(made->value, out);
  }
}

TEST(JsonExpansion, FewBytesDoNotGrowWithoutEnd) {
  std::string members;
  std::string items;
  std::string nested;
  for (int i = 0; i < 20'000; ++i) {
    nested += (i == 0 ? "[{\"" : ",[{\"") + std::to_string(i) + "\":1}]";
    members += (i == 0 ? "\"" : ",\"") + std::to_string(i) + "\":{}";
    items += (i == 0 ? "{\"" : ",{\"") + std::to_string(i) + "\":1}";
  }
  const std::string long_name(49'000, 'n');
  for (const std::string& text :
       {"{\"" + long_name + "\":{" + members + "}}", "{\"items\":[" + items + "]}",
        "{\"items\":[" + nested + "]}"}) {
    const auto expanded = expand_json(text, "payload", JsonRules{});
    ASSERT_FALSE(expanded);
    EXPECT_EQ(expanded.error().code, kJsonTooLarge);
  }
}

}  // namespace
}  // namespace outrider
