// PartitionMap: which outbox table a row of the stream belongs to.
//
// The members of an outbox table are itself, its partitions and its inheritance children. They are
// known by OID under pgoutput and by name under wal2json, from each look at the catalog and from
// the event trigger's log. A former member stays known, since its rows may arrive after it was
// detached or dropped. Pure. Errors: `fatal` for a table that may have been a member, for to skip
// it could lose events. Limits: kLayoutsMax cached layouts and as many former members.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "base/lsn.h"
#include "base/result.h"
#include "core/model/change.h"
#include "postgres/catalog/catalog_facts.h"
#include "postgres/catalog/other_pipelines.h"
#include "postgres/catalog/suspect_facts.h"
#include "postgres/preflight/preflight.h"

namespace outrider {

class PartitionMap {
 public:
  static constexpr std::size_t kLayoutsMax = 10'000;

  enum class Kind : std::uint8_t {
    own,       ///< Has the name of an outbox table.
    leaf,      ///< A member of `root`.
    foreign,   ///< None of ours.
    stranger,  ///< Was `unknown`, and no member when that was checked. It may become one.
    matched,   ///< Matches a pattern, and no look has found it yet. It may be a member.
    unknown,   ///< Has the columns of an event. If still so after a look, ask check_stranger().
  };
  struct Place {
    Kind kind = Kind::unknown;
    const QualifiedName* root = nullptr;  ///< Lives as long as the map.
    bool changed = false;  ///< An outbox table or member has another name or other columns.
  };

  /// Both as in SourceConfig; an error names the one that is no table name.
  static Result<PartitionMap> create(const std::vector<std::string>& former_partitions,
                                     const std::vector<std::string>& foreign_tables = {});

  /// `fits`: whether a table's columns make an event, for layouts that no table had at the start.
  void follow(TableRule rule, std::function<bool(const Relation&)> fits);
  const TableRule& rule() const { return rule_; }
  void set_other_pipelines(OtherPipelines others) { others_ = std::move(others); }

  /// A new connection: forget layouts, keep members, add what preflight found.
  void begin(const StartPlan& plan);
  /// After begin(): adds the other names of members to wal2json's list of tables.
  void extend_filter(StartPlan& plan);
  /// After begin(): has wal2json leave out those of `settled` whose rows place() would skip.
  void leave_out(const std::vector<Relation>& settled, StartPlan& plan);
  /// Whether the server leaves out tables by a list of names that DDL can outdate.
  bool is_filtered() const {
    return has_filter_ || !left_out_.empty() || (all_tables_ && !foreign_.empty());
  }
  /// Whether that list names just the outbox tables, so that DDL cannot outdate it without leaving
  /// a mark on their rows in the catalog.
  bool has_plain_filter() const { return has_filter_ && !rule_.has_patterns(); }
  bool has_strangers() const { return !strangers_.empty(); }

  /// Takes a good look. Errors: `transient` if the stream has to be reopened with a wider filter.
  Result<> learn(const CatalogFacts& facts);

  /// For a row written at `lsn`. Errors: a listed former partition that fits no outbox table.
  Result<Place> place(const Relation& relation, Lsn lsn = {}, Lsn commit_lsn = Lsn::max());
  /// That transaction was passed on whole. If it is replayed, it must not have more events.
  void passed(Lsn commit_lsn) { passed_ = std::max(passed_, commit_lsn); }

  /// Whether check_stranger() lacks a proof for this row that is_of_other_pipeline() could give.
  bool needs_lineage(const QualifiedName& table, Lsn lsn) const;
  bool is_of_other_pipeline(const QualifiedName& table, const Lineage& lineage) const;

  /// Whether a row of an unknown table may be skipped. True: yes, but without proof, which is said
  /// once for each table. `commit_lsn` names the transaction in the error. `stood_alone`: the
  /// catalog shows that the table was no member then, or that it is another pipeline's.
  Result<bool> check_stranger(const Relation& relation, Lsn lsn, Lsn commit_lsn,
                              bool stood_alone = false);
  /// Whether the event trigger is installed, which reports a table that is attached with rows.
  bool has_trigger() const { return has_trigger_; }

 private:
  struct Member {
    const QualifiedName* root = nullptr;
    Lsn until;               ///< The look that found it gone; the maximum while it is a member.
    std::int64_t entry = 0;  ///< CatalogMember::entry.
    /// It was no member for rows written from the first position and committed up to the second.
    Lsn absent_from;
    Lsn absent_through;
    bool is_plain_match = false;  ///< A pattern's match without a partition or child.
    bool is_partitioned = false;
    std::pair<Lsn, Lsn> as_root = {};  ///< CatalogMember::as_root.
    Lsn from = {};                     ///< Earlier rows do not count.
  };
  struct Layout {
    std::vector<Member> memberships = {};
    Kind otherwise = Kind::unknown;
    bool is_renamed = false;
  };
  using MemberKey = std::pair<QualifiedName, std::uint32_t>;

  PartitionMap() = default;
  void extend(Member& member, const QualifiedName* root, Lsn until) const;
  void forget_oldest();
  bool was_member(const QualifiedName& table) const;
  /// Returns the members that are there or that the log has listed anew, by name and by OID alone.
  std::set<MemberKey> update_members(const CatalogFacts& facts);
  Result<Layout> judge(const Relation& relation) const;
  /// Whether every outbox table and member that was ever seen in this schema is a plain match.
  bool has_only_plain_matches(const std::string& schema) const;
  /// Whether pg_repack or pg_squeeze made the table, to copy a table's rows into it.
  bool is_rebuild_copy(const QualifiedName& table) const;
  /// The outbox table whose events this table's rows could be; null if none.
  const QualifiedName* lookalike(const Relation& relation) const;

  std::set<QualifiedName> former_;
  std::set<QualifiedName> foreign_;
  /// Node-based: addresses of the names are given away.
  std::map<QualifiedName, std::vector<std::string>> tables_;
  std::map<MemberKey, Member> members_;
  std::unordered_map<std::uint64_t, Layout> by_layout_;
  std::map<QualifiedName, std::uint64_t> last_layout_;
  TableRule rule_;
  OtherPipelines others_;
  std::function<bool(const Relation&)> fits_;
  bool has_filter_ = false;  ///< wal2json has add-tables: the rule's tables, and `filter_`.
  std::set<QualifiedName> filter_;
  std::set<QualifiedName> left_out_;  ///< What leave_out() has added to filter-tables.
  std::set<MemberKey> strangers_;
  Lsn last_stranger_;  ///< The last transaction with a row of one.
  std::set<QualifiedName> told_;
  Lsn passed_;
  Lsn members_unseen_until_;  ///< Earlier rows may be from partitions of a table that is gone.
  bool has_trigger_ = false;
  bool all_tables_ = false;          ///< wal2json sends every table.
  bool inherits_ = false;            ///< An outbox table has or had inheritance children.
  Lsn recorded_since_ = Lsn::max();  ///< From here on the event trigger has listed every member.
};

}  // namespace outrider
