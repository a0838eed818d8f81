#include "formats/debezium/column_values.h"

#include <algorithm>
#include <array>
#include <cctype>
#include <utility>

#include "core/route/outbox_layout.h"
#include "formats/debezium/column_default.h"
#include "formats/debezium/column_kind.h"
#include "formats/debezium/java/java_values.h"
#include "formats/debezium/pattern_list.h"
#include "formats/debezium/property_word.h"

namespace outrider {
namespace {

using Properties = std::map<std::string, std::string>;

/// Of two lists that exclude each other the first one counts, as there.
Result<> take_columns(const Properties& properties, ColumnSettings& settings) {
  for (const bool wanted : {true, false}) {
    const std::string key = wanted ? "column.include.list" : "column.exclude.list";
    const auto found = properties.find(key);
    if (found == properties.end() || found->second.empty()) {
      continue;
    }
    OUTRIDER_TRY(PatternList list, PatternList::create(key, found->second));
    settings.wants_column = [wanted, shared = std::make_shared<PatternList>(std::move(list))](
                                std::string_view name) { return shared->matches(name) == wanted; };
    return {};
  }
  return {};
}

std::string joined_name(const QualifiedName& table) { return table.schema + "." + table.table; }

/// Debezium fails where two columns get one name; here the column that has it by itself keeps it.
std::string field_name(const Relation& relation, const std::string& column, NameAdjustment rule) {
  std::string field = adjusted_field_name(column, rule);
  return rule == NameAdjustment::avro && find_column(relation.columns, field) ? column : field;
}

}  // namespace

Result<ColumnSettings> ColumnSettings::from(const Properties& properties) {
  using Choice = Words<bool, 2>;
  ColumnSettings settings;
  OUTRIDER_TRY(read_word(properties, "time.precision.mode",
                         Words<Time, 6>{{
                             {"adaptive", Time::adaptive},
                             {"adaptive_time_microseconds", Time::adaptive_time_microseconds},
                             {"connect", Time::connect},
                             {"isostring", Time::isostring},
                             {"microseconds", Time::microseconds},
                             {"nanoseconds", Time::nanoseconds},
                         }},
                         settings.time));
  OUTRIDER_TRY(read_word(properties, "decimal.handling.mode",
                         Words<Decimal, 3>{{
                             {"precise", Decimal::precise},
                             {"string", Decimal::string},
                             {"double", Decimal::floating},
                         }},
                         settings.decimal));
  OUTRIDER_TRY(read_word(properties, "binary.handling.mode",
                         Words<Binary, 4>{{
                             {"bytes", Binary::bytes},
                             {"base64", Binary::base64},
                             {"base64-url-safe", Binary::base64_url_safe},
                             {"hex", Binary::hex},
                         }},
                         settings.binary));
  OUTRIDER_TRY(read_word(properties, "hstore.handling.mode",
                         Choice{{{"json", false}, {"map", true}}}, settings.hstore_as_map));
  OUTRIDER_TRY(read_word(properties, "interval.handling.mode",
                         Choice{{{"numeric", false}, {"string", true}}},
                         settings.interval_as_text));
  OUTRIDER_TRY(read_word(properties, "include.unknown.datatypes",
                         Choice{{{"false", false}, {"true", true}}}, settings.unknown_types));
  OUTRIDER_TRY(settings.field_names, read_name_adjustment(properties, kFieldNamesKey));
  OUTRIDER_TRY(settings.schema_names, read_name_adjustment(properties, kSchemaNamesKey));
  OUTRIDER_TRY(take_columns(properties, settings));
  if (const auto digits = properties.find("money.fraction.digits"); digits != properties.end()) {
    const auto number = read_integer<std::int16_t>(trimmed(digits->second));
    if (!number || *number < 0) return bad_property(*digits, "a number from 0 on");
    settings.money_digits = *number;
  }
  settings.topic_prefix = find_property(properties, "topic.prefix").value_or(settings.topic_prefix);
  return settings;
}

std::optional<std::size_t> find_field_column(std::span<const Column> columns,
                                             std::string_view field, NameAdjustment rule) {
  if (const std::optional<std::size_t> own = find_column(columns, field)) return own;
  for (std::size_t i = 0; i < columns.size(); ++i) {
    if (adjusted_field_name(columns[i].name, rule) == field) return i;
  }
  return std::nullopt;
}

std::string topic_safe(std::string_view text) {
  std::string safe;
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    if (std::isalnum(byte) != 0 || c == '.' || c == '_' || c == '-') {
      safe += c;
    } else if ((byte & 0xC0U) != 0x80U) {
      safe += byte >= 0xF0 ? "__" : "_";  // Java counts a character beyond U+FFFF twice.
    }
  }
  return safe;
}

struct RowSchema::Field {
  std::size_t column = 0;  ///< In the relation.
  bool not_null = false;
  ColumnKind kind;
  ConnectSchemaPtr schema;
};

RowSchema::~RowSchema() = default;

RowSchema::RowSchema(const Relation& relation, const ColumnSettings& settings)
    : settings_(settings) {
  const std::string prefix = topic_safe(settings.topic_prefix + "." + joined_name(relation.name));
  auto row = std::make_shared<ConnectSchema>();
  row->type = ConnectType::structure;
  row->name = adjusted_schema_name(prefix + ".Value", settings.schema_names);
  auto key = std::make_shared<ConnectSchema>();
  key->type = ConnectType::structure;
  key->name = adjusted_schema_name(prefix + ".Key", settings.schema_names);
  row->optional = true;
  for (std::size_t i = 0; i < relation.columns.size(); ++i) {
    const std::string& name = relation.columns[i].name;
    const ColumnFacts& facts = relation.facts->columns.at(i);
    const bool wanted =
        !settings.wants_column || settings.wants_column(joined_name(relation.name) + "." + name);
    std::optional<ColumnKind> kind = wanted ? kind_of(facts, settings) : std::nullopt;
    if (!kind) {
      continue;
    }
    ConnectSchema schema = kind->schema;
    schema.optional = !facts.not_null;
    if (facts.default_expression) {
      ConnectValue value = default_of(*kind, facts.type, *facts.default_expression, settings);
      if (!value.is_null()) {
        schema.default_value = std::make_shared<const ConnectValue>(std::move(value));
      }
    }
    Field field{i, facts.not_null, std::move(*kind),
                std::make_shared<const ConnectSchema>(std::move(schema))};
    row->fields.push_back({field_name(relation, name, settings.field_names), field.schema});
    if (facts.in_key) {
      key->fields.push_back(row->fields.back());
      key_fields_.push_back(fields_.size());
    }
    fields_.push_back(std::move(field));
  }
  schema_ = std::move(row);
  if (!key_fields_.empty()) {
    key_schema_ = std::move(key);
  }
}

ConnectValue RowSchema::value_of(const Field& field, const ColumnValue& value) const {
  ConnectValue converted;
  if (value.state == ColumnValue::State::unchanged_toast) {
    converted = ConnectValue{std::string("__debezium_unavailable_value")};
  } else if (value.state == ColumnValue::State::text &&
             field.kind.what != ColumnKind::What::never) {
    converted = convert_text(field.kind, value.text, settings_);
  } else if (field.not_null) {
    converted = field.schema->default_value
                    ? *field.schema->default_value
                    : convert_text(field.kind, fallback_text(field.kind), settings_);
  }
  if (auto* parts = std::get_if<ConnectStruct>(&converted.data)) {
    parts->schema = field.schema;
  }
  return converted;
}

void RowSchema::convert(std::span<const ColumnValue> values, ConnectStruct& row) const {
  row.schema = schema_;
  row.values.resize(fields_.size());
  for (std::size_t i = 0; i < fields_.size(); ++i) {
    row.values[i] = value_of(fields_[i], values[fields_[i].column]);
  }
}

ConnectStruct RowSchema::key(std::span<const ColumnValue> values) const {
  ConnectStruct key;
  key.schema = key_schema_;
  for (const std::size_t index : key_fields_) {
    key.values.push_back(value_of(fields_[index], values[fields_[index].column]));
  }
  return key;
}

}  // namespace outrider
