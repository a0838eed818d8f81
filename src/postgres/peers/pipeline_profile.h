// PipelineProfile tells one pipeline from another, and objection_to() is the rule of ownership.
//
// Two pipelines that share a slot or a polled table lose each other's events. So each of those has
// an owner, whose profile is recorded. A file is the owner's if it shares a table and the kind of
// destination, and does not change both the name and what is sent. Some records hold only a part of
// a profile, and what is unknown never counts as a difference. Pure.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/json.h"
#include "base/result.h"
#include "config/config.h"
#include "postgres/peers/selection.h"

namespace outrider {

/// The parts of a profile that have a digest. Those from `tables` on say what is sent. The order
/// is that of the keys of advisory locks, which relays of different releases compare.
enum class Aspect : std::uint8_t { name, sink, tables, filter, route, destination };
inline constexpr std::array kAspectNames = {"name",   "sink",  "tables",
                                            "filter", "route", "destination"};

struct PipelineProfile {
  std::string name = {};
  std::string sink = {};  ///< The section of the configuration.
  Selection selection = {};
  /// By Aspect; zero if it is unknown. An address is stored only in this form.
  std::array<std::uint32_t, kAspectNames.size()> digests = {};
  /// One for each listed table's name and each message prefix, and the listed tables' OIDs, which
  /// outlast a renaming.
  std::set<std::uint32_t> keys = {};
  /// Only of a poller: its source.slot, whose existence ends its polling.
  std::string awaited_slot = {};
  bool has_named_marks = false;  ///< Only of a poller: it does not mark rows in processed_at.

  /// `config` is as with_resolved_addresses() returns it.
  static PipelineProfile of(const PipelineConfig& config);
  /// Returns nothing if `json` is no object.
  static std::optional<PipelineProfile> read(const JsonDom& json);
  std::string encode() const;

  /// Adds the keys of a table, whose name is as quote_table_name() gives it.
  void add_table(const std::string& quoted_name, const std::string& oid);
  bool differs(const PipelineProfile& other, Aspect aspect) const;
  /// The names of the aspects that differ, without that of the pipeline's name.
  std::vector<std::string> differences(const PipelineProfile& other) const;
};

/// Why `file` is not the owner's, as a clause; empty if it is. `tables` are the file's present
/// tables, whose keys it has too.
std::string objection_to(const PipelineProfile& file, const std::vector<QualifiedName>& tables,
                         const PipelineProfile& owner);

inline constexpr char kOtherOwnerCode[] = "OTHER_OWNER";

/// The refusal of a file. `owned` names the slot or the table.
Error other_owner_error(const std::string& owned, const PipelineProfile& owner,
                        const std::string& objection, std::string hint);

}  // namespace outrider
