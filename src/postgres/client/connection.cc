#include "postgres/client/connection.h"

#include <libpq-fe.h>
#include <poll.h>
#include <sys/ioctl.h>

#include <algorithm>
#include <map>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/large_buffers.h"
#include "base/text.h"
#include "postgres/client/concurrent_ddl.h"
#include "postgres/client/conninfo.h"
#include "postgres/client/host_search.h"
#include "postgres/client/lock_watch.h"
#include "postgres/client/login_warnings.h"

namespace outrider {
namespace {

using ResultPtr = std::unique_ptr<PGresult, decltype(&PQclear)>;

constexpr int kTlsReadsMax = 8;
/// The kernel may give a host up before we do, as when nobody on the local network has its address.
constexpr std::chrono::seconds kSlowDialFailure{1};
constexpr char kIamRefusedHint[] =
    "check that the user has the role rds_iam, the AWS identity may rds-db:connect, host and "
    "region "
    "are the endpoint's own, and for streaming that rds.iam_auth_for_replication is 1";

std::string field(const PGresult* result, int code) {
  const char* text = PQresultErrorField(result, code);
  return text == nullptr ? std::string() : std::string(text);
}

/// Large values are left unreadable in `result`; returns whether there were any.
bool move_rows(PGresult* result, QueryResult& rows) {
  rows = QueryResult{};
  bool large = false;
  int columns = PQnfields(result);
  for (int column = 0; column < columns; ++column) {
    rows.columns.emplace_back(PQfname(result, column));
  }
  for (int row = 0; row < PQntuples(result); ++row) {
    auto& out = rows.rows.emplace_back();
    out.reserve(rows.columns.size());
    for (int column = 0; column < columns; ++column) {
      if (PQgetisnull(result, row, column) != 0) {
        out.emplace_back(std::nullopt);
      } else {
        const std::string_view value(PQgetvalue(result, row, column),
                                     static_cast<std::size_t>(PQgetlength(result, row, column)));
        large = large || is_large(value);
        out.emplace_back(move_to_string(value));
      }
    }
  }
  return large;
}

std::size_t bytes_waiting(int fd) {
  int waiting = 0;
  return ioctl(fd, FIONREAD, &waiting) == 0 && waiting > 0 ? static_cast<std::size_t>(waiting) : 0;
}

LoginWarning server_warning(const std::string& role, const std::string& address, ServerError said) {
  if (said.hint.empty()) {
    said.hint =
        "this login worked; have an administrator remove the cause, because events wait if a later "
        "login fails";
  }
  return {"PostgreSQL at " + address + " warns at the login of role \"" + role +
              "\": " + said.message,
          said.detail, said.hint};
}

}  // namespace

ServerError server_error_of(const pg_result* result) {
  ServerError error;
  error.sqlstate = field(result, PG_DIAG_SQLSTATE);
  error.message = field(result, PG_DIAG_MESSAGE_PRIMARY);
  error.detail = field(result, PG_DIAG_MESSAGE_DETAIL);
  error.hint = field(result, PG_DIAG_MESSAGE_HINT);
  if (error.message.empty()) {
    error.message = PQresultErrorMessage(result);
  }
  return error;
}

Connection::Connection(EventLoop& loop, ConnectionOptions options)
    : loop_(loop), options_(std::move(options)) {
  if (options_.on_lock_wait || options_.gives_way) {
    lock_watch_ = std::make_unique<LockWatch>(loop_, options_);
  }
}

Connection::~Connection() { close(); }

void Connection::close() {
  watch_.reset();
  if (lock_watch_) lock_watch_->close();
  if (conn_ != nullptr) {
    PQfinish(conn_);
    conn_ = nullptr;
  }
  state_ = State::closed;
  pinning_.reset();
  walsender_pid_ = 0;
  pooled_ = settings_first_ = copy_both_seen_ = large_values_ = false;
  deadline_.reset();
  answer_.reset();
  pending_ = Answer{};
}

Result<> Connection::open(Now now) {
  OUTRIDER_CHECK(state_ == State::closed, "a connection is opened once");
  OUTRIDER_TRY(read_dsn());
  search_ = std::make_unique<HostSearch>();
  search_->arrange(parameters_);
  return start_connecting(now);
}

Result<> Connection::read_dsn() {
  fatal_notice_.reset();
  OUTRIDER_TRY(std::string dsn, options_.dsn());
  OUTRIDER_TRY(parameters_, connection_parameters(dsn, options_));
  OUTRIDER_TRY(iam_, take_aws_parameters(parameters_, options_.dsn_name));
  OUTRIDER_TRY(const auto written, written_connect_timeout(parameters_, options_.dsn_name));
  connect_timeout_ = written ? *written : options_.connect_timeout;
  return {};
}

Result<> Connection::start_connecting(Now now) {
  state_ = State::closed;
  deadline_.reset();
  if (iam_) {
    OUTRIDER_TRY(std::optional<std::string> token, poll_rds_password(*iam_, now.wall));
    if (!token) {
      state_ = State::connecting;
      deadline_ = now.mono + kAwsPollInterval;
      return {};
    }
    parameters_["password"] = std::move(*token);
  }
  const ConninfoValues values = std::exchange(parameters_, {});
  std::vector<const char*> keywords;
  std::vector<const char*> texts;
  for (const auto& [keyword, text] : values) {
    keywords.push_back(keyword.c_str());
    texts.push_back(text.c_str());
  }
  keywords.push_back(nullptr);
  texts.push_back(nullptr);
  conn_ = PQconnectStartParams(keywords.data(), texts.data(), 0);
  if (conn_ == nullptr) {
    return fail(ErrorKind::transient, "cannot connect to PostgreSQL: out of memory");
  }
  PQsetErrorVerbosity(conn_, PQERRORS_VERBOSE);  // The only way to see a refusal's SQLSTATE.
  publication_skipped_ = false;
  PQsetNoticeReceiver(conn_, &Connection::keep_notice, this);
  if (PQstatus(conn_) == CONNECTION_BAD) {
    Error error = classify_connect_failure(PQerrorMessage(conn_), false, names());
    close();
    return fail(std::move(error));
  }
  state_ = State::connecting;
  host_tried_since_ = now.mono;
  deadline_ = now.mono + connect_timeout_;
  rewatch(false, true);
  return {};
}

/// libpq hands a FATAL that nobody asked for ("terminating connection…") over as a notice.
void Connection::keep_notice(void* self, const pg_result* notice) {
  Connection& connection = *static_cast<Connection*>(self);
  std::string severity = field(notice, PG_DIAG_SEVERITY_NONLOCALIZED);
  if (severity == "FATAL" || severity == "PANIC") {
    connection.fatal_notice_ = server_error_of(notice);
  } else if (field(notice, PG_DIAG_SOURCE_FUNCTION) == "LoadPublications") {  // Not translated.
    connection.publication_skipped_ = true;
  } else if (severity == "WARNING" && connection.state_ == State::connecting) {
    LoginWarnings::report(server_warning(PQuser(connection.conn_), connection.names().address,
                                         server_error_of(notice)));
  } else {
    connection.snapshot_notices_.take(field(notice, PG_DIAG_SOURCE_FUNCTION),
                                      field(notice, PG_DIAG_MESSAGE_PRIMARY),
                                      field(notice, PG_DIAG_MESSAGE_DETAIL));
  }
}

void Connection::rewatch(bool readable, bool writable) {
  watch_.reset();
  int fd = PQsocket(conn_);
  if (fd >= 0) {
    watch_ = loop_.watch(fd, readable, writable);
  }
}

void Connection::rest() {
  watch_.reset();
  if (lock_watch_) lock_watch_->close();
}

void Connection::wake() {
  if (conn_ != nullptr && watch_ == nullptr) {
    rewatch(true, state_ == State::querying);
  }
}

void Connection::set_interest(bool readable, bool writable) {
  if (watch_ != nullptr) {
    watch_->set_interest(readable, writable);
  }
}

Result<> Connection::drive(Now now) {
  switch (state_) {
    case State::connecting:
      if (conn_ == nullptr) return start_connecting(now);
      return pinning_ ? drive_query(now) : drive_connecting(now);
    case State::querying:
      OUTRIDER_TRY(watch_locks(now));
      return drive_query(now);
    case State::idle:
      return drive_idle();
    case State::closed:
    case State::copy_both:
      return {};
  }
  return {};
}

Endpoint Connection::endpoint() const {
  const auto text = [](const char* value) { return std::string(value == nullptr ? "" : value); };
  return {host(), text(PQport(conn_)), text(PQhostaddr(conn_))};
}

bool Connection::waits_in_vain() const {
  return state_ == State::connecting && conn_ != nullptr && !pinning_ &&
         search_->is_hopeless(endpoint(), connect_timeout_);
}

Result<> Connection::drive_connecting(Now now) {
  if (waits_in_vain()) return leave_silent_host(now);
  if (watch_ == nullptr || watch_->readable() || watch_->writable()) return poll_connect(now);
  return now.mono < *deadline_ ? Result<>() : leave_silent_host(now);
}

// libpq's own timeout, which would go on to the next host, works only for a blocking connect.
Result<> Connection::leave_silent_host(Now now) {
  const Endpoint silent = endpoint();
  if (now.mono >= *deadline_) HostSearch::note_silence(silent, connect_timeout_);
  Error error = no_answer("cannot connect to PostgreSQL: no answer from " + silent.text() +
                          " within " + std::to_string(connect_timeout_.count()) + " ms");
  OUTRIDER_TRY(read_dsn());
  if (search_->give_up(silent, parameters_)) return start_connecting(now);
  parameters_.clear();
  return fail(std::move(error));
}

Error Connection::no_answer(std::string message) {
  Error error =
      unreachable("PostgreSQL", names().address, "no answer", transient(std::move(message)));
  close();
  return error;
}

Result<> Connection::poll_connect(Now now) {
  const Endpoint before = endpoint();
  const bool was_dialling = PQstatus(conn_) == CONNECTION_STARTED;
  watch_.reset();  // libpq may close the socket and open another under the same number.
  PostgresPollingStatusType status = PQconnectPoll(conn_);
  if (status == PGRES_POLLING_FAILED || endpoint() != before) {
    const auto waited = now.mono - std::exchange(host_tried_since_, now.mono);
    deadline_ = now.mono + connect_timeout_;
    if (was_dialling && waited >= kSlowDialFailure) {
      HostSearch::note_silence(before, std::chrono::floor<std::chrono::milliseconds>(waited));
    }
  }
  switch (status) {
    case PGRES_POLLING_READING:
    case PGRES_POLLING_WRITING:
      rewatch(status == PGRES_POLLING_READING, status == PGRES_POLLING_WRITING);
      return {};
    case PGRES_POLLING_OK:
      return on_connected(now);
    default: {
      Error error = classify_connect_failure(PQerrorMessage(conn_),
                                             PQconnectionNeedsPassword(conn_) != 0, names());
      if (iam_ && error.code.starts_with("28")) error.hint = kIamRefusedHint;
      close();
      return fail(std::move(error));
    }
  }
}

Result<> Connection::on_connected(Now now) {
  PQsetErrorVerbosity(conn_, PQERRORS_DEFAULT);
  rewatch(true, false);
  if (PQsetnonblocking(conn_, 1) != 0) {
    return fail(lost("cannot connect to PostgreSQL"));
  }
  if (!options_.pin_settings) {
    HostSearch::note_answer(endpoint());
    state_ = State::idle;
    deadline_.reset();
    return {};
  }
  pinning_.emplace(convenient_settings(options_));
  return pin_settings(now);
}

Result<> Connection::pin_settings(Now now) {
  state_ = State::connecting;
  return begin_statement(pin_settings_sql(options_, pinning_->left_out(), backend_pid()), now,
                         connect_timeout_);
}

Result<> Connection::on_pinned(Now now) {
  HostSearch::note_answer(endpoint());
  const Answer answer = take_answer().value_or(Answer{});
  const SessionSetup::Step step = pinning_->take(answer.error.has_value());
  if (step == SessionSetup::Step::ask_again) return pin_settings(now);
  if (step == SessionSetup::Step::failed) {
    Error error = classify_server_error("cannot apply the session's settings", *answer.error);
    close();
    return fail(std::move(error));
  }
  pinning_.reset();
  PinnedSettings pinned = take_pinned_settings(options_, answer.rows);
  pooled_ = pinned.is_pooled;
  missing_settings_ = std::move(pinned.missing);
  if (pooled_ && options_.replication) {
    close();
    return fail(pooler_in_stream_error());
  }
  if (options_.replication) walsender_pid_ = pinned.pid;
  return {};
}

std::string Connection::settings_after_commit() const {
  return pooled_ ? set_local_sql(options_, missing_settings_) : std::string();
}

bool Connection::needs_local_settings() const {
  return pooled_ && PQtransactionStatus(conn_) == PQTRANS_IDLE;
}

/// For the extended protocol, which takes one statement a message. The statements of a pipeline are
/// one transaction, up to its synchronisation point.
template <typename Send>
bool Connection::send_with_settings(Send send) {
  OUTRIDER_CHECK(state_ == State::idle, "one statement at a time");
  answer_.reset();
  pending_ = Answer{};
  copy_both_seen_ = false;
  state_ = State::querying;
  if (!needs_local_settings()) return send() != 0;
  const std::string sql = local_settings_sql(options_, missing_settings_);
  settings_first_ = true;
  return PQenterPipelineMode(conn_) != 0 &&
         PQsendQueryParams(conn_, sql.c_str(), 0, nullptr, nullptr, nullptr, nullptr, 0) != 0 &&
         send() != 0 && PQpipelineSync(conn_) != 0;
}

Result<> Connection::begin_statement(const std::string& sql, Now now,
                                     std::chrono::milliseconds timeout) {
  pending_ = Answer{};
  copy_both_seen_ = false;
  snapshot_notices_ = {};
  const int sent =
      needs_local_settings() && !is_concurrent_ddl(sql)
          ? PQsendQuery(conn_, (set_local_sql(options_, missing_settings_) + sql).c_str())
          : PQsendQuery(conn_, sql.c_str());
  return after_send(sent != 0, now, timeout);
}

Result<> Connection::after_send(bool sent, Now now, std::chrono::milliseconds timeout) {
  if (!sent) {
    return fail(lost("cannot send a statement"));
  }
  deadline_ = timeout.count() > 0 ? std::optional<MonoTime>(now.mono + timeout) : std::nullopt;
  if (lock_watch_ && !pinning_) {
    const bool own_process = options_.pin_settings && !pooled_;
    lock_watch_->begin(own_process ? std::optional(backend_pid()) : std::nullopt,
                       now.mono + lock_watch_delay_);
  }
  int flushed = PQflush(conn_);
  if (flushed < 0) {
    return fail(lost("cannot send a statement"));
  }
  set_interest(true, flushed > 0);
  return {};
}

Result<> Connection::send(const std::string& sql, Now now, std::chrono::milliseconds timeout) {
  OUTRIDER_CHECK(state_ == State::idle, "one statement at a time");
  answer_.reset();
  state_ = State::querying;
  return begin_statement(sql, now, timeout);
}

Result<> Connection::send(const std::string& sql, const std::vector<SqlParameter>& parameters,
                          Now now, std::chrono::milliseconds timeout) {
  constexpr int kBinary = 1;
  std::vector<Oid> types;
  std::vector<const char*> values;
  std::vector<int> lengths;
  for (const SqlParameter& parameter : parameters) {
    types.push_back(parameter.type_oid);
    // A view of nothing may have no address, and without an address it would be NULL.
    const bool empty = parameter.bytes && parameter.bytes->empty();
    values.push_back(empty ? "" : parameter.bytes ? parameter.bytes->data() : nullptr);
    lengths.push_back(parameter.bytes ? static_cast<int>(parameter.bytes->size()) : 0);
    large_values_ = large_values_ || is_large(parameter.bytes.value_or(""));
  }
  const std::vector<int> formats(parameters.size(), kBinary);
  const bool sent = send_with_settings([&] {
    return heap_.run([&] {
      return PQsendQueryParams(conn_, sql.c_str(), static_cast<int>(parameters.size()),
                               types.data(), values.data(), lengths.data(), formats.data(),
                               kBinary);
    });
  });
  return after_send(sent, now, timeout);
}

Result<> Connection::send_single(const std::string& sql, Now now,
                                 std::chrono::milliseconds timeout) {
  constexpr int kText = 0;
  const bool sent = send_with_settings([&] {
    return PQsendQueryParams(conn_, sql.c_str(), 0, nullptr, nullptr, nullptr, nullptr, kText);
  });
  return after_send(sent, now, timeout);
}

std::set<std::string> Connection::take_notifications() {
  std::set<std::string> payloads;
  while (PGnotify* notification = conn_ == nullptr ? nullptr : PQnotifies(conn_)) {
    payloads.emplace(notification->extra);
    PQfreemem(notification);
  }
  return payloads;
}

std::optional<Answer> Connection::take_answer() { return std::exchange(answer_, std::nullopt); }

// The server notices the closed socket by client_connection_check_interval, and rolls back.
Result<> Connection::watch_locks(Now now) {
  if (!lock_watch_) return {};
  lock_watch_->drive(now);
  if (!lock_watch_->is_in_the_way()) return {};
  close();
  return fail(transient("a slow query gave way to a session that waits for its table",
                        "wait: the query is repeated",
                        kLockNotAvailable));
}

Result<> Connection::drive_query(Now now) {
  if (watch_->writable()) {
    watch_->clear();
    int flushed = PQflush(conn_);
    if (flushed < 0) {
      return fail(lost("lost the connection to PostgreSQL"));
    }
    set_interest(true, flushed > 0);
    watch_->clear();
  } else if (!watch_->readable()) {
    if (deadline_ && now.mono >= *deadline_) {
      // A pooler lets its clients log in although its server is silent.
      if (pinning_) return leave_silent_host(now);
      return fail(no_answer("PostgreSQL at \"" + host() + "\" does not answer"));
    }
    return {};
  }
  watch_->clear();
  bool alive = read_input().ok;
  bool complete = collect();
  if (complete && alive && !copy_both_seen_ && std::exchange(large_values_, false)) {
    alive = shrink_buffers();
  }
  if (!alive || PQstatus(conn_) == CONNECTION_BAD) {
    if (pending_.error && !pending_.error->sqlstate.empty()) {
      fatal_notice_ = pending_.error;
    }
    return fail(lost("lost the connection to PostgreSQL"));
  }
  if (complete) {
    finish_statement();
    if (pinning_) return on_pinned(now);
  }
  return {};
}

/// True when the statement's last result is in.
bool Connection::collect() {
  while (heap_.run([this] { return PQisBusy(conn_); }) == 0) {
    ResultPtr result(PQgetResult(conn_), &PQclear);
    if (result == nullptr) {
      if (PQpipelineStatus(conn_) == PQ_PIPELINE_OFF || PQstatus(conn_) == CONNECTION_BAD) {
        return true;
      }
      if (std::exchange(settings_first_, false)) pending_.rows = QueryResult{};
      continue;
    }
    switch (PQresultStatus(result.get())) {
      case PGRES_PIPELINE_SYNC:  // Only now has the transaction committed.
        (void)PQexitPipelineMode(conn_);
        return true;
      case PGRES_TUPLES_OK:
        large_values_ = move_rows(result.get(), pending_.rows) || large_values_;
        break;
      case PGRES_COPY_BOTH:
        copy_both_seen_ = true;
        return true;
      case PGRES_COMMAND_OK:
      case PGRES_EMPTY_QUERY:
        break;
      default:
        if (!pending_.error) {
          pending_.error = server_error_of(result.get());
        }
        break;
    }
  }
  return false;
}

/// False: the connection is lost.
bool Connection::shrink_buffers() {
  if (!read_input().ok) {
    return false;
  }
  heap_.discard_idle_buffers();
  return true;
}

void Connection::finish_statement() {
  deadline_.reset();
  const std::string holders = lock_watch_ ? lock_watch_->end() : std::string();
  if (!holders.empty() && pending_.error && pending_.error->sqlstate == kLockNotAvailable) {
    pending_.error->detail = "it waited for " + holders;
  }
  state_ = copy_both_seen_ ? State::copy_both : State::idle;
  answer_ = std::exchange(pending_, Answer{});
}

Result<> Connection::drive_idle() {
  if (!watch_->readable()) {
    return {};
  }
  watch_->clear();
  bool alive = read_input().ok;
  (void)PQisBusy(conn_);  // Parses what came, so that a FATAL reaches keep_notice().
  if (!alive || PQstatus(conn_) == CONNECTION_BAD) {
    return fail(lost("lost the connection to PostgreSQL"));
  }
  return {};
}

Connection::Read Connection::read_input() {
  Read read;
  bool wrapped = PQsslInUse(conn_) != 0 || PQgssEncInUse(conn_) != 0;
  int empty_handed = 0;
  for (int turn = 0; turn < kTlsReadsMax; ++turn) {
    std::size_t waiting = bytes_waiting(PQsocket(conn_));
    read.bytes += waiting;
    if (heap_.run([this] { return PQconsumeInput(conn_); }) == 0) {
      read.ok = false;
      return read;
    }
    if (!wrapped) {
      return read;
    }
    // A TLS record (16 KiB) may stay half read inside the library, where epoll does not see it.
    // Each call takes at least 8 KiB: two calls that found the socket empty have taken it all.
    empty_handed = waiting == 0 ? empty_handed + 1 : 0;
    if (empty_handed == 2) {
      return read;
    }
  }
  read.more = true;
  return read;
}

int Connection::get_copy_data(char** message) {
  const int size = heap_.run([&] { return PQgetCopyData(conn_, message, 1); });
  if (size >= static_cast<int>(kLargeBytes)) [[unlikely]] {
    heap_.discard_original({*message, static_cast<std::size_t>(size)});
  }
  return size;
}

bool Connection::hung_up() const {
  if (conn_ == nullptr) {
    return state_ != State::connecting;
  }
  if (PQsocket(conn_) < 0) {
    return true;
  }
  pollfd look{PQsocket(conn_), 0, 0};
  return ::poll(&look, 1, 0) > 0 && (look.revents & (POLLERR | POLLHUP | POLLNVAL)) != 0;
}

Error Connection::lost(std::string_view what) {
  Error error;
  if (fatal_notice_) {
    error = classify_server_error(what, *fatal_notice_, names());
  } else {
    ServerError plain;
    plain.message = conn_ == nullptr ? "closed" : PQerrorMessage(conn_);
    error = classify_server_error(what, plain, names());
  }
  close();
  return error;
}

std::optional<MonoTime> Connection::deadline() const {
  if (waits_in_vain()) return MonoTime{};
  return lock_watch_ ? earliest(lock_watch_->deadline(), deadline_) : deadline_;
}

int Connection::backend_pid() const {
  if (walsender_pid_ != 0) return walsender_pid_;
  return conn_ == nullptr ? 0 : PQbackendPID(conn_);
}

int Connection::server_version() const { return conn_ == nullptr ? 0 : PQserverVersion(conn_); }

std::vector<std::string> Connection::hosts() const {
  const std::unique_ptr<PQconninfoOption, decltype(&PQconninfoFree)> all(PQconninfo(conn_),
                                                                         &PQconninfoFree);
  ConninfoParameters parameters;
  for (const PQconninfoOption* each = all.get(); each != nullptr && each->keyword != nullptr;
       ++each) {
    if (each->val != nullptr && *each->val != '\0') parameters[each->keyword] = each->val;
  }
  std::set<std::string> addresses;
  for (DsnHost& each : split_hosts(parameters)) addresses.insert(std::move(each.address));
  if (addresses.empty() && conn_ != nullptr) addresses.insert(names().address);
  return {addresses.begin(), addresses.end()};
}

ServerNames Connection::names() const {
  const char* port = conn_ == nullptr ? nullptr : PQport(conn_);
  return {port == nullptr || *port == '\0' ? host() : host() + ":" + port, options_.dsn_name};
}

std::string Connection::host() const {
  const char* name = conn_ == nullptr ? nullptr : PQhost(conn_);
  return name == nullptr ? std::string() : std::string(name);
}

}  // namespace outrider
