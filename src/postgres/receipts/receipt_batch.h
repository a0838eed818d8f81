// ReceiptBatch collects the receipts of one write, as the binary parameters of its statement.
//
// The server computes the hashes, from the keys and times that were streamed, so a write never
// reads an outbox table. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "core/model/change.h"
#include "postgres/client/binary_values.h"
#include "postgres/client/connection.h"

namespace outrider {

/// Where the rows of one layout have their key and their time.
struct IdentityColumns {
  std::string outbox;
  bool is_known = false;  ///< False if these rows can have no receipts.
  std::vector<std::size_t> key = {};
  std::size_t time = 0;
};

/// Appends the bytes that ReceiptBatch takes for a row: its table, a zero, its time and its key.
void append_row_identity(const IdentityColumns& columns, const Insert& insert, std::string& row);

class ReceiptBatch {
 public:
  void add(std::string_view row);
  /// Notes that a row of this row's table has passed without a receipt.
  void forgo(std::string_view row);
  /// The same for every row of the batch, which the server has refused.
  void forgo_all();

  bool empty() const { return tables_.empty() && uncovered_.empty(); }
  std::size_t bytes() const { return keys_.size() + times_.size() + table_numbers_.size(); }

  /// The items of a WITH clause that write the batch, each followed by a comma. `same_server` is
  /// the condition that the rows were read from this run of the server.
  std::string with_sql(const std::string& slot, const std::string& same_server) const;
  /// They are valid until the batch changes.
  std::vector<SqlParameter> parameters();

 private:
  std::map<std::string, std::int32_t, std::less<>> tables_;  ///< With their numbers, from 1.
  std::set<std::string, std::less<>> uncovered_;
  BinaryArray table_names_{kTextOid};
  BinaryArray table_numbers_{kInt4Oid};
  BinaryArray keys_{kTextOid};
  BinaryArray times_{kTimestamptzOid};
};

}  // namespace outrider
