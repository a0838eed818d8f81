// What Debezium's PostgreSQL connector makes of a row: a struct with a schema, from the values'
// text.
//
// ColumnSettings are the connector's properties that shape values. RowSchema belongs to one layout
// of one table, with the facts of the catalogue; it outlives the relation it was made from. Pure.
// Errors: `configuration` for a word that Debezium does not know either; a value that cannot be
// converted is null, as there (type numeric, NaN). Where the connector would end because of a good
// value (timetz 24:00), the value of its next version is given. Not known: PostGIS and pgvector,
// whose columns are left out like those of every type without a converter.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/result.h"
#include "core/model/change.h"
#include "formats/debezium/connect_data.h"
#include "formats/debezium/name_adjustment.h"

namespace outrider {

struct ColumnSettings {
  enum class Time : std::uint8_t {
    adaptive,
    adaptive_time_microseconds,
    connect,
    isostring,
    microseconds,
    nanoseconds,
  };
  enum class Decimal : std::uint8_t { precise, string, floating };
  enum class Binary : std::uint8_t { bytes, base64, base64_url_safe, hex };

  Time time = Time::adaptive;
  Decimal decimal = Decimal::precise;
  Binary binary = Binary::bytes;
  bool hstore_as_map = false;
  bool interval_as_text = false;
  bool unknown_types = false;
  int money_digits = 2;
  NameAdjustment field_names = NameAdjustment::none;
  NameAdjustment schema_names = NameAdjustment::none;
  std::string topic_prefix;
  /// column.include.list and column.exclude.list; asked with "schema.table.column".
  std::function<bool(std::string_view)> wants_column;

  static Result<ColumnSettings> from(const std::map<std::string, std::string>& properties);
};

class RowSchema {
 public:
  /// `relation` has its facts.
  RowSchema(const Relation& relation, const ColumnSettings& settings);
  ~RowSchema();
  RowSchema(const RowSchema&) = delete;
  RowSchema& operator=(const RowSchema&) = delete;

  /// Of the struct that convert() fills: named PREFIX.SCHEMA.TABLE.Value, optional.
  const ConnectSchemaPtr& schema() const { return schema_; }

  void convert(std::span<const ColumnValue> values, ConnectStruct& row) const;

  /// The record key that the connector gives to such a row: its primary key's columns. A null
  /// schema if the table has none.
  ConnectStruct key(std::span<const ColumnValue> values) const;

 private:
  struct Field;
  ConnectValue value_of(const Field& field, const ColumnValue& value) const;

  ColumnSettings settings_;
  std::vector<Field> fields_;
  std::vector<std::size_t> key_fields_;  ///< Indexes into `fields_`.
  ConnectSchemaPtr schema_;
  ConnectSchemaPtr key_schema_;
};

/// The column that the router reads under `field`: by its own name, or else by the adjusted one.
std::optional<std::size_t> find_field_column(std::span<const Column> columns,
                                             std::string_view field, NameAdjustment rule);

/// `text` with an underscore for each character that no topic's name may have.
std::string topic_safe(std::string_view text);

}  // namespace outrider
