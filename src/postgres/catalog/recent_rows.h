// RecentRows remembers which rows the stream has delivered lately, by table and id, so that a table
// in doubt can be compared with it (table_look.h).
//
// Pure. Thread: loop. Limits: kRowsMax rows of 16 bytes for all tables together; of older rows only
// the number and the newest transaction are kept.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "outrider/model/change.h"
#include "postgres/catalog/catalog_facts.h"

namespace outrider {

/// Stands for the id of a row. It is zero only for an empty id, which identifies no row.
std::uint64_t row_digest(std::string_view id);

/// What the stream has delivered under one table's name.
struct DeliveredRows {
  /// Each is a row_digest() and the transaction that wrote the row.
  using Rows = std::set<std::pair<std::uint64_t, std::uint32_t>>;

  Rows own;
  Rows strays;  ///< They came under a name which no table has any more.
  std::int64_t forgotten = 0;
  std::uint32_t newest_forgotten = 0;
};

class RecentRows {
 public:
  static constexpr std::size_t kRowsMax = 65'536;
  using FindId = std::function<std::optional<std::size_t>(std::span<const Column>)>;

  explicit RecentRows(FindId find_id) : find_id_(std::move(find_id)) {}

  std::optional<std::size_t> id_column(std::span<const Column> columns) const {
    return find_id_(columns);
  }

  /// Takes an event of the transaction `xid`. It may come again after a reconnect.
  void add(const Insert& insert, std::uint32_t xid);
  /// Takes a catalog check: the rows of a renamed table follow it to its new name.
  void follow(const CatalogFacts& facts);
  /// Returns nothing if the last catalog check found no outbox table with this OID.
  std::optional<DeliveredRows> of(const std::string& oid) const;

 private:
  struct Entry {
    std::uint64_t digest = 0;
    std::uint32_t xid = 0;
    std::uint32_t table = 0;
  };
  struct Table {
    std::string oid;  ///< Empty unless the last catalog check found a table of this name.
    std::int64_t held = 0;
    std::int64_t forgotten = 0;
    std::uint32_t newest_forgotten = 0;
  };
  struct Layout {
    std::uint32_t table = 0;
    std::optional<std::size_t> id;
  };

  std::uint32_t number_of(const QualifiedName& name);
  void rename(std::uint32_t table, const QualifiedName& name);

  FindId find_id_;
  std::vector<Entry> ring_;
  std::size_t oldest_ = 0;
  std::map<QualifiedName, std::uint32_t> numbers_;
  std::unordered_map<std::uint32_t, Table> tables_;
  std::unordered_map<std::uint64_t, Layout> layouts_;
  std::uint32_t last_number_ = 0;
};

}  // namespace outrider
