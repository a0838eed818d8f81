// TableSource: rows of the outbox tables as a stream of their own, without a slot.
//
// What `outrider republish` reads: it begins, gives the rows that a condition selects in the
// reader's order, and ends. Nothing is confirmed to anybody. A lost session goes on behind what
// was flushed, with a new snapshot. So does one that was given up while the sink took no rows, but
// only once those in flight have arrived. Thread: loop. Errors: a condition that the server refuses
// is `configuration`. Limits: those of TableRows.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/hex.h"
#include "core/ports/source.h"
#include "postgres/snapshot/table_rows.h"

namespace outrider {

class TableSource final : public ChangeSource {
 public:
  TableSource(std::unique_ptr<RowReader> reader, NoteSink note, SinkKind sink)
      : rows_(std::move(reader), std::move(note), sink) {}

  void open(std::optional<Lsn> resume_from, Now now) override;
  Result<> drive(Now now) override;
  Result<bool> next(Change& change, Now now) override;
  std::string table_row() const override;
  void set_reading(bool) override {}
  Result<> send_status(const StandbyStatus&, Now) override { return {}; }
  SourceTraits traits() const override { return {.begins_anew = anew_, .gives_older_rows = true}; }
  void finish() override { state_ = SourceState::finishing; }
  void close() override;
  const SlotIdentity& identity() const override { return identity_; }
  SourceState state() const override { return state_; }
  bool has_buffered() const override {
    return state_ == SourceState::finishing || (started_ && rows_.has_buffered()) || may_renew();
  }
  bool awaits_acknowledgement() const override { return at_end_ || lacks_snapshot(); }
  std::optional<MonoTime> deadline() const override { return rows_.reader().deadline(); }

  /// Everything before this position is in Kafka.
  void flushed(Lsn lsn);
  /// In place of drive(), which the core does not call on a closed source.
  void drive_closed(Now now) { (void)rows_.reader().drive(now); }
  /// How many rows are selected, when ready(); nothing if they could not be counted.
  bool ready() const { return rows_.reader().ready() || gave_up_; }
  std::optional<std::uint64_t> total() const { return rows_.reader().progress().total; }
  /// The last row was given.
  bool at_end() const { return at_end_; }

 private:
  bool lacks_snapshot() const { return gave_up_ && !at_end_ && !rows_.has_buffered(); }
  bool may_renew() const { return lacks_snapshot() && flushed_ >= rows_.next_position(); }

  TableRows rows_;
  const std::string run_ = random_hex(16);  ///< Each republish is meant to arrive.
  const SlotIdentity identity_;
  SourceState state_ = SourceState::closed;
  bool started_ = false;
  bool anew_ = false;
  bool at_end_ = false;
  bool gave_up_ = false;  ///< The snapshot was idle for too long.
  MonoTime used_at_{};
  Lsn flushed_;
};

}  // namespace outrider
