// Names near PostgreSQL's limit of 63 bytes: those that we derive from another, and listed tables.
//
// The limit counts bytes in the database's encoding, which a printed script does not know. So these
// functions return SQL, and the server does the counting. The rule for derived names is one
// expression in sql/outbox_table.sql. Pure.
#pragma once

#include <string>
#include <string_view>

#include "base/result.h"
#include "core/model/change.h"

namespace outrider {

/// Returns the expression for the name that consists of `base` and `suffix`, which are expressions.
/// If that is too long, a digest replaces the end of `base`, so different bases keep different
/// names.
std::string derive_name_sql(std::string_view base, std::string_view suffix);

/// The expressions for the name of an index or view that belongs to a table.
struct DerivedName {
  DerivedName(const QualifiedName& table, std::string_view suffix);

  std::string name;
  /// An array of `name` and of the names that earlier releases gave the object. Two tables may
  /// share one of the latter, so it counts only if its object belongs to this table.
  std::string known_names;
  std::string label;  ///< Plain text for messages.
};

/// Returns the expression for a derived name with a number at its end. The number takes the place
/// of the suffix's last letters where there is no room.
std::string numbered_name_sql(std::string_view name, std::string_view number);

/// Whether the server may cut the name of the table or its schema.
bool may_be_cut(const QualifiedName& table);

/// Returns the condition that the server cuts neither.
std::string name_fits_sql(const QualifiedName& table);

/// Returns the remedy for a table whose name may be cut, and else `otherwise`.
std::string cut_name_hint(const QualifiedName& table, std::string otherwise = {});

/// Returns the refusal of a table whose name the server does cut.
Error cut_name_error(const QualifiedName& table);

}  // namespace outrider
