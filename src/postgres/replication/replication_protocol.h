// Messages of the replication connection (manual, "Streaming Replication Protocol").
//
// Pure functions from bytes to structs and back: no I/O, no clock. All integers are big-endian;
// times are microseconds since 2000-01-01 UTC on the wire. Errors: a message that is too short, or
// of a kind we did not ask for, is `fatal`: the server speaks another protocol.
#pragma once

#include <cstddef>
#include <map>
#include <span>
#include <string>
#include <variant>

#include "base/clock.h"
#include "base/lsn.h"
#include "base/result.h"

namespace outrider {

inline constexpr std::size_t kXLogDataHeaderBytes = 25;
inline constexpr std::size_t kKeepaliveBytes = 18;
inline constexpr char kKeepaliveTag = 'k';

/// One message of the output plugin.
struct XLogData {
  Lsn wal_start;
  Lsn wal_end;
  WallTime sent_at{};
  std::span<char> payload;  ///< A view into the message.
};

struct PrimaryKeepalive {
  Lsn wal_end;
  WallTime sent_at{};
  bool reply_requested = false;
};

using ServerMessage = std::variant<XLogData, PrimaryKeepalive>;

Result<ServerMessage> parse_server_message(std::span<char> message);

/// "Standby status update". Applied is reported as flushed: a relay has nothing between the two.
std::string encode_standby_status(Lsn received_lsn, Lsn flushed_lsn, WallTime now,
                                  bool reply_requested);

/// Returns where each ancestor of a timeline ended. The answer to TIMELINE_HISTORY is a file of
/// lines "timeline switch-point reason", separated by blanks or tabs, with comments behind "#"
/// (server source: timeline.c). Lines of another form are passed over.
std::map<std::uint32_t, Lsn> parse_timeline_history(std::string_view content);

}  // namespace outrider
