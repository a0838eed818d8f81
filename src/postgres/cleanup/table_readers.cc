#include "postgres/cleanup/table_readers.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "base/parse_number.h"
#include "base/text.h"
#include "postgres/cleanup/removal_rule.h"
#include "postgres/client/filter_sql.h"
#include "postgres/client/sql_text.h"

namespace outrider {
namespace {

/// A line for each column, with its type and name.
constexpr const char* kColumnListSql =
    "(SELECT pg_catalog.string_agg(atttypid || ' ' || attname, E'\\n' ORDER BY attnum) FROM "
    "pg_catalog.pg_attribute WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped)";

std::vector<Column> take_column_list(const std::string& column_list) {
  std::vector<Column> columns;
  for (const std::string_view line : split_at(column_list, '\n')) {
    const std::size_t blank = line.find(' ');
    Column& column = columns.emplace_back();
    column.name = line.substr(blank + 1);
    column.type_oid = parse_number<std::uint32_t>(line.substr(0, blank)).value_or(0);
  }
  return columns;
}

/// The condition that the filter selects the row `o`; nothing if SQL cannot tell.
std::optional<std::string> selected_by(const OutboxConfig& outbox,
                                       const std::vector<Column>& columns) {
  const FilterConfig& filter = outbox.filter;
  if (filter.empty() || (filter.exclude.empty() && selects(filter, ""))) return "true";
  const std::optional<TypePlace> place = find_type_place(columns, outbox);
  return place ? std::optional(filter_sql(filter, *place, "o.")) : std::nullopt;
}

TableReader slot_reader(const std::string& slot) {
  return {fmt::format("slot \"{}\"", slot), slot};
}

TableReader polling_reader(const std::string& name) {
  return {fmt::format("polling pipeline \"{}\"", name), ""};
}

/// Adds a reader of all rows, unless the slot is among the table's readers.
TableReader& reader_of_slot(CleanupTable& table, const std::string& slot) {
  const auto known = std::ranges::find(table.readers, slot, &TableReader::slot);
  if (known == table.readers.end()) return table.readers.emplace_back(slot_reader(slot));
  known->may_be_elsewhere = false;
  return *known;
}

/// The file may be newer than the relay that has registered the table, so both filters count.
void add_registered(CleanupTable& table, const RegisteredTable& entry) {
  const bool is_in_file = std::ranges::count(table.readers, entry.slot, &TableReader::slot) > 0;
  TableReader& reader = reader_of_slot(table, entry.slot);
  if (!entry.definition) return;
  const std::string selected = entry.definition->selected_sql();
  if (selected != reader.selected) {
    reader.selected = is_in_file ? sql_or(reader.selected, selected) : selected;
  }
  reader.receipts = {entry.slot, entry.outbox, *entry.definition,
                     entry.first_second.value_or(kUndated)};
}

}  // namespace

FileReaders::FileReaders(const PipelineConfig& config, const OtherAddresses& elsewhere)
    : other_types_(config.cleanup.other_types) {
  const auto add = [this](const PipelineConfig& each) -> Pipeline& {
    return pipelines_.emplace_back(Pipeline{each.name, each.source, each.outbox,
                                            TableRule::create(each.outbox).value_or(TableRule())});
  };
  add(config);
  if (!config.cleanup.file_pipelines) return;
  for (const PipelineConfig& each : *config.cleanup.file_pipelines) {
    // Two pipelines with one slot name are in different databases, or take turns.
    const bool has_slot = each.source.mode == SourceMode::wal;
    const bool has_our_slot =
        has_slot && config.source.mode == SourceMode::wal && each.source.slot == config.source.slot;
    if (each.name == config.name || has_our_slot) continue;
    Pipeline& other = add(each);
    other.has_our_address = !elsewhere.contains(each.name);
    other.is_listed =
        has_slot && std::ranges::count(config.cleanup.other_slots, each.source.slot) > 0;
  }
}

std::string FileReaders::columns_sql() const {
  const auto filters = [](const Pipeline& each) { return !each.outbox.filter.empty(); };
  std::string sql = fmt::format("{} AS column_list",
                                std::ranges::any_of(pipelines_, filters) ? kColumnListSql : "NULL");
  for (std::size_t i = 0; i < pipelines_.size(); ++i) {
    const Pipeline& each = pipelines_[i];
    const bool is_polling = each.source.mode == SourceMode::polling;
    if (i > 0 && !is_polling) continue;
    sql += ", " + polled_marks_sql(each.source.polling, is_polling && each.has_our_address, i);
  }
  return sql + ", " + polled_marks_sql({}, true, pipelines_.size());
}

void FileReaders::add_to(CleanupTable& table, const QueryResult& rows, std::size_t row) const {
  const std::vector<Column> columns = take_column_list(rows.text(row, "column_list"));
  table.marks = take_polled_marks(pipelines_.front().source.polling, rows, row, 0);
  table.default_marks = take_polled_marks({}, rows, row, pipelines_.size());
  OutboxConfig unwanted = pipelines_.front().outbox;
  unwanted.filter = {other_types_, {}};
  table.selected =
      other_types_.empty() ? "false" : selected_by(unwanted, columns).value_or("false");
  for (std::size_t i = 0; i < pipelines_.size(); ++i) {
    const Pipeline& each = pipelines_[i];
    if (i > 0 && !each.tables.matches(table.name)) continue;
    const std::optional<std::string> selected = selected_by(each.outbox, columns);
    if (each.is_listed) table.selected = sql_or(table.selected, selected.value_or("false"));
    TableReader reader = slot_reader(each.source.slot);
    if (each.source.mode == SourceMode::polling) {
      reader = polling_reader(each.name);
      reader.marks = take_polled_marks(each.source.polling, rows, row, i);
      // A pooler gives one database a second address, so polling's columns count as evidence too.
      if (!each.has_our_address && !reader.marks) continue;
      if (i > 0 && !table.readers.front().slot.empty()) table.readers.front().marks.reset();
    } else {
      reader.may_be_elsewhere = !each.has_our_address && !each.is_listed;
      if (i == 0) reader.marks = table.marks;
    }
    reader.selected = selected.value_or("true");
    table.readers.push_back(std::move(reader));
  }
}

DatabaseReaders::DatabaseReaders(const CleanupFacts& facts, std::string own_slot)
    : own_slot_(std::move(own_slot)) {
  if (facts.has_receipts) questions_ = {Question::tables, Question::patterns};
  if (facts.has_owners) questions_.push_back(Question::pollers);
}

std::optional<std::string> DatabaseReaders::next_statement() const {
  if (questions_.empty()) return std::nullopt;
  if (questions_.back() == Question::patterns) return other_patterns_sql(own_slot_);
  if (questions_.back() == Question::tables) return registered_tables_sql({});
  return "SELECT name, profile FROM outrider.owners WHERE kind = 'table'";
}

void DatabaseReaders::take(const QueryResult& rows, const CleanupConfig& cleanup) {
  const Question asked = questions_.back();
  questions_.pop_back();
  if (asked == Question::patterns) other_patterns_ = take_other_patterns(rows, cleanup);
  if (asked == Question::tables) tables_ = take_registered_tables(rows);
  for (std::size_t row = 0; asked == Question::pollers && row < rows.rows.size(); ++row) {
    const JsonDom profile = JsonDom::parse(rows.text(row, "profile")).value_or(JsonDom());
    if (auto owner = PipelineProfile::read(profile)) pollers_[rows.text(row, "name")] = *owner;
  }
}

/// A table has one poller at most. One with our slot's name is this pipeline before a change-over.
void DatabaseReaders::add_poller(CleanupTable& table) const {
  const auto owner = pollers_.find(quote_table_name(table.name));
  if (owner == pollers_.end() || owner->second.awaited_slot == own_slot_ ||
      std::ranges::count(table.readers, "", &TableReader::slot) > 0) {
    return;
  }
  TableReader poller = polling_reader(owner->second.name);
  poller.name += " of another file";
  if (!owner->second.has_named_marks) poller.marks = table.default_marks;
  table.readers.front().marks.reset();
  poller.has_other_file = true;
  table.readers.push_back(std::move(poller));
}

void DatabaseReaders::add_to(CleanupFacts& facts, const OtherSlots& slots, bool has_own) const {
  std::map<std::string, std::vector<const RegisteredTable*>> by_name;
  std::set<std::string> registered;
  for (const RegisteredTable& each : tables_) {
    // Receipts under the name of a polling pipeline's slot are from its own time on the WAL.
    if (slots.is_polled_as(each.slot)) continue;
    by_name[each.outbox].push_back(&each);
    registered.insert(each.slot);
  }
  for (const SelectedTables& each : other_patterns_) registered.insert(each.slot);
  for (CleanupTable& table : facts.tables) {
    add_poller(table);
    table.awaits_receipts = has_own;
    for (const RegisteredTable* each : by_name[quote_table_name(table.name)]) {
      const bool is_seen = !each->oid.empty();
      if (is_seen && each->slot == table.readers.front().slot) table.awaits_receipts = false;
      if (each->definition || (is_seen && !each->is_absent)) add_registered(table, *each);
    }
    // A pipeline registers a new table only while it runs.
    for (const auto& [slot, rule] : other_patterns_) {
      if (rule.matches(table.name)) reader_of_slot(table, slot);
    }
    for (const OtherSlots::Slot& slot : slots.listed()) {
      if (slot.is_in_file || registered.contains(slot.name)) continue;
      if (slot.has_relay) reader_of_slot(table, slot.name);
      table.needs_mark = true;
    }
    std::erase_if(table.readers, [&slots](const TableReader& each) {
      return each.may_be_elsewhere && !slots.is_in_database(each.slot);
    });
  }
  for (CleanupLeaf& leaf : facts.leaves) {
    CleanupTable& table = facts.tables[leaf.table];
    const auto is_child = [&table](const std::string& oid) { return oid != table.oid; };
    table.needs_mark |= table.has_receipts() && !table.is_partitioned &&
                        std::ranges::any_of(leaf.members, is_child);
    std::string rule = table.selected;
    for (const TableReader& each : table.readers) {
      rule +=
          fmt::format("{}{}{}", each.selected, each.receipts.has_value(), each.marks.has_value());
    }
    leaf.version += fmt::format(" {}", std::hash<std::string>()(rule));
  }
}

}  // namespace outrider
