// One outbox table and its mapper, for tests of what becomes of its rows.
#pragma once

#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/route/record_mapper.h"

namespace outrider {

using State = ColumnValue::State;

inline ColumnValue text(std::string_view value) { return ColumnValue{State::text, value}; }
inline ColumnValue null() { return ColumnValue{}; }

/// One table and its mapper; a row is given by the columns that differ from a good row.
class Outbox {
 public:
  explicit Outbox(OutboxConfig outbox = {}, RouteConfig route = {}) {
    relation.layout_id = 1;
    relation.name = {"public", "outbox"};
    relation.columns = {{"id", kUuidOid},           {"aggregate_type", kTextOid},
                        {"aggregate_id", kTextOid}, {"event_type", kTextOid},
                        {"payload", kJsonbOid},     {"tenant", kTextOid}};
    good = {{"id", text("da8d6de6-3b77-45ff-8f44-57db55a7a06c")},
            {"aggregate_type", text("User")},
            {"aggregate_id", text("10711fa5")},
            {"event_type", text("UserCreated")},
            {"payload", text("{\"a\": 1}")},
            {"tenant", text("acme")}};
    auto made = make_record_mapper(outbox, route);
    EXPECT_TRUE(made) << (made ? "" : made.error().message);
    if (made) {
      mapper = std::move(*made);
    }
  }

  void set_type(const std::string& name, std::uint32_t oid) {
    for (Column& column : relation.columns) {
      column.type_oid = column.name == name ? oid : column.type_oid;
    }
    ++relation.layout_id;
  }

  void drop(const std::string& name) {
    std::erase_if(relation.columns, [&](const Column& column) { return column.name == name; });
    ++relation.layout_id;
  }

  Result<MapOutcome> map(const std::map<std::string, ColumnValue>& changed = {}) {
    values.clear();
    for (const Column& column : relation.columns) {
      auto found = changed.find(column.name);
      values.push_back(found != changed.end() ? found->second : good[column.name]);
    }
    return mapper->map(Insert{&relation, root, values}, context, row);
  }

  Error refused(const std::map<std::string, ColumnValue>& changed = {}) {
    auto outcome = map(changed);
    EXPECT_FALSE(outcome);
    Error error = outcome ? Error{} : outcome.error();
    EXPECT_EQ(error.kind, ErrorKind::poison);
    EXPECT_FALSE(error.hint.empty());
    return error;
  }

  Relation relation;
  const QualifiedName* root = nullptr;
  std::map<std::string, ColumnValue> good;
  std::vector<ColumnValue> values;
  RowContext context;
  MappedRow row;
  std::unique_ptr<RecordMapper> mapper;
};

inline bool has(const Error& error, const std::string& part) {
  return error.message.find(part) != std::string::npos;
}

inline OutboxConfig with_headers(std::vector<HeaderColumn> headers) {
  OutboxConfig outbox;
  outbox.headers = std::move(headers);
  return outbox;
}

inline std::string header_of(const KafkaRecord& record, std::string_view name) {
  for (const RecordHeader& header : record.headers) {
    if (header.name == name) {
      return std::string(header.value.value_or("null"));
    }
  }
  return "missing";
}

}  // namespace outrider
