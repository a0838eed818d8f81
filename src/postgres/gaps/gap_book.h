// GapBook holds the open gaps of one pipeline: the spans in which rows are, or may be, missing.
//
// The gaps are stored with the checkpoint, so they outlast the process and pass to a standby. A gap
// ends when an operator accepts it, or when receipts prove it filled. Pure. Thread: loop.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "config/config.h"

namespace outrider {

struct Gap {
  enum class Kind : std::uint8_t {
    possible,  ///< Something may have hidden rows from the slot.
    missing,   ///< The reconciliation has found rows without a receipt.
  };

  /// What `outrider repair` has left to the operator, after it had sent what it could.
  enum class Decision : std::uint8_t {
    none,
    rewrite,   ///< Whether events were lost that no table has.
    withheld,  ///< Whether to send rows that it has held back.
  };

  std::int64_t number = 0;  ///< Given by the book. Operators name a gap by it.
  Kind kind = Kind::possible;
  std::string table;  ///< As quote_table_name() gives it; empty: all tables of the pipeline.
  /// The span, inclusive. Of a possible gap it is the time in which the rows were written, and
  /// `from` is the epoch if it is unknown. Of missing rows it is the range of their time column.
  WallTime from{};
  WallTime until{};
  WallTime found_at{};
  std::int64_t rows = 0;        ///< How many rows are missing now.
  std::int64_t rows_found = 0;  ///< The most rows that were missing at once.
  std::string cause;            ///< A short clause for people.
  /// Missed events may be in no outbox table, so only an operator can end the gap.
  bool rows_may_be_gone = false;
  /// An operator has accepted these missing rows. The gap ends once the receipts record that.
  bool is_accepted = false;
  /// It was opened under `report`, or by a release whose default that was. Its rows may be unsent
  /// on purpose, so the default leaves them to a person.
  bool is_only_reported = false;
  Decision decision = Decision::none;  ///< A gap that gets a new number has none.

  bool operator==(const Gap&) const = default;
};

const char* to_string(Gap::Kind kind);
/// Empty for none, which any unknown word means too.
const char* to_string(Gap::Decision decision);
Gap::Decision gap_decision_of(std::string_view word);

/// Returns a possible gap that covers both, with the number of the later one.
Gap merged_gap(const Gap& earlier, const Gap& later);

class GapBook {
 public:
  /// Possible gaps beyond this number are merged. Gaps of missing rows beyond it are stored as one
  /// possible gap.
  static constexpr std::size_t kGapsMax = 32;
  /// The limit of possible gaps under a reconciliation. It ends most of them soon, table by table,
  /// while a merged one stays for as long as any table is in doubt.
  static constexpr std::size_t kReconciledGapsMax = 256;
  static constexpr std::size_t kCauseBytesMax = 300;

  /// In the order of their numbers.
  const std::vector<Gap>& gaps() const { return gaps_; }
  const Gap* find(std::int64_t number) const;

  /// Adds a gap, and gives it a number. A possible gap takes in those of its table that it
  /// overlaps. No number comes to stand for a wider gap, so nobody closes more than they have seen.
  void open(Gap gap);
  /// Replaces the gap with this number, if it is still open.
  void update(const Gap& gap);
  void close(std::int64_t number);
  /// Closes the gap for an operator, or leaves that to the reconciliation if rows are missing.
  void accept(std::int64_t number);
  /// Records what a repair has left to the operator, if the gap is still open.
  void await_decision(std::int64_t number, Gap::Decision decision);

  void set_policy(OnMissedRows policy) { policy_ = policy; }
  /// Up to when the table's missed rows wait for a person, although the relay sends later ones.
  std::optional<WallTime> held_until(const std::string& table) const;

  /// True while a reconciliation runs, which records and closes the accepted gaps of missing rows.
  void set_reconciled(bool on) { is_reconciled_ = on; }
  bool is_reconciled() const { return is_reconciled_; }

  /// The text for the checkpoint; empty if there has never been a gap.
  std::string encode() const;
  /// Takes over the gaps of a loaded checkpoint, and keeps those that its writer cannot have known.
  void adopt(std::string_view text);
  /// Opens those gaps of a forgotten checkpoint's text that are not open yet.
  void inherit(std::string_view text);
  /// Grows with every change.
  std::uint64_t revision() const { return revision_; }
  /// The last revision that a durable checkpoint holds.
  std::uint64_t stored_revision() const { return stored_revision_; }
  bool is_stored() const { return stored_revision_ == revision_; }
  /// A checkpoint with the present text is durable.
  void mark_stored();

 private:
  void add(Gap gap);
  void merge_surplus();

  std::vector<Gap> gaps_;
  std::int64_t last_number_ = 0;
  OnMissedRows policy_ = OnMissedRows::automatic;
  bool is_reconciled_ = false;
  std::uint64_t revision_ = 0;
  std::uint64_t stored_revision_ = 0;
  std::string adopted_text_;
  std::string stored_text_;
};

}  // namespace outrider
