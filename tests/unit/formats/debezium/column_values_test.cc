#include "formats/debezium/column_values.h"

#include <gtest/gtest.h>

#include <limits>

namespace outrider {
namespace {

using Properties = std::map<std::string, std::string>;

TypeFacts type(std::string name, char kind = 'b', std::string labels = {}) {
  TypeFacts facts;
  facts.name = std::move(name);
  facts.kind = kind;
  facts.enum_labels = std::move(labels);
  return facts;
}

ColumnFacts column(std::string type_name, std::int32_t modifier = -1) {
  ColumnFacts facts;
  facts.known = true;
  facts.type = type(std::move(type_name));
  facts.type_modifier = modifier;
  return facts;
}

ColumnFacts array_of(const ColumnFacts& element) {
  ColumnFacts facts = element;
  facts.element = element.type;
  facts.type = type("_" + element.type.name);
  return facts;
}

constexpr std::int32_t numeric(int precision, int scale) { return (precision << 16 | scale) + 4; }

/// One column "c" of a table, and what becomes of a text in it.
class OneColumn {
 public:
  explicit OneColumn(ColumnFacts facts, const Properties& properties = {}) {
    relation_.name = {"public", "outbox"};
    relation_.columns = {{"c", 0}};
    relation_.facts = std::make_shared<TableFacts>(TableFacts{{std::move(facts)}});
    ColumnSettings settings = ColumnSettings::from(properties).value();
    settings.topic_prefix = "srv";
    schema_ = std::make_unique<RowSchema>(relation_, settings);
  }

  bool is_there() const { return !schema_->schema()->fields.empty(); }
  const ConnectSchema& schema() const { return *schema_->schema()->fields.at(0).schema; }
  std::string name() const { return schema().name.value_or(""); }

  ConnectValue operator()(std::optional<std::string_view> text) const {
    const ColumnValue value = text ? ColumnValue{ColumnValue::State::text, *text} : ColumnValue{};
    ConnectStruct row;
    schema_->convert({&value, 1}, row);
    return row.values.at(0);
  }

 private:
  Relation relation_;
  std::unique_ptr<RowSchema> schema_;
};

template <typename T>
ConnectValue value(T data) {
  return ConnectValue{std::move(data)};
}
ConnectValue text(const char* data) { return value(std::string(data)); }

TEST(ColumnValues, NumbersHaveTheirOwnTypes) {
  EXPECT_EQ(OneColumn(column("int2"))("-32768"), value(std::int16_t{-32768}));
  EXPECT_EQ(OneColumn(column("int4"))("42"), value(std::int32_t{42}));
  EXPECT_EQ(OneColumn(column("oid"))("4294967295"), value(std::int64_t{4'294'967'295}));
  EXPECT_EQ(OneColumn(column("float8"))("-Infinity"),
            value(-std::numeric_limits<double>::infinity()));
  EXPECT_EQ(OneColumn(column("bool"))("t"), value(true));
}

TEST(ColumnValues, NumericFollowsItsModifierAndTheMode) {
  EXPECT_EQ(OneColumn(column("numeric", numeric(10, 2)))("12.30"),
            value(ConnectDecimal{"1230", 2}));
  const OneColumn variable(column("numeric"));
  const ConnectValue parts = variable("12.30");
  ASSERT_NE(parts.get<ConnectStruct>(), nullptr);
  EXPECT_EQ(parts.get<ConnectStruct>()->values.at(0), value(std::int32_t{1}));
  EXPECT_TRUE(variable("NaN").is_null());
  const OneColumn plain(column("numeric"), {{"decimal.handling.mode", "string"}});
  EXPECT_EQ(plain("-0.10"), text("-0.10"));
  EXPECT_EQ(plain("NaN"), text("NAN"));
  EXPECT_EQ(OneColumn(column("numeric"), {{"decimal.handling.mode", "double"}})("1200"),
            value(1200.0));
  // A negative scale is read as a large one.
  EXPECT_EQ(OneColumn(column("numeric", numeric(3, 2046)))("1200").get<ConnectDecimal>()->scale,
            2046);
}

TEST(ColumnValues, TimesFollowTheirPrecision) {
  EXPECT_EQ(OneColumn(column("timestamp"))("1969-12-31 23:59:59.999999"), value(std::int64_t{-1}));
  const OneColumn millis(column("timestamp", 3));
  EXPECT_EQ(millis.name(), "io.debezium.time.Timestamp");
  EXPECT_EQ(millis("2019-03-24 20:52:59.124"), value(std::int64_t{1'553'460'779'124}));
  EXPECT_EQ(OneColumn(column("time", 0))("20:53:00"), value(std::int32_t{75'180'000}));
  EXPECT_EQ(OneColumn(column("timestamptz"))("2019-03-24 18:52:59.1+00"),
            text("2019-03-24T18:52:59.100000Z"));
  EXPECT_EQ(OneColumn(column("timestamptz", 0))("2019-03-24 18:52:59+00"),
            text("2019-03-24T18:52:59Z"));
  EXPECT_EQ(OneColumn(column("timetz"))("20:52:59.5+02"), text("18:52:59.5Z"));
  EXPECT_EQ(OneColumn(column("timestamp"))("infinity"),
            value(std::numeric_limits<std::int64_t>::max()));
  const Properties nanos = {{"time.precision.mode", "nanoseconds"}};
  EXPECT_TRUE(OneColumn(column("timestamp"), nanos)("0001-01-01 00:00:00").is_null());
  const Properties connect = {{"time.precision.mode", " Connect "}};
  EXPECT_EQ(OneColumn(column("date"), connect)("1970-01-02"), value(ConnectMoment{86'400'000}));
  const Properties iso = {{"time.precision.mode", "isostring"}};
  EXPECT_EQ(OneColumn(column("date"), iso)("infinity"), text("+5877611-06-21Z"));
  EXPECT_EQ(OneColumn(column("time"), iso)("24:00:00"), text("00:00:00Z"));
}

TEST(ColumnValues, IntervalsAreMicrosecondsOrText) {
  const OneColumn number(column("interval"));
  EXPECT_EQ(number("1 year 2 mons 3 days 04:05:06.789"), value(std::int64_t{37'091'106'789'000}));
  EXPECT_EQ(number("-1 days -00:00:01"), value(std::int64_t{-86'401'000'000}));
  const OneColumn iso(column("interval"), {{"interval.handling.mode", "string"}});
  EXPECT_EQ(iso("-1 years +2 days"), text("P-1Y0M2DT0H0M0S"));
  EXPECT_EQ(iso("36:00:00.000001"), text("P0Y0M0DT36H0M0.000001S"));
}

TEST(ColumnValues, BytesAndBits) {
  EXPECT_EQ(OneColumn(column("bytea"))("0102ff"), value(ConnectBytes{"\x01\x02\xFF", false}));
  EXPECT_EQ(OneColumn(column("bytea"), {{"binary.handling.mode", "hex"}})("0102ff"),
            text("0102ff"));
  EXPECT_EQ(OneColumn(column("bit", 1))("1"), value(true));
  const OneColumn bits(column("bit", 10));
  EXPECT_EQ(bits("1000000111"), value(ConnectBytes{"\x07\x02", true}));
  EXPECT_EQ(bits("0000000000"), value(ConnectBytes{"", true}));
}

TEST(ColumnValues, ArraysLoseWhatTheConnectorLoses) {
  EXPECT_EQ(OneColumn(array_of(column("int4")))("{1,NULL}"),
            value(ConnectList{value(std::int32_t{1}), {}}));
  EXPECT_EQ(OneColumn(array_of(column("int4")))("{{1,2},{3,4}}"), value(ConnectList{{}, {}}));
  EXPECT_EQ(OneColumn(array_of(column("time")))("{20:52:59.123456}"),
            value(ConnectList{value(std::int64_t{75'179'123'456})}));
  ColumnFacts of_enum;
  of_enum.type = type("_kind");
  of_enum.element = type("kind", 'e', "red,green");
  EXPECT_EQ(OneColumn(of_enum)("{red}"), value(ConnectList{text("red")}));
  EXPECT_EQ(OneColumn(of_enum)("{red,NULL}"), value(ConnectList{text("red"), ConnectValue{}}));
  EXPECT_FALSE(OneColumn(array_of(column("interval"))).is_there());
}

TEST(ColumnValues, SomeTypesHaveNoColumnAndOneNoValue) {
  for (const char* name : {"box", "jsonpath", "pg_lsn", "pt2"}) {
    EXPECT_FALSE(OneColumn(column(name)).is_there()) << name;
  }
  EXPECT_EQ(OneColumn(column("box"), {{"include.unknown.datatypes", "true"}})("(1,1)"),
            value(ConnectBytes{"(1,1)", false}));
  EXPECT_TRUE(OneColumn(column("name"))("nm").is_null());
  ColumnFacts strict = column("name");
  strict.not_null = true;
  EXPECT_EQ(OneColumn(strict)("nm"), text(""));
}

TEST(ColumnValues, DefaultsAreLiteralsOrNonsense) {
  const auto default_of = [](ColumnFacts facts, const char* expression) {
    facts.default_expression = expression;
    const OneColumn one(std::move(facts));
    return one.schema().default_value ? *one.schema().default_value : ConnectValue{};
  };
  EXPECT_EQ(default_of(column("text"), "'dt'::text"), text("dt"));
  EXPECT_EQ(default_of(column("text"), "upper('x'::text)"), text(""));
  EXPECT_EQ(default_of(column("text"), "'it''s'::text"), text("it's"));
  EXPECT_EQ(default_of(column("int4"), "'-5'::integer"), value(std::int32_t{-5}));
  EXPECT_TRUE(default_of(column("int4"), "(1 + 2)").is_null());
  EXPECT_EQ(default_of(column("int8"), "nextval('s'::regclass)"), value(std::int64_t{0}));
  EXPECT_EQ(default_of(column("bool"), "true"), value(true));
  EXPECT_EQ(default_of(column("numeric", numeric(10, 2)), "1.5"), value(ConnectDecimal{"150", 2}));
  EXPECT_TRUE(default_of(column("numeric"), "1.5").is_null());
  EXPECT_EQ(default_of(column("timestamptz"), "now()"), text("1970-01-01T00:00:00.000000Z"));
  EXPECT_EQ(default_of(column("uuid"), "gen_random_uuid()"),
            text("00000000-0000-0000-0000-000000000000"));
  EXPECT_TRUE(default_of(column("bytea"), "'\\x01'::bytea").is_null());
  EXPECT_TRUE(default_of(column("text"), "NULL::text").is_null());
  ColumnFacts kind;
  kind.type = type("kind", 'e', "red,green");
  EXPECT_EQ(default_of(kind, "'red'::public.kind"), text("red"));
  ColumnFacts texts = column("_text");
  texts.element = type("text");
  const std::string literal = "'{a,b}'::text[]";
  EXPECT_EQ(default_of(texts, literal.c_str()), value(ConnectList{text("a"), text("b")}));
  for (std::size_t size = 0; size < literal.size(); ++size) {
    EXPECT_TRUE(default_of(texts, literal.substr(0, size).c_str()).is_null()) << size;
  }
}

TEST(ColumnValues, NamesComeFromTableAndPrefix) {
  Relation relation;
  relation.name = {"My-Schema", "Out Bóx"};
  relation.columns = {{"id", 0}, {"v", 0}};
  ColumnFacts id = column("int4");
  id.in_key = true;
  id.not_null = true;
  relation.facts = std::make_shared<TableFacts>(TableFacts{{id, column("text")}});
  ColumnSettings settings;
  settings.topic_prefix = "srv";
  const RowSchema schema(relation, settings);
  EXPECT_EQ(schema.schema()->name, "srv.My-Schema.Out_B_x.Value");
  const ColumnValue values[] = {{ColumnValue::State::text, "7"}, {ColumnValue::State::text, "x"}};
  const ConnectStruct key = schema.key(values);
  EXPECT_EQ(key.schema->fields.size(), 1U);
  EXPECT_EQ(key.values, (std::vector<ConnectValue>{value(std::int32_t{7})}));
}

TEST(ColumnValues, ColumnsCanBeLeftOut) {
  const auto is_there = [](const char* key, const char* list) {
    return OneColumn(column("text"), {{key, list}}).is_there();
  };
  EXPECT_FALSE(is_there("column.exclude.list", "public.other.c, PUBLIC\\.outbox\\.C"));
  EXPECT_TRUE(is_there("column.exclude.list", "outbox.c"));
  EXPECT_TRUE(is_there("column.include.list", "public[.]outbox[.](b|c)"));
  EXPECT_FALSE(is_there("column.include.list", "public.outbox.b"));
  EXPECT_FALSE(ColumnSettings::from({{"column.include.list", "("}}));
}

TEST(ColumnValues, UnknownWordsAreRefused) {
  for (const char* key : {"time.precision.mode", "decimal.handling.mode", "binary.handling.mode",
                          "hstore.handling.mode", "interval.handling.mode",
                          "include.unknown.datatypes", "money.fraction.digits"}) {
    const auto settings = ColumnSettings::from({{key, "no such word"}});
    ASSERT_FALSE(settings) << key;
    EXPECT_EQ(settings.error().kind, ErrorKind::configuration);
    EXPECT_NE(settings.error().message.find(key), std::string::npos);
  }
}

}  // namespace
}  // namespace outrider
