// SlotInquiry asks the source database whose a slot is, for the relay, `init` and doctor alike.
//
// The slot's row decides. It is in outrider.owners, or with the receipts where `init` has not yet
// made that table. Without a row, the announcement of the relay that holds the slot and the tables
// of the slot's receipts tell what they can. An announcement is a set of shared advisory locks,
// which need no grant and end with their session. Pure: the caller runs the statements.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "config/config.h"
#include "postgres/client/query_result.h"
#include "postgres/peers/pipeline_profile.h"
#include "postgres/preflight/server_facts.h"

namespace outrider {

/// Announces `profile` as that of the relay to which this walsender streams.
std::string announce_sql(const PipelineProfile& profile, int walsender_pid, bool for_transaction);
/// An expression for what the slot's holder has announced, or NULL. `slot` is an expression too.
std::string announced_sql(const std::string& slot);

class SlotInquiry {
 public:
  SlotInquiry(SourceConfig source, PipelineProfile file, const ServerFacts& facts);

  /// Nothing once all is known. The rows of each statement go to take().
  std::optional<std::string> next_statement() const;
  void take(const QueryResult& rows);
  void ask_again() { step_ = Step::probe; }

  /// Fails if the slot is another pipeline's.
  Result<> verdict() const;
  /// The same by another record of the owner, which counts only if the slot has no row.
  Result<> verdict_by(const PipelineProfile& owner) const;

  /// Whether the slot exists, and its first set-up is not finished (unfinished_setup.h).
  bool is_setup_unfinished() const { return has_slot_ && is_setup_unfinished_ && !has_row_; }

  /// The file's profile, with the OIDs of its listed tables.
  const PipelineProfile& profile() const { return profile_; }
  const std::vector<QualifiedName>& tables() const { return tables_; }
  /// Whether the role has a place for the slot's row.
  bool can_record() const { return has_owners_ || has_receipts_; }
  /// Writes that row, if this walsender still holds the slot.
  std::string record_sql(int walsender_pid) const;
  /// What the relay that holds the slot has announced.
  const std::optional<PipelineProfile>& holder() const { return holder_; }
  /// The aspects in which the file differs from that relay's.
  std::vector<std::string> differences() const;

 private:
  enum class Step : std::uint8_t { probe, read, done };

  std::string probe_sql() const;
  std::string read_sql() const;
  std::string replacement_advice() const;
  Result<> judge(const std::optional<PipelineProfile>& owner) const;

  SourceConfig source_;
  PipelineProfile profile_;
  PipelineProfile present_;  ///< The same, with the keys of its patterns' matches too.
  std::vector<QualifiedName> tables_;
  Step step_ = Step::probe;
  bool has_slot_ = false;  ///< Its creation was complete before the inquiry began.
  bool has_owners_ = false;
  bool has_receipts_ = false;
  bool has_row_ = false;
  bool is_setup_unfinished_ = false;
  std::optional<PipelineProfile> recorded_;  ///< Nothing in a row that a person has released.
  std::optional<PipelineProfile> holder_;
  std::optional<PipelineProfile> receipted_;
};

/// What a relay's status and doctor say about such differences.
Error disagreement_warning(const std::vector<std::string>& differences);

}  // namespace outrider
