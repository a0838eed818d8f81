// FakeCheckpointTable: outrider.checkpoints with one row, on FakePostgres.
//
// The condition under which the server writes is tested end to end; here `superseded` stands for
// it.
#pragma once

#include <optional>
#include <string>

#include "core/checkpoint/position_record.h"
#include "postgres/checkpoints/checkpoint_sql.h"
#include "support/cpp/fake_postgres.h"

namespace outrider {

class FakeCheckpointTable {
 public:
  explicit FakeCheckpointTable(FakePostgres& server) {
    server.handler = [this](const FakeStatement& statement) { return run(statement); };
  }

  bool exists = true;
  bool may_create = false;
  bool standby = false;
  bool superseded = false;
  std::string write_error;  ///< A SQLSTATE.
  std::optional<std::string> record;
  int writes = 0;

  StoredPosition stored() const { return decode_position(record.value(), {}).value(); }

 private:
  Answer run(const FakeStatement& statement) {
    const auto flag = [](bool is) { return std::optional<std::string>(is ? "t" : "f"); };
    if (statement.sql == checkpoint_facts_sql()) {
      return rows_answer({"database", "role", "standby", "read_only", "has_schema", "has_table",
                          "may_create", "may_use", "unlogged"},
                         {{"shop", "relay", flag(standby), flag(standby), "t", flag(exists),
                           flag(may_create), flag(exists), "f"}});
    }
    if (statement.has("CREATE TABLE")) {
      exists = true;
      return {};
    }
    if (!exists) return error_answer("42P01");
    if (statement.sql.starts_with("SELECT")) {
      Answer answer = rows_answer({"source_name", "writer", "revision", "checkpoint"}, {});
      if (record) answer.rows.rows.push_back({"", "somebody", "1", record});
      return answer;
    }
    if (!write_error.empty()) return error_answer(write_error);
    if (superseded) return {};
    const std::size_t begin = statement.sql.find('{');
    record = statement.sql.substr(begin, statement.sql.rfind('}') + 1 - begin);
    ++writes;
    return rows_answer({"one"}, {{"1"}});
  }
};

}  // namespace outrider
