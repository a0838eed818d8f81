// ReplicationStream: the walsender's connection while it streams.
//
// Owns a Connection; once START_REPLICATION has been answered it pulls messages from the copy-both
// stream, sends statuses and ends the copy in order. Knows the frame of a message, not its content.
// Always a fresh connection: after the end of a copy a second START_REPLICATION on it would hang.
// Thread: loop. Errors close the connection. Limits: one read of libpq's buffer (16 KiB, or one
// message) a turn, or two on a tick; ReadPacer spaces the reads of a busy stream, BacklogRest those
// of a backlog.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>

#include "base/clock.h"
#include "base/result.h"
#include "core/ports/source.h"
#include "postgres/client/connection.h"
#include "postgres/replication/backlog_rest.h"
#include "postgres/replication/read_pacer.h"

namespace outrider {

class ReplicationStream {
 public:
  ReplicationStream(EventLoop& loop, ConnectionOptions options, const ReadPacer::Settings& pace);

  /// For everything before the copy: open, create the slot, START_REPLICATION.
  Connection& connection() { return connection_; }
  const Connection& connection() const { return connection_; }

  /// The copy has begun (connection().state() is copy_both).
  void begin(Now now);

  /// Flush what is unsent; notice a broken socket also while reading is off.
  Result<> drive(Now now);

  struct Pulled {
    enum class What : std::uint8_t { nothing, message, ended };
    What what = What::nothing;
    std::span<char> message;  ///< Stays until the next pull; may be changed in place.
  };
  Result<Pulled> pull(Now now);
  /// Frees the last message before the next pull.
  void release_message();
  /// Makes the next pull give the last message again.
  void repeat_message() { repeats_ = true; }
  /// Lets the connection take the notices that precede the next message, and leaves that unread.
  void receive_notices(Now now);

  void set_reading(bool on);

  /// A transaction begins that the server has sent this long after its commit.
  void note_transaction(std::chrono::duration<double> age);

  /// Queue a status. When the socket is full the newest one replaces the one that waits.
  void send_status(const StandbyStatus& status, bool reply_requested, Now now);

  /// CopyDone after all queued statuses; data is thrown away until the server's CopyDone.
  void finish();

  void close();

  bool has_buffered() const { return buffered_; }
  /// As ChangeSource::next_tick().
  std::optional<MonoTime> next_tick() const;
  MonoTime last_heard() const { return last_heard_; }
  std::optional<MonoTime> deadline() const;

 private:
  bool may_read(Now now) const;
  void read(Now now);
  void count(std::span<const char> message);
  Result<Pulled> resolve_end(Now now);
  void flush();
  void put_pending();
  void update_interest();
  tl::unexpected<Error> lost();

  Connection connection_;
  ReadPacer pacer_;
  std::optional<BacklogRest> rest_;  ///< Only for a server on this host.
  std::size_t taken_bytes_ = 0;      ///< Of the messages since the last read.
  std::unique_ptr<char, void (*)(void*)> buffer_;
  std::size_t buffer_bytes_ = 0;
  std::optional<std::string> pending_status_;
  MonoTime last_heard_{};
  bool over_unix_socket_ = false;
  bool reading_ = true;
  bool buffered_ = false;
  bool repeats_ = false;
  bool tls_more_ = false;
  bool broken_ = false;
  bool unflushed_ = false;
  bool ending_ = false;  ///< PQgetCopyData has said that the copy is over.
  bool finish_wanted_ = false;
  bool copy_done_sent_ = false;
};

}  // namespace outrider
