// TableFacts: what only the catalogue knows about a table of the stream.
//
// Plain data, asked for over the control connection when a router needs it (Relation::facts) and
// not changed afterwards: a table that changes gets new facts. They are as of the moment of the
// question, which may be later than the row, as they are for every other reader of pgoutput.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace outrider {

/// A type as pg_type has it.
struct TypeFacts {
  std::uint32_t oid = 0;
  std::string name;         ///< typname: "int4", "_text", "hstore".
  char kind = 'b';          ///< typtype: b base, c composite, d domain, e enum, p pseudo, r range.
  char category = 'U';      ///< typcategory: A array, E enum, and so on.
  std::string enum_labels;  ///< Joined by commas, in their order.

  bool operator==(const TypeFacts&) const = default;
};

struct ColumnFacts {
  bool known = false;     ///< The catalogue still has a column of this name.
  bool not_null = false;  ///< By itself or by its domain.
  bool in_key = false;    ///< Of the primary key, or without one of the first unique index.
  std::optional<std::string> default_expression;  ///< As pg_get_expr prints it.
  bool is_domain = false;
  TypeFacts type;                    ///< Of a domain, the type under it.
  std::int32_t type_modifier = -1;   ///< atttypmod, or what the domain says.
  std::optional<TypeFacts> element;  ///< Of an array.

  bool operator==(const ColumnFacts&) const = default;
};

struct TableFacts {
  std::vector<ColumnFacts> columns;  ///< As many as the Relation's, in its order.

  bool operator==(const TableFacts&) const = default;
};

}  // namespace outrider
