// EventSource holds the schema and table that an event came from, for topic names and headers.
//
// For a row it is the outbox table, never a partition or a child, and without SQL's quotes. A
// logical message has no table: its schema is "message" and its table is its prefix. Plain data;
// the views point into the decoded change and share its lifetime.
#pragma once

#include <string_view>

#include "core/model/change.h"

namespace outrider {

struct EventSource {
  using Part = std::string_view EventSource::*;

  std::string_view schema;
  std::string_view table;

  static EventSource of(const QualifiedName& name) { return {name.schema, name.table}; }
  static EventSource of(const Insert& insert) {
    return of(insert.root != nullptr ? *insert.root : insert.relation->name);
  }
  static EventSource of(const LogicalMessage& message) { return {"message", message.prefix}; }

  /// Returns the member that fills the topic placeholder ${schema} or ${table}; null for other
  /// names.
  static Part part_named(std::string_view name) {
    if (name == "schema") return &EventSource::schema;
    return name == "table" ? &EventSource::table : nullptr;
  }
};

}  // namespace outrider
