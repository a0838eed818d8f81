#include "postgres/replication/replication_stream.h"

#include <libpq-fe.h>
#include <sys/socket.h>

#include <string_view>
#include <utility>

#include "base/check.h"
#include "base/large_buffers.h"
#include "postgres/replication/replication_protocol.h"

namespace outrider {
namespace {

/// SO_BUF_LOCK of Linux 5.14, which older headers lack.
constexpr int kBufferLock = 72;
/// If more than this waits, reading goes on anyway when the first part has been decoded.
constexpr std::size_t kTwoReadsBytes = 2 * ReadPacer::kOneReadBytes;

/// With a round trip to wait for, a fixed receive buffer would be a limit on throughput.
bool over_loopback(PGconn* conn) {
  const std::string_view address = PQhostaddr(conn);
  return address.starts_with("127.") || address == "::1";
}

/// The buffer is fixed only while it is read. When a fixed buffer overflows, Linux may ignore the
/// server's TCP acknowledgements until the next read, and that holds back the status updates.
void size_receive_buffer(PGconn* conn, bool reading) {
  const int value = reading ? BacklogRest::kReceiveBufferBytes : 0;
  setsockopt(PQsocket(conn), SOL_SOCKET, reading ? SO_RCVBUF : kBufferLock, &value, sizeof(value));
}

}  // namespace

ReplicationStream::ReplicationStream(EventLoop& loop, ConnectionOptions options,
                                     const ReadPacer::Settings& pace)
    : connection_(loop, std::move(options)), pacer_(pace), buffer_(nullptr, PQfreemem) {}

void ReplicationStream::begin(Now now) {
  OUTRIDER_CHECK(connection_.state() == Connection::State::copy_both, "the copy has begun");
  last_heard_ = now.mono;
  buffered_ = true;  // What came behind the answer is in libpq's buffer already.
  pacer_.reset();
  over_unix_socket_ = std::string_view(PQhostaddr(connection_.raw())).empty();
  rest_.reset();
  if (pacer_.pauses() && over_loopback(connection_.raw())) {
    rest_.emplace();
    size_receive_buffer(connection_.raw(), reading_);
  }
  update_interest();
}

void ReplicationStream::release_message() {
  if (repeats_) [[unlikely]] {
    return;
  }
  if (buffer_bytes_ >= kLargeBytes) [[unlikely]] {
    discard_if_large({buffer_.get(), buffer_bytes_});
  }
  buffer_bytes_ = 0;
  buffer_.reset();
}

void ReplicationStream::close() {
  repeats_ = false;
  release_message();
  pending_status_.reset();
  buffered_ = tls_more_ = broken_ = unflushed_ = false;
  ending_ = finish_wanted_ = copy_done_sent_ = false;
  connection_.close();
}

tl::unexpected<Error> ReplicationStream::lost() {
  Error error = connection_.lost("lost the replication stream");
  close();
  return fail(std::move(error));
}

void ReplicationStream::update_interest() {
  bool reads = (reading_ || finish_wanted_) && !broken_;
  connection_.set_interest(reads && pacer_.wants_readiness(), unflushed_);
}

void ReplicationStream::set_reading(bool on) {
  if (std::exchange(reading_, on) != on && connection_.state() == Connection::State::copy_both) {
    if (rest_) size_receive_buffer(connection_.raw(), on);
    update_interest();
  }
}

void ReplicationStream::note_transaction(std::chrono::duration<double> age) {
  pacer_.on_transaction();
  if (rest_) rest_->on_transaction(age);
  // A Unix socket holds so few messages that any pause stops a server which has a backlog.
  if (over_unix_socket_ && age > stream_rate::kBacklogAge) pacer_.suspend();
}

std::optional<MonoTime> ReplicationStream::deadline() const {
  return reading_ || finish_wanted_ ? pacer_.deadline() : std::nullopt;
}

std::optional<MonoTime> ReplicationStream::next_tick() const {
  if (!pacer_.busy() || !pacer_.deadline()) return std::nullopt;
  return buffered_ ? MonoTime{} : *pacer_.deadline();
}

Result<> ReplicationStream::drive(Now) {
  if (connection_.state() != Connection::State::copy_both || ending_ || broken_) {
    return {};
  }
  FdWatch* watch = connection_.watch();
  bool reads = reading_ || finish_wanted_;
  if (!reads && watch != nullptr && watch->readable()) {
    watch->clear();
    if (connection_.hung_up()) {
      return lost();
    }
  }
  if (unflushed_ || pending_status_ || (finish_wanted_ && !copy_done_sent_)) {
    flush();
    put_pending();
  }
  update_interest();
  return {};
}

void ReplicationStream::flush() {
  int left = PQflush(connection_.raw());
  unflushed_ = left > 0;
  if (left < 0) {
    broken_ = true;  // The reason may wait among what was received.
    buffered_ = true;
  }
}

void ReplicationStream::put_pending() {
  if (broken_) {
    return;
  }
  if (pending_status_) {
    int put = PQputCopyData(connection_.raw(), pending_status_->data(),
                            static_cast<int>(pending_status_->size()));
    if (put == 0) {
      return;
    }
    pending_status_.reset();
    broken_ = put < 0;
  }
  if (finish_wanted_ && !copy_done_sent_ && !broken_) {
    int put = PQputCopyEnd(connection_.raw(), nullptr);
    copy_done_sent_ = put == 1;
    broken_ = put < 0;
  }
  buffered_ = buffered_ || broken_;
  if (!broken_) flush();
}

void ReplicationStream::send_status(const StandbyStatus& status, bool reply_requested, Now now) {
  OUTRIDER_CHECK(!finish_wanted_, "no status after CopyDone");
  bool reply_waits = pending_status_ && pending_status_->back() != '\0';
  pending_status_ = encode_standby_status(status.received_lsn, status.flushed_lsn, now.wall,
                                          reply_requested || reply_waits);
  if (ending_ || broken_) {
    return;
  }
  put_pending();
  update_interest();
}

void ReplicationStream::finish() {
  finish_wanted_ = true;
  repeats_ = false;
  if (ending_ || broken_) {
    return;
  }
  pacer_.reset();
  put_pending();
  update_interest();
}

bool ReplicationStream::may_read(Now now) const {
  if (broken_ || !(reading_ || finish_wanted_)) {
    return false;
  }
  const FdWatch* watch = connection_.watch();
  return tls_more_ || pacer_.may_read(now.mono, watch == nullptr || watch->readable());
}

void ReplicationStream::read(Now now) {
  if (FdWatch* watch = connection_.watch()) {
    watch->clear();
  }
  Connection::Read read = connection_.read_input();
  const std::size_t found = read.bytes;
  // The server's TCP may hold messages back until a read acknowledges the earlier ones. Without a
  // second read they would come a whole tick late.
  if (pacer_.busy() && read.ok && !read.more && found > 0 && found <= kTwoReadsBytes) {
    read = connection_.read_input();
  }
  broken_ = !read.ok;
  tls_more_ = read.more;
  buffered_ = true;
  if (found > 0) {
    last_heard_ = now.mono;
  }
  pacer_.on_read(now.mono, found, read.bytes > ReadPacer::kOneReadBytes);
  if (rest_ && !finish_wanted_) {
    const auto rest = rest_->on_read(now.mono, found, std::exchange(taken_bytes_, 0));
    if (rest.count() > 0) {
      pacer_.rest_until(now.mono + rest);
    }
  }
  update_interest();
}

void ReplicationStream::count(std::span<const char> message) {
  taken_bytes_ += message.size();
  if (message.front() == kKeepaliveTag) {
    pacer_.on_keepalive();
  } else {
    pacer_.on_data();
  }
}

// During a copy, PQisBusy parses the notices at the head of libpq's buffer and nothing else.
void ReplicationStream::receive_notices(Now now) {
  if (connection_.state() != Connection::State::copy_both || ending_) return;
  if (may_read(now)) read(now);
  (void)PQisBusy(connection_.raw());
}

Result<ReplicationStream::Pulled> ReplicationStream::pull(Now now) {
  if (repeats_) [[unlikely]] {
    repeats_ = false;
    return Pulled{Pulled::What::message, std::span<char>(buffer_.get(), buffer_bytes_)};
  }
  release_message();
  if (connection_.state() != Connection::State::copy_both) {
    return Pulled{};
  }
  for (;;) {
    if (ending_) {
      return resolve_end(now);
    }
    char* raw = nullptr;
    int size = connection_.get_copy_data(&raw);
    buffer_.reset(raw);
    if (connection_.publication_skipped() && !finish_wanted_) {
      close();
      return fail(ErrorKind::fatal, "the publication did not exist", {}, "42704");
    }
    if (size > 0) {
      count({raw, static_cast<std::size_t>(size)});
      if (finish_wanted_) {
        continue;
      }
      buffer_bytes_ = static_cast<std::size_t>(size);
      return Pulled{Pulled::What::message, std::span<char>(raw, buffer_bytes_)};
    }
    if (size < 0) {
      ending_ = true;
      continue;
    }
    buffered_ = tls_more_;
    if (broken_) {
      ending_ = true;
      continue;
    }
    if (!may_read(now)) {
      return Pulled{};
    }
    read(now);
  }
}

// After the copy: an ErrorResponse says why the server ended it; CommandComplete follows either our
// CopyDone or, at shutdown, comes without one.
Result<ReplicationStream::Pulled> ReplicationStream::resolve_end(Now now) {
  PGconn* conn = connection_.raw();
  if (PQisBusy(conn) != 0 && !broken_) {
    FdWatch* watch = connection_.watch();
    connection_.set_interest(true, unflushed_);
    if (watch != nullptr && !watch->readable()) {
      buffered_ = false;
      return Pulled{};
    }
    read(now);
  }
  buffered_ = false;
  bool ended_by_server = false;
  while (broken_ || PQisBusy(conn) == 0) {
    std::unique_ptr<PGresult, decltype(&PQclear)> result(PQgetResult(conn), &PQclear);
    if (result == nullptr) {
      break;
    }
    ExecStatusType status = PQresultStatus(result.get());
    if (status == PGRES_FATAL_ERROR) {
      Error error = classify_server_error("the server ended the replication stream",
                                          server_error_of(result.get()));
      close();
      return fail(std::move(error));
    }
    if (status == PGRES_COPY_IN || status == PGRES_COPY_OUT || status == PGRES_COPY_BOTH) {
      ended_by_server = true;
      break;
    }
  }
  if (broken_) {
    return lost();
  }
  if (PQisBusy(conn) != 0) {
    return Pulled{};
  }
  if (copy_done_sent_ && !ended_by_server) {
    return Pulled{Pulled::What::ended, {}};
  }
  close();
  return fail(ErrorKind::transient, "the server ended the replication stream",
              "the server is shutting down or its slot is being moved; the relay tries again");
}

}  // namespace outrider
