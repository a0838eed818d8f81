#include "postgres/snapshot/table_source.h"

#include <utility>

namespace outrider {
namespace {

/// Pages lie before it. Any position would do: there is no WAL.
constexpr Lsn kEnd = Lsn::from_wire(std::uint64_t{1} << 40U);

}  // namespace

void TableSource::open(std::optional<Lsn> resume_from, Now) {
  started_ = at_end_ = gave_up_ = false;
  state_ = SourceState::streaming;
  RowReader& reader = rows_.reader();
  reader.wake();
  if (!resume_from) {
    rows_.begin({}, kEnd);
    return;
  }
  rows_.pause(*resume_from);
  anew_ = !reader.holds();
  if (anew_) {
    reader.close();
    rows_.begin(rows_.progress(), kEnd);
  } else {
    rows_.rewind();
  }
}

Result<> TableSource::drive(Now now) {
  RowReader& reader = rows_.reader();
  if (!started_ || reader.asking()) used_at_ = now.mono;
  if (Result<> driven = reader.drive(now); !driven) {
    close();
    return driven;
  }
  if (reader.ready() && reader.should_give_up(now.mono - used_at_)) {
    reader.close();
    gave_up_ = true;
  }
  return {};
}

void TableSource::flushed(Lsn lsn) {
  flushed_ = lsn;
  rows_.flushed(lsn);
}

std::string TableSource::table_row() const {
  return "republish " + run_ + " " + rows_.beyond_key();
}

void TableSource::close() {
  state_ = SourceState::closed;
  rows_.reader().rest();
}

Result<bool> TableSource::next(Change& change, Now now) {
  if (state_ == SourceState::finishing) {
    close();
    change = StreamEnd{};
    return true;
  }
  if (!started_) {
    started_ = ready();
    StreamStart start;
    start.confirmed_flush_lsn = start.slot_confirmed_lsn = rows_.next_position();
    change = start;
    return started_;
  }
  if (at_end_) {
    return false;
  }
  if (lacks_snapshot()) {
    change = StreamEnd{.rewinds = true};
    return may_renew();
  }
  Result<TableRows::Given> given = rows_.next(change, now);
  if (!given) {
    close();
    return fail(std::move(given).error());
  }
  if (*given == TableRows::Given::end) {
    at_end_ = true;
    change = Keepalive{kEnd, false};
  }
  return *given != TableRows::Given::nothing;
}

}  // namespace outrider
