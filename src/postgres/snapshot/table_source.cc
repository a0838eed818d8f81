#include "postgres/snapshot/table_source.h"

#include <utility>

namespace outrider {
namespace {

/// Pages lie before it. Any position would do: there is no WAL.
constexpr Lsn kEnd = Lsn::from_wire(std::uint64_t{1} << 40U);

}  // namespace

void TableSource::open(std::optional<Lsn> resume_from, Now) {
  started_ = at_end_ = false;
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
  if (Result<> driven = rows_.reader().drive(now); !driven) {
    close();
    return driven;
  }
  return {};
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
