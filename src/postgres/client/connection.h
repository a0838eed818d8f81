// Connection: one libpq connection as a state machine without callbacks.
//
// Connects (several hosts, TLS), pins the session's settings in one statement, then runs one
// statement at a time; the answer is taken with take_answer(). Behind a pooler the session is
// shared with others, so the settings are made ahead of each transaction's first statement instead;
// what follows a COMMIT within one text runs without them. A statement with parameters sends
// them and gets its rows in binary form (binary_values.h). START_REPLICATION's answer
// leaves it in copy-both, where ReplicationStream takes over the socket. Owns the PGconn and its
// FdWatch; outlived by the loop. Thread: loop; nothing blocks except name look-up inside libpq
// (give hostaddr to avoid it). Errors of the connection close it and come from drive(); errors of a
// statement are its answer. The dsn is fetched at each open() and never printed.
// Limits: one address may take connect_timeout (host_search.h); a statement may have a deadline.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/loop/event_loop.h"
#include "base/result.h"
#include "postgres/client/aws_iam.h"
#include "postgres/client/libpq_heap.h"
#include "postgres/client/notes.h"
#include "postgres/client/query_result.h"
#include "postgres/client/session_setup.h"
#include "postgres/client/snapshot_notices.h"
#include "postgres/client/sqlstate.h"

struct pg_conn;
struct pg_result;

namespace outrider {

class HostSearch;
class LockWatch;
struct Endpoint;

/// A statement waits for a lock, or for a transaction to end.
struct LockWait {
  std::string holders;      ///< "process 12 (role app, application "shop", open for 3 s)".
  bool autovacuum = false;  ///< Is among them. It gives way only after deadlock_timeout.
  bool repeated = false;    ///< The last report named the same transactions.
};
using OnLockWait = std::function<void(const LockWait&)>;

inline constexpr std::chrono::milliseconds kLockWatchDelay{1'000};
inline constexpr char kLockNotAvailable[] = "55P03";  ///< The SQLSTATE of a lock timeout.

struct ConnectionOptions {
  DsnProvider dsn;
  bool replication = false;  ///< A walsender that also takes SQL (replication=database).
  std::string application_name;
  std::chrono::milliseconds connect_timeout{10'000};  ///< Unless the dsn has its own.
  std::chrono::milliseconds dead_after{30'000};  ///< For TCP keepalives and unsent bytes.
  std::chrono::milliseconds lock_timeout{10'000};
  std::chrono::milliseconds wal_sender_timeout{0};  ///< Replication only; zero: the server's.
  std::int64_t decoding_work_mem_mb = 0;            ///< Replication only; zero: the server's.
  std::chrono::milliseconds statement_timeout{0};   ///< Zero: none.
  /// The server ends a session whose client leaves a transaction idle, or an answer unread, for so
  /// long. Zero: never.
  std::chrono::milliseconds hold_max{0};
  std::chrono::milliseconds retry_first{100};
  std::chrono::milliseconds retry_max{3'000};
  bool pin_settings = true;  ///< False leaves the session as the role has it.
  /// A slow statement is abandoned when another session waits for a table that it has locked.
  bool gives_way = false;
  bool durable_writes = false;  ///< synchronous_commit=on, and of several hosts one that writes.
  /// Commits wait for the server's own disk and for no standby, whatever the role's defaults are.
  bool local_writes = false;
  std::string dsn_name = "source.dsn";  ///< The option that holds the dsn, for messages.
  /// If set, it is told whom a slow statement waits for. Finding out takes a second connection.
  OnLockWait on_lock_wait;
};

/// Writes "`who` waits for a lock of …" to the log. A repetition is a debug note, which tells the
/// pipeline that the wait goes on.
OnLockWait noted_lock_waits(std::string who, NoteSink note);

/// With the timeouts of the source's options.
ConnectionOptions source_connection(const SourceConfig& source, const DsnProvider& dsn,
                                    std::string application_name);

/// One parameter in binary form; the bytes must live until send() returns.
struct SqlParameter {
  std::uint32_t type_oid = 0;
  std::optional<std::string_view> bytes;  ///< Nothing is NULL.
};

/// One statement's outcome.
struct Answer {
  QueryResult rows;
  std::optional<ServerError> error;
};

/// What SqlRunner needs of a connection, so that tests can fake the server.
class SqlConnection {
 public:
  enum class State : std::uint8_t { closed, connecting, idle, querying, copy_both };

  virtual ~SqlConnection() = default;

  /// Only in state closed. Errors: no dsn, or one that cannot be read.
  virtual Result<> open(Now now) = 0;

  /// Connect, pin, send, receive. In copy_both it does nothing.
  virtual Result<> drive(Now now) = 0;

  /// Only in state idle. `timeout` zero: none.
  virtual Result<> send(const std::string& sql, Now now, std::chrono::milliseconds timeout) = 0;
  /// The same with parameters $1, $2, …; values of the answer are in binary form too. At most
  /// 65535 parameters and less than 1 GiB in all.
  virtual Result<> send(const std::string& sql, const std::vector<SqlParameter>& parameters,
                        Now now, std::chrono::milliseconds timeout) = 0;

  /// For SQL that holds a user's text: the server refuses it if it is more than one statement. Rows
  /// come as text.
  virtual Result<> send_single(const std::string& sql, Now now,
                               std::chrono::milliseconds timeout) = 0;

  /// The answer to the last statement, once.
  virtual std::optional<Answer> take_answer() = 0;

  /// The payloads of the notifications since the last call, of whatever the session listens to.
  virtual std::set<std::string> take_notifications() = 0;

  virtual void close() = 0;

  /// Nobody drives it for a while, and nothing of it wakes the loop. Only when idle or querying.
  virtual void rest() = 0;
  virtual void wake() = 0;

  /// The socket is broken although nothing is read from it.
  virtual bool hung_up() const = 0;

  virtual State state() const = 0;
  virtual std::optional<MonoTime> deadline() const = 0;
  /// The process that was named at login, which a pooler makes up. A walsender's is the real one.
  virtual int backend_pid() const = 0;
  virtual int server_version() const = 0;
  /// All that the connection string and the environment name, as HOST:PORT.
  virtual std::vector<std::string> hosts() const { return {}; }
  /// The convenient settings that this server lacks or refuses.
  virtual SettingNames missing_settings() const { return {}; }
  /// The server's process is not the one that was named at login, so each transaction may get
  /// another session, and nothing may be left in one. Known with pin_settings only.
  virtual bool pooled() const { return false; }
  /// The statements that have to follow a COMMIT within one text, to keep the settings.
  virtual std::string settings_after_commit() const { return {}; }
};

class Connection final : public SqlConnection {
 public:
  Connection(EventLoop& loop, ConnectionOptions options);
  ~Connection() override;
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;

  Result<> open(Now now) override;
  Result<> drive(Now now) override;
  Result<> send(const std::string& sql, Now now, std::chrono::milliseconds timeout) override;
  Result<> send(const std::string& sql, const std::vector<SqlParameter>& parameters, Now now,
                std::chrono::milliseconds timeout) override;
  Result<> send_single(const std::string& sql, Now now, std::chrono::milliseconds timeout) override;
  std::optional<Answer> take_answer() override;
  std::set<std::string> take_notifications() override;
  void close() override;
  void rest() override;
  void wake() override;
  bool hung_up() const override;
  State state() const override { return state_; }
  std::optional<MonoTime> deadline() const override;
  int backend_pid() const override;
  int server_version() const override;
  std::vector<std::string> hosts() const override;
  SettingNames missing_settings() const override { return missing_settings_; }
  bool pooled() const override { return pooled_; }
  std::string settings_after_commit() const override;
  std::string host() const;
  /// How long the next statements may take before on_lock_wait is to hear why.
  void set_lock_watch_delay(std::chrono::milliseconds delay) { lock_watch_delay_ = delay; }

  // For ReplicationStream, in copy_both.
  pg_conn* raw() const { return conn_; }
  FdWatch* watch() const { return watch_.get(); }
  void set_interest(bool readable, bool writable);

  /// Take from the socket what fits libpq's buffer; returns the bytes that were waiting. False
  /// `ok`: the connection is lost, what was received before can still be parsed.
  struct Read {
    bool ok = true;
    bool more = false;  ///< The TLS layer may hold more without the socket being readable.
    std::size_t bytes = 0;
  };
  Read read_input();

  /// PQgetCopyData, without waiting. A large message is not left in libpq's buffer as well.
  int get_copy_data(char** message);

  /// pgoutput has skipped a change because its publication did not exist then. Before PostgreSQL 18
  /// that is an error; since, only a warning.
  bool publication_skipped() const { return publication_skipped_; }

  /// What the server has said about logical decoding since the last statement was sent.
  const SnapshotNotices& snapshot_notices() const { return snapshot_notices_; }

  /// What ended the connection: the server's last FATAL if one came, else libpq's words. Closes.
  Error lost(std::string_view what);

 private:
  Result<> read_dsn();
  Result<> start_connecting(Now now);
  /// Closes the connection, and returns the error for a server that stays silent.
  Error no_answer(std::string message);
  ServerNames names() const;
  Endpoint endpoint() const;
  bool waits_in_vain() const;
  Result<> drive_connecting(Now now);
  Result<> leave_silent_host(Now now);
  Result<> poll_connect(Now now);
  Result<> on_connected(Now now);
  Result<> pin_settings(Now now);
  Result<> on_pinned(Now now);
  Result<> watch_locks(Now now);
  Result<> drive_query(Now now);
  Result<> drive_idle();
  bool collect();
  bool shrink_buffers();
  void finish_statement();
  Result<> begin_statement(const std::string& sql, Now now, std::chrono::milliseconds timeout);
  bool needs_local_settings() const;
  template <typename Send>
  bool send_with_settings(Send send);
  Result<> after_send(bool sent, Now now, std::chrono::milliseconds timeout);
  void rewatch(bool readable, bool writable);
  static void keep_notice(void* self, const pg_result* notice);

  EventLoop& loop_;
  ConnectionOptions options_;
  LibpqHeap heap_;
  ConninfoValues parameters_;  ///< From open() until libpq has them.
  std::optional<RdsIam> iam_;
  pg_conn* conn_ = nullptr;  ///< Still null while `connecting` waits for AWS credentials.
  std::unique_ptr<FdWatch> watch_;
  State state_ = State::closed;
  std::unique_ptr<LockWatch> lock_watch_;
  std::chrono::milliseconds lock_watch_delay_ = kLockWatchDelay;
  std::optional<SessionSetup> pinning_;
  SettingNames missing_settings_;
  bool pooled_ = false;
  bool settings_first_ = false;  ///< The next result is that of the settings, not the statement's.
  bool copy_both_seen_ = false;
  bool large_values_ = false;  ///< The statement has enlarged libpq's buffers.
  bool publication_skipped_ = false;
  int walsender_pid_ = 0;
  std::unique_ptr<HostSearch> search_;  ///< Since open().
  std::chrono::milliseconds connect_timeout_{0};
  MonoTime host_tried_since_{};
  std::optional<MonoTime> deadline_;
  Answer pending_;
  std::optional<Answer> answer_;
  std::optional<ServerError> fatal_notice_;
  SnapshotNotices snapshot_notices_;
};

/// The fields of an error result.
ServerError server_error_of(const pg_result* result);

/// The settings without which a session may go on.
SettingNames convenient_settings(const ConnectionOptions& options);

/// The statement that pins whatever changes the text of values, plus timeouts; settings that a
/// server does not know are passed over. In a session that a pooler shares it only tries them.
std::string pin_settings_sql(const ConnectionOptions& options, const SettingNames& left_out = {},
                             int pid_at_login = 0);

struct PinnedSettings {
  bool is_pooled = false;
  int pid = 0;
  SettingNames missing;
};
PinnedSettings take_pinned_settings(const ConnectionOptions& options, const QueryResult& rows);

/// The settings for one transaction, as its first statement.
std::string local_settings_sql(const ConnectionOptions& options, const SettingNames& missing);

/// The same as SET LOCAL statements. These take no snapshot, so SET TRANSACTION may follow.
std::string set_local_sql(const ConnectionOptions& options, const SettingNames& missing);

}  // namespace outrider
