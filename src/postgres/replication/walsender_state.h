// What the walsender of our stream is doing, and what that means if no event arrives.
//
// A role sees the waits of its own sessions, so this needs no grant. Pure.
#pragma once

#include <cstdint>
#include <string>

#include "base/result.h"
#include "postgres/client/query_result.h"

namespace outrider {

enum class WalsenderActivity : std::uint8_t {
  unknown,  ///< No answer newer than the question.
  working,  ///< Decoding or reading: it will answer when it gets to it.
  blocked,  ///< By another process, such as a standby or the holder of a lock.
  waiting,  ///< For us, or for new WAL: it would have answered.
  gone,     ///< No such process.
};

/// From pg_stat_activity's wait_event and wait_event_type.
WalsenderActivity activity_of(bool exists, const std::string& wait_event,
                              const std::string& wait_type = {});

/// What keeps a standby server from replaying the primary's WAL.
enum class ReplayTrouble : std::uint8_t { none, paused, behind, disconnected };

struct WalsenderState {
  WalsenderActivity activity = WalsenderActivity::unknown;
  std::string wait_event = {};
  std::string lock_holders = {};  ///< Process ids.
  std::string awaited_standbys = {};
  ReplayTrouble replay = ReplayTrouble::none;

  /// Columns for a SELECT, and how they are read.
  static std::string columns_sql(int pid);
  static WalsenderState read(const QueryResult& rows);

  /// Why process `pid` does not send the WAL that lies ahead of it.
  Error hold_up(int pid) const;
};

}  // namespace outrider
