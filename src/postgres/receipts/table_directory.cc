#include "postgres/receipts/table_directory.h"

#include <algorithm>
#include <set>
#include <utility>

#include "core/route/outbox_layout.h"
#include "postgres/receipts/receipt_expiry.h"

namespace outrider {
namespace {

IdentityColumns locate_identity(const std::string& outbox, const Relation& relation,
                                const std::optional<ReceiptDefinition>& definition) {
  if (!definition) return {outbox};
  const std::vector<Column>& columns = relation.columns;
  const auto index_of = [&columns](const std::string& name) {
    return static_cast<std::size_t>(std::ranges::find(columns, name, &Column::name) -
                                    columns.begin());
  };
  IdentityColumns found{outbox, true, {}, index_of(definition->time)};
  // The values that a converted time column had before need not be those that the table has now.
  found.is_known =
      found.time < columns.size() && definition->has_time_type(columns[found.time].type_oid);
  for (const std::string& name : definition->key) {
    found.key.push_back(index_of(name));
    found.is_known &= found.key.back() < columns.size();
  }
  return found;
}

Error table_without_receipts(const CandidateTable& table) {
  return table.obstacle.value_or(
      Error{ErrorKind::configuration,
            "the relay's role may not read all rows of " + quote_table_name(table.name),
            "run \"outrider init --apply\" as an administrator, and let the role bypass the "
            "table's row security, if it has any",
            ""});
}

Error unsortable_table(const std::string& name) {
  return {ErrorKind::configuration, name + " has no unique key of built-in types",
          "add a unique index on NOT NULL columns of such types, like a counter", ""};
}

}  // namespace

Trouble recovery_obstacle(const CandidateTable& table) {
  if (!table.usable_definition()) return table_without_receipts(table);
  if (!table.is_sortable) return unsortable_table(quote_table_name(table.name));
  return std::nullopt;
}

TableDirectory::TableDirectory(const PipelineConfig& config)
    : config_(config),
      catalog_sql_(
          candidate_tables_sql(config, TableRule::create(config.outbox).value_or(TableRule()))) {}

void TableDirectory::begin_refresh(Refresh how, std::string with) {
  how_ = how;
  corrections_ = std::move(with);
  step_ = how == Refresh::read_only ? Step::registry : Step::catalog;
}

std::string TableDirectory::statement() const {
  if (step_ == Step::catalog) return catalog_sql_;
  return (step_ == Step::align ? corrections_ : "") + registered_tables_sql(config_.source.slot);
}

void TableDirectory::take(const QueryResult& rows) {
  if (step_ == Step::catalog) {
    candidates_ = take_candidate_tables(rows, config_);
    step_ = Step::registry;
    return;
  }
  std::vector<RegisteredTable> registered = take_registered_tables(rows);
  if (step_ == Step::registry && how_ != Refresh::read_only) {
    corrections_ += expire_receipts_sql(candidates_, registered);
    corrections_ +=
        align_registry_sql(config_.source.slot, candidates_, registered, how_ == Refresh::anew);
    step_ = Step::align;
    if (!corrections_.empty()) return;
  }
  finish(std::move(registered));
}

void TableDirectory::finish(std::vector<RegisteredTable> registered) {
  std::map<std::string, Table> before = std::exchange(tables_, {});
  for (RegisteredTable& each : registered) {
    Table& table = tables_[each.outbox];
    const Table& known = before[each.outbox];
    const bool is_changed =
        known.definition && (!each.definition || known.definition->key != each.definition->key);
    table.former_definition = is_changed ? known.definition : known.former_definition;
    static_cast<RegisteredTable&>(table) = std::move(each);
  }
  obstacles_.clear();
  for (const CandidateTable& candidate : std::exchange(candidates_, {})) {
    const auto table = tables_.find(quote_table_name(candidate.name));
    if (table != tables_.end()) {
      table->second.has_time_index = candidate.has_time_index;
      table->second.is_sortable = candidate.is_sortable;
      table->second.activity = candidate.activity;
    }
    if (!candidate.usable_definition()) obstacles_.push_back(table_without_receipts(candidate));
  }
  // A layout that fits no definition stays until that changes, or two would refresh in turns.
  std::erase_if(layouts_, [&](const auto& layout) {
    const IdentityColumns& columns = layout.second.columns;
    const auto table = tables_.find(columns.outbox);
    const auto text = [](const Table& each) {
      return each.definition.value_or(ReceiptDefinition()).encode();
    };
    return columns.is_known ||
           (table != tables_.end() && text(table->second) != text(before[columns.outbox]));
  });
  corrections_.clear();
  step_ = Step::none;
}

std::vector<Error> TableDirectory::recovery_obstacles() const {
  std::vector<Error> found = obstacles_;
  for (const auto& [name, table] : tables_) {
    if (table.is_absent || !table.definition || table.is_sortable) continue;
    found.push_back(unsortable_table(name));
  }
  return found;
}

std::map<std::string, std::string> TableDirectory::dropped_since(WallTime gap_from) const {
  std::set<std::string> present;
  for (const auto& [name, table] : tables_) {
    if (!table.is_absent) present.insert(table.oid);
  }
  std::map<std::string, std::string> dropped;
  for (const auto& [name, table] : tables_) {
    if (present.contains(table.oid) || table.absent_since < gap_from) continue;
    dropped[name] = "table " + name + " was dropped, perhaps while the slot was lost";
  }
  return dropped;
}

/// The OID outranks the streamed name, which pgoutput does not renew when a schema is renamed. A
/// table may also have been renamed before any refresh saw that name.
const TableDirectory::Table* TableDirectory::find(const std::string& outbox,
                                                  const Relation& relation) const {
  const auto named = tables_.find(outbox);
  const Table* const namesake = named != tables_.end() ? &named->second : nullptr;
  if (namesake == nullptr && looked_up_ != relation.layout_id) return nullptr;
  const std::string oid = std::to_string(relation.oid);
  const auto has_oid = [&oid](const Table& table) { return !table.is_absent && table.oid == oid; };
  const bool is_member = outbox != quote_table_name(relation.name);
  if (namesake != nullptr && (is_member || relation.oid == 0 || has_oid(*namesake)))
    return namesake;
  for (const auto& [name, table] : tables_) {
    if (has_oid(table)) return &table;
  }
  return namesake;
}

const IdentityColumns* TableDirectory::columns_of(const Insert& insert) {
  const Relation& relation = *insert.relation;
  const QualifiedName& name = insert.root != nullptr ? *insert.root : relation.name;
  if (const auto known = layouts_.find(relation.layout_id);
      known != layouts_.end() && known->second.table == name) [[likely]] {
    return &known->second.columns;
  }
  if (is_refreshing()) return nullptr;
  IdentityColumns columns{quote_table_name(name)};
  const Table* const table = find(columns.outbox, relation);
  if (table != nullptr) {
    columns = locate_identity(table->outbox, relation, table->definition);
    if (!columns.is_known) {
      columns = locate_identity(table->outbox, relation, table->former_definition);
    }
  }
  const bool may_be_new = !columns.is_known && (table == nullptr || table->definition);
  if (may_be_new && looked_up_ != relation.layout_id) {
    looked_up_ = relation.layout_id;
    begin_refresh(std::min(how_, Refresh::align));
    return nullptr;
  }
  if (layouts_.size() >= kLayoutsMax) layouts_.clear();
  Layout& layout = layouts_[relation.layout_id] = {name, std::move(columns)};
  return &layout.columns;
}

}  // namespace outrider
