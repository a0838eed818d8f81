#include "postgres/catalog/partition_map.h"

#include <algorithm>
#include <optional>
#include <string_view>
#include <tuple>

#include "base/parse_number.h"
#include "base/text.h"
#include "core/route/outbox_layout.h"
#include "postgres/preflight/preflight_judge.h"

namespace outrider {
namespace {

tl::unexpected<Error> outdated(const QualifiedName& member) {
  return fail(ErrorKind::transient,
              "the stream's table filter leaves out " + quote_table_name(member) +
                  ", which belongs to an outbox table now",
              "nothing to do: the stream resumes before the change", "FILTER_OUTDATED");
}

}  // namespace

Result<PartitionMap> PartitionMap::create(const std::vector<std::string>& former_partitions,
                                          const std::vector<std::string>& foreign_tables) {
  PartitionMap map;
  for (const std::string& text : former_partitions) {
    OUTRIDER_TRY(QualifiedName name, parse_table_name(text));
    map.former_.insert(std::move(name));
  }
  for (const std::string& text : foreign_tables) {
    OUTRIDER_TRY(QualifiedName name, parse_table_name(text));
    map.foreign_.insert(std::move(name));
  }
  return map;
}

void PartitionMap::follow(TableRule rule, std::function<bool(const Relation&)> fits) {
  rule_ = std::move(rule);
  fits_ = std::move(fits);
}

void PartitionMap::begin(const StartPlan& plan) {
  last_layout_.clear();
  strangers_.clear();
  has_filter_ = false;
  by_layout_.clear();
  filter_.clear();
  left_out_.clear();
  all_tables_ = plan.follows_all_tables;
  for (const auto& [name, columns] : plan.event_columns) {
    tables_[name] = columns;
  }
  for (const auto& [leaf, root] : plan.partition_roots) {
    auto table = tables_.try_emplace(root).first;
    extend(members_[{leaf, 0}], &table->first, Lsn::max());
  }
}

void PartitionMap::extend_filter(StartPlan& plan) {
  for (auto& [option, value] : plan.plugin_options) {
    if (option != "add-tables") {
      continue;
    }
    has_filter_ = true;
    for (const auto& [name, columns] : plan.event_columns) {
      filter_.insert(name);
    }
    for (const auto& [key, member] : members_) {
      if (!rule_.matches(key.first) && filter_.insert(key.first).second) {
        value += "," + wal2json_name(key.first.schema) + "." + wal2json_name(key.first.table);
      }
    }
  }
}

void PartitionMap::leave_out(const std::vector<Relation>& settled, StartPlan& plan) {
  for (const Relation& table : settled) {
    const Result<Layout> layout = judge(table);
    // wal2json could take an asterisk or a backslash in its list for a wildcard or an escape.
    const bool is_plain =
        (table.name.schema + table.name.table).find_first_of("*\\") == std::string::npos;
    if (is_plain && layout && layout->otherwise == Kind::foreign && layout->memberships.empty()) {
      left_out_.insert(table.name);
    }
  }
  if (left_out_.empty()) return;
  const std::string names = join(left_out_, ",", [](const QualifiedName& name) {
    return wal2json_name(name.schema) + "." + wal2json_name(name.table);
  });
  for (auto& [option, value] : plan.plugin_options) {
    if (option != "filter-tables") continue;
    value += "," + names;
    return;
  }
  plan.plugin_options.emplace_back("filter-tables", names);
}

Result<> PartitionMap::learn(const CatalogFacts& facts) {
  const std::set<MemberKey> found = update_members(facts);
  const auto has_joined = [&found](const MemberKey& each) {
    return found.contains(each.second == 0 ? each : MemberKey{{}, each.second});
  };
  const auto joined = std::ranges::find_if(strangers_, has_joined);
  if (joined != strangers_.end() && last_stranger_ > passed_) return outdated(joined->first);
  std::erase_if(strangers_, has_joined);
  by_layout_.clear();
  const CatalogCheckpoint& now = facts.checkpoint;
  recorded_since_ = now.recorded_since.is_valid() ? now.recorded_since : Lsn::max();
  if (!members_unseen_until_.is_valid() && has_trace(now.traces, TraceKind::members_unseen)) {
    members_unseen_until_ = facts.lsn;
  }
  has_trigger_ = has_trace(now.traces, TraceKind::trigger);
  inherits_ = inherits_ || has_trace(now.traces, TraceKind::children) ||
              has_trace(now.traces, TraceKind::children_gone);
  for (const auto& [key, member] : members_) {
    const bool excluded =
        left_out_.contains(key.first) ||
        (all_tables_ && member.until == Lsn::max() && foreign_.contains(key.first));
    if (excluded || (has_filter_ && !filter_.contains(key.first) && !rule_.matches(key.first))) {
      return outdated(key.first);
    }
  }
  return {};
}

void PartitionMap::extend(Member& member, const QualifiedName* root, Lsn until) const {
  if (member.until < passed_) {
    member.absent_from = member.until;
    member.absent_through = passed_;
  }
  member.root = root;
  member.until = until;
}

void PartitionMap::forget_oldest() {
  std::vector<Lsn> ends;
  for (const auto& [key, member] : members_) {
    if (member.until != Lsn::max()) ends.push_back(member.until);
  }
  if (ends.size() <= kLayoutsMax) return;
  const Lsn oldest = std::ranges::min(ends);
  std::erase_if(members_, [oldest](const auto& each) { return each.second.until == oldest; });
  std::set<const QualifiedName*> roots;
  for (const auto& [key, member] : members_) roots.insert(member.root);
  std::erase_if(tables_, [&](const auto& each) {
    return each.second.empty() && !roots.contains(&each.first);
  });
  last_layout_.clear();
}

std::set<PartitionMap::MemberKey> PartitionMap::update_members(const CatalogFacts& facts) {
  forget_oldest();
  const Lsn now = std::max(facts.lsn, passed_);  // The stream may have overtaken the look.
  for (auto& [key, member] : members_) {
    member.until = member.until == Lsn::max() ? now : member.until;  // Unless it is found below.
  }
  std::set<MemberKey> found;
  for (const bool present : {false, true}) {
    for (const auto* tables : {&facts.tables, &facts.matches}) {
      for (const CatalogTable& table : *tables) {
        for (const CatalogMember& each : present ? table.members : table.past_members) {
          Member& member = members_[{each.name, each.oid}];
          if (!present) member.as_root = each.as_root;
          if (!present && std::exchange(member.entry, each.entry) == each.entry) continue;
          extend(member, &tables_.try_emplace(table.name).first->first, present ? Lsn::max() : now);
          member.is_plain_match = tables == &facts.matches && each.name == table.name &&
                                  table.kind == 'r' && table.leaves.empty();
          member.is_partitioned |= present && each.name == table.name && table.kind == 'p';
          found.insert({{each.name, 0}, {{}, each.oid}});
        }
      }
    }
  }
  return found;
}

// With several tables of the same columns any of them will do: they are mapped alike.
const QualifiedName* PartitionMap::lookalike(const Relation& relation) const {
  const auto has = [&relation](const std::string& name) {
    return std::any_of(relation.columns.begin(), relation.columns.end(),
                       [&name](const Column& column) { return column.name == name; });
  };
  for (const auto& [name, columns] : tables_) {
    if (!columns.empty() && std::ranges::all_of(columns, has)) {
      return &name;
    }
  }
  return nullptr;
}

bool PartitionMap::has_only_plain_matches(const std::string& schema) const {
  const auto first = members_.lower_bound({{schema, ""}, 0});
  const auto other = std::find_if(first, members_.end(), [&schema](const auto& each) {
    return each.first.first.schema != schema;
  });
  return first != other &&
         std::all_of(first, other, [](const auto& each) { return each.second.is_plain_match; });
}

// Both name the copy after the OID of the original; pg_squeeze keeps it in the original's schema.
bool PartitionMap::is_rebuild_copy(const QualifiedName& table) const {
  const auto oid_after = [&table](std::string_view prefix) {
    return table.table.starts_with(prefix)
               ? parse_number<std::uint32_t>(table.table.substr(prefix.size()))
               : std::nullopt;
  };
  if (table.schema == "repack" && oid_after("table_")) {
    return true;
  }
  const std::optional<std::uint32_t> original = oid_after("tmp_");
  return original && std::any_of(members_.begin(), members_.end(), [&](const auto& each) {
           return each.first.second == *original && each.first.first.schema == table.schema;
         });
}

Result<PartitionMap::Layout> PartitionMap::judge(const Relation& relation) const {
  if (tables_.contains(relation.name)) {
    return Layout{.otherwise = Kind::own};
  }
  const QualifiedName* alike = lookalike(relation);
  if (former_.contains(relation.name)) {
    if (alike == nullptr) {
      return fail(ErrorKind::fatal,
                  "former partition " + quote_table_name(relation.name) +
                      " lacks columns that every event of the outbox tables has",
                  "take it out of source.former_partitions if its rows are not events");
    }
    return Layout{{Member{alike, Lsn::max(), 0, {}, {}}}};
  }
  // A stream of all tables carries the dead letters of relays and inboxes, which have most columns
  // of an outbox.
  const bool fits = (alike != nullptr || (rule_.has_patterns() && fits_(relation))) &&
                    relation.name != QualifiedName{"outrider", "dead_letters"} &&
                    relation.name != QualifiedName{"outrider", "inbox_dead_letters"};
  Layout layout{.otherwise =
                    fits && !is_rebuild_copy(relation.name) ? Kind::unknown : Kind::foreign};
  if (rule_.matches(relation.name)) {
    layout.otherwise = all_tables_ || inherits_ ? Kind::matched : Kind::own;
  }
  if (strangers_.contains({relation.name, relation.oid})) layout.otherwise = Kind::stranger;
  for (const auto& [key, member] : members_) {
    const auto& [name, oid] = key;
    if (relation.oid == 0 ? name != relation.name : oid != relation.oid) {
      continue;
    }
    // The schema's name is not compared: pgoutput does not announce that it has changed. Under
    // another table name a member may have been a staging table, or retired by a swap; its rows
    // count while it is a member and the event trigger cannot say otherwise. A partitioned table's
    // new name is not announced either, so there the position of the row decides.
    layout.memberships.push_back(member);
    layout.is_renamed = layout.is_renamed || (name != relation.name && member.until == Lsn::max());
    if (name.table != relation.name.table) {
      const bool may_count = member.until == Lsn::max() || member.is_partitioned;
      layout.memberships.back().until = may_count ? std::min(member.until, recorded_since_) : Lsn();
      Member& logged = layout.memberships.emplace_back(member);
      std::tie(logged.from, logged.until) = member.as_root;
    }
  }
  return layout;
}

Result<PartitionMap::Place> PartitionMap::place(const Relation& relation, Lsn lsn, Lsn commit_lsn) {
  auto known = by_layout_.find(relation.layout_id);
  bool changed = false;
  if (known == by_layout_.end()) {
    OUTRIDER_TRY(const Layout judged, judge(relation));
    if (by_layout_.size() >= kLayoutsMax) {
      by_layout_.clear();
    }
    known = by_layout_.emplace(relation.layout_id, judged).first;
    if (judged.otherwise == Kind::own || !judged.memberships.empty()) {
      const std::uint64_t last = std::exchange(last_layout_[relation.name], relation.layout_id);
      changed = last != relation.layout_id && (last != 0 || judged.is_renamed);
    }
  }
  const Layout& layout = known->second;
  for (const Member& member : layout.memberships) {
    if (lsn >= member.from && lsn < member.until &&
        (lsn < member.absent_from || commit_lsn > member.absent_through)) {
      return Place{Kind::leaf, member.root, changed};
    }
  }
  if (layout.otherwise == Kind::stranger) last_stranger_ = commit_lsn;
  const bool was_skipped = commit_lsn <= passed_ && layout.otherwise == Kind::unknown;
  return Place{was_skipped ? Kind::foreign : layout.otherwise, nullptr, changed};
}

bool PartitionMap::was_member(const QualifiedName& table) const {
  const auto member = members_.lower_bound({table, 0});
  return member != members_.end() && member->first.first == table;
}

bool PartitionMap::needs_lineage(const QualifiedName& table, Lsn lsn) const {
  return !others_.empty() && lsn < recorded_since_ && !foreign_.contains(table) &&
         !was_member(table);
}

bool PartitionMap::is_of_other_pipeline(const QualifiedName& table, const Lineage& lineage) const {
  if (!lineage.tables.empty()) return !lineage.may_be_detached && others_.own(lineage.tables);
  // A dropped table leaves only its name, which proves nothing if our partitions have such names.
  const auto is_named_alike = [this](const auto& each) { return others_.own(each.first.first); };
  return others_.own(table) && std::ranges::none_of(members_, is_named_alike);
}

Result<bool> PartitionMap::check_stranger(const Relation& relation, Lsn lsn, Lsn commit_lsn,
                                          bool stood_alone) {
  const bool is_former = was_member(relation.name);
  const bool is_proven = stood_alone || lsn >= recorded_since_ || foreign_.contains(relation.name);
  const bool is_namesake =
      std::ranges::count(rule_.scopes(), QualifiedName{"", relation.name.table}) > 0;
  // It was no partition there. If it is a match under another name, that match will be in doubt.
  const bool is_beside_match =
      lsn >= members_unseen_until_ && has_only_plain_matches(relation.name.schema);
  // Otherwise a member's rows come under the outbox table's own name or OID.
  if (is_proven || is_former || is_namesake || is_beside_match || !(all_tables_ || inherits_)) {
    if (!is_former && strangers_.size() < kLayoutsMax &&
        strangers_.insert({relation.name, relation.oid}).second) {
      by_layout_.erase(relation.layout_id);
    }
    return !is_proven && told_.size() < kLayoutsMax && told_.insert(relation.name).second;
  }
  const QualifiedName* alike = lookalike(relation);
  const std::string name = quote_table_name(relation.name);
  return fail(ErrorKind::fatal,
              "the transaction at " + commit_lsn.to_string() + " has rows of table " + name +
                  " that may be events: it has the columns of " +
                  (alike != nullptr ? quote_table_name(*alike) : "an outbox table") +
                  " and is not one of its partitions now",
              "if they are events (of a partition, or of an outbox under another name), add " +
                  name +
                  " to source.former_partitions, if not (the outbox of another service), to "
                  "source.foreign_tables, and start the relay again; nothing was skipped");
}

}  // namespace outrider
