#include "formats/debezium/column_kind.h"

#include <algorithm>
#include <array>
#include <string>
#include <utility>

#include "core/model/change.h"

namespace outrider {
namespace {

using What = ColumnKind::What;
using Time = ColumnSettings::Time;

/// What the JDBC driver says of a type without a modifier.
constexpr int kSecondDigits = 6;
constexpr std::int64_t kNoLength = 2'147'483'647;
constexpr std::int32_t kModifierHeader = 4;

ConnectSchema plain(ConnectType type) { return {.type = type}; }

ConnectSchema named(ConnectType type, std::string_view name) {
  return {.type = type, .name = std::string(name), .version = 1};
}

ConnectField field(const char* name, ConnectType type, bool optional) {
  return {name, std::make_shared<const ConnectSchema>(ConnectSchema{type, optional})};
}

ColumnKind make(What what, ConnectSchema schema, bool has_default = false, int scale = 0) {
  return {what, std::move(schema), has_default, scale};
}

ColumnKind text_kind(std::string_view logical_name = {}, bool has_default = false) {
  return make(
      What::text,
      logical_name.empty() ? plain(ConnectType::string) : named(ConnectType::string, logical_name),
      has_default);
}

// numeric(3,-2) keeps its scale as 2046, since the driver knows no negative ones.
ColumnKind numeric_kind(std::int32_t modifier, const ColumnSettings& settings) {
  const int scale = modifier < 0 ? 0 : (modifier - kModifierHeader) & 0xFFFF;
  const int precision = modifier < 0 ? 0 : ((modifier - kModifierHeader) >> 16) & 0xFFFF;
  switch (settings.decimal) {
    case ColumnSettings::Decimal::string:
      return make(What::decimal_text, plain(ConnectType::string), true, modifier < 0 ? -1 : scale);
    case ColumnSettings::Decimal::floating:
      return make(What::decimal_double, plain(ConnectType::float64), true, scale);
    case ColumnSettings::Decimal::precise:
      break;
  }
  if (modifier < 0) {
    ConnectSchema schema = named(ConnectType::structure, "io.debezium.data.VariableScaleDecimal");
    schema.doc = "Variable scaled decimal";
    schema.fields = {field("scale", ConnectType::int32, false),
                     field("value", ConnectType::bytes, false)};
    return make(What::variable_decimal, std::move(schema));
  }
  ConnectSchema schema = named(ConnectType::bytes, kConnectDecimal);
  schema.parameters = {{"scale", std::to_string(scale)},
                       {"connect.decimal.precision", std::to_string(precision)}};
  return make(What::decimal, std::move(schema), true, scale);
}

// Money has the schema of numeric(0,0), but for the parameters.
ColumnKind money_kind(const ColumnSettings& settings) {
  ConnectSchema schema = numeric_kind(kModifierHeader, settings).schema;
  if (schema.name) schema.parameters = {{"scale", std::to_string(settings.money_digits)}};
  return make(What::money, std::move(schema), false, settings.money_digits);
}

// Debezium makes bytes of varbit(1), which cannot follow the boolean in a registered schema.
ColumnKind bits_kind(std::int64_t length) {
  if (length <= 1) {
    return make(What::boolean, plain(ConnectType::boolean), true);
  }
  ConnectSchema schema = named(ConnectType::bytes, "io.debezium.data.Bits");
  schema.parameters = {{"length", std::to_string(length)}};
  return make(What::bits, std::move(schema), true);
}

ColumnKind date_kind(const ColumnSettings& settings) {
  switch (settings.time) {
    case Time::connect:
      return make(What::date, named(ConnectType::int32, kConnectDate), true);
    case Time::isostring:
      return make(What::date, named(ConnectType::string, "io.debezium.time.IsoDate"), true);
    default:
      return make(What::date, named(ConnectType::int32, "io.debezium.time.Date"), true);
  }
}

/// Debezium's types for a number of milliseconds, microseconds or nanoseconds.
ColumnKind clock_kind(What what, int digits, const ColumnSettings& settings) {
  const bool of_day = what == What::time;
  const bool millis =
      digits <= 3 && (settings.time == Time::adaptive ||
                      (!of_day && settings.time == Time::adaptive_time_microseconds));
  ConnectSchema schema;
  if (settings.time == Time::connect) {
    schema = of_day ? named(ConnectType::int32, kConnectTime)
                    : named(ConnectType::int64, kConnectTimestamp);
  } else if (settings.time == Time::isostring) {
    schema = named(ConnectType::string,
                   of_day ? "io.debezium.time.IsoTime" : "io.debezium.time.IsoTimestamp");
  } else {
    const std::string prefix = settings.time == Time::nanoseconds ? "Nano" : millis ? "" : "Micro";
    schema = named(of_day && millis ? ConnectType::int32 : ConnectType::int64,
                   "io.debezium.time." + prefix + (of_day ? "Time" : "Timestamp"));
  }
  return make(what, std::move(schema), true, millis ? 3 : kSecondDigits);
}

ColumnKind point_kind() {
  ConnectSchema schema = named(ConnectType::structure, "io.debezium.data.geometry.Point");
  schema.doc = "Geometry (POINT)";
  schema.fields = {field("x", ConnectType::float64, false), field("y", ConnectType::float64, false),
                   field("wkb", ConnectType::bytes, true), field("srid", ConnectType::int32, true)};
  return make(What::point, std::move(schema));
}

ColumnKind hstore_kind(const ColumnSettings& settings) {
  if (!settings.hstore_as_map) {
    return make(What::hstore, named(ConnectType::string, "io.debezium.data.Json"));
  }
  ConnectSchema schema = plain(ConnectType::map);
  schema.key_schema = std::make_shared<const ConnectSchema>(plain(ConnectType::string));
  schema.value_schema = field("", ConnectType::string, true).schema;
  return make(What::hstore, std::move(schema));
}

ColumnKind interval_kind(const ColumnSettings& settings) {
  return make(What::interval,
              settings.interval_as_text
                  ? named(ConnectType::string, "io.debezium.time.Interval")
                  : named(ConnectType::int64, "io.debezium.time.MicroDuration"),
              true);
}

ColumnKind bytea_kind(const ColumnSettings& settings) {
  const bool raw = settings.binary == ColumnSettings::Binary::bytes;
  return make(What::bytea, plain(raw ? ConnectType::bytes : ConnectType::string));
}

/// Types that are text with a name at most.
std::optional<ColumnKind> find_text_kind(std::string_view type) {
  struct Row {
    std::string_view type;
    std::string_view logical_name;
    bool has_default;
  };
  constexpr std::array<Row, 22> kRows = {{
      {"text", {}, true},
      {"varchar", {}, true},
      {"bpchar", {}, true},
      {"char", {}, false},
      {"citext", {}, false},
      {"json", "io.debezium.data.Json", true},
      {"jsonb", "io.debezium.data.Json", true},
      {"xml", "io.debezium.data.Xml", true},
      {"uuid", "io.debezium.data.Uuid", true},
      {"inet", {}, false},
      {"cidr", {}, false},
      {"macaddr", {}, false},
      {"macaddr8", {}, false},
      {"int4range", {}, false},
      {"int8range", {}, false},
      {"numrange", {}, false},
      {"tsrange", {}, false},
      {"tstzrange", {}, false},
      {"daterange", {}, false},
      {"tsvector", "io.debezium.data.Tsvector", false},
      {"ltree", "io.debezium.data.Ltree", false},
      {"isbn", {}, false},
  }};
  for (const Row& row : kRows) {
    if (row.type == type) {
      return text_kind(row.logical_name, row.has_default);
    }
  }
  return std::nullopt;
}

std::optional<ColumnKind> find_number_kind(std::string_view type) {
  if (type == "int2") return make(What::int16, plain(ConnectType::int16), true);
  if (type == "int4") return make(What::int32, plain(ConnectType::int32), true);
  if (type == "int8") return make(What::int64, plain(ConnectType::int64), true);
  if (type == "oid") return make(What::int64, plain(ConnectType::int64));
  if (type == "float4") return make(What::float32, plain(ConnectType::float32), true);
  if (type == "float8") return make(What::float64, plain(ConnectType::float64), true);
  if (type == "bool") return make(What::boolean, plain(ConnectType::boolean), true);
  return std::nullopt;
}

std::optional<ColumnKind> scalar_kind(const TypeFacts& type, std::int32_t modifier,
                                      const ColumnSettings& settings) {
  const int digits = modifier < 0 ? kSecondDigits : modifier;
  const std::string_view name = type.name;
  if (type.kind == 'e') {
    ColumnKind kind = text_kind("io.debezium.data.Enum", true);
    kind.schema.parameters = {{"allowed", type.enum_labels}};
    return kind;
  }
  if (auto kind = find_text_kind(name)) return kind;
  if (auto kind = find_number_kind(name)) return kind;
  if (name == "name") return make(What::never, plain(ConnectType::string));
  if (name == "numeric") return numeric_kind(modifier, settings);
  if (name == "money") return money_kind(settings);
  if (name == "bytea") return bytea_kind(settings);
  if (name == "bit" || name == "varbit") return bits_kind(modifier < 0 ? kNoLength : modifier);
  if (name == "date") return date_kind(settings);
  if (name == "time") return clock_kind(What::time, digits, settings);
  if (name == "timestamp") return clock_kind(What::timestamp, digits, settings);
  if (name == "timetz") {
    return make(What::time_with_zone, named(ConnectType::string, "io.debezium.time.ZonedTime"));
  }
  if (name == "timestamptz") {
    return make(What::timestamp_with_zone,
                named(ConnectType::string, "io.debezium.time.ZonedTimestamp"), true, digits);
  }
  if (name == "interval") return interval_kind(settings);
  if (name == "hstore") return hstore_kind(settings);
  if (name == "point") return point_kind();
  return std::nullopt;
}

/// Arrays of these have no schema, although their elements have one.
bool has_no_array(std::string_view element) {
  constexpr std::array<std::string_view, 7> kNone = {"money", "name",  "interval", "varbit",
                                                     "xml",   "point", "refcursor"};
  return std::ranges::find(kNone, element) != kNone.end();
}

/// Elements of these arrays may not be null, by an omission: one null loses the whole value.
bool refuses_nulls(const TypeFacts& element) {
  return element.name == "tsvector" || element.name == "isbn";
}

std::optional<ColumnKind> array_kind(const ColumnFacts& column, const ColumnSettings& settings) {
  if (column.element->kind == 'd' || has_no_array(column.element->name)) {
    return std::nullopt;
  }
  auto element = scalar_kind(*column.element, column.type_modifier, settings);
  if (!element) {
    return std::nullopt;
  }
  if (column.element->name == "bit") {
    return make(What::lost_array, std::move(element->schema));
  }
  ConnectSchema schema = plain(ConnectType::array);
  ConnectSchema of_element = element->schema;
  of_element.optional = !refuses_nulls(*column.element);
  schema.value_schema = std::make_shared<const ConnectSchema>(std::move(of_element));
  const bool has_default = column.element->name == "text" || column.element->name == "varchar";
  ColumnKind kind = make(What::array, std::move(schema), has_default);
  kind.element = std::make_shared<const ColumnKind>(std::move(*element));
  return kind;
}

}  // namespace

std::optional<ColumnKind> kind_of(const ColumnFacts& column, const ColumnSettings& settings) {
  const bool is_array = column.element.has_value();
  std::optional<ColumnKind> kind = is_array
                                       ? array_kind(column, settings)
                                       : scalar_kind(column.type, column.type_modifier, settings);
  if (kind && column.is_domain) {
    kind->has_default = false;
  }
  if (!kind && settings.unknown_types && !is_array) {
    kind = bytea_kind(settings);
    kind->what = What::unknown;
  }
  return kind;
}

std::string_view fallback_text(const ColumnKind& kind) {
  switch (kind.what) {
    case What::never:
    case What::text:
    case What::bytea:
    case What::bits:
    case What::hstore:
    case What::unknown:
      return "";
    case What::boolean:
      return "f";
    case What::date:
      return "1970-01-01";
    case What::time:
    case What::interval:
      return "00:00:00";
    case What::time_with_zone:
      return "00:00:00+00";
    case What::timestamp:
    case What::timestamp_with_zone:
      return "1970-01-01 00:00:00";
    case What::point:
      return "(0,0)";
    case What::array:
    case What::lost_array:
      return "{}";
    default:
      return "0";
  }
}

}  // namespace outrider
