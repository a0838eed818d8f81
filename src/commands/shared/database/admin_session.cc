#include "commands/shared/database/admin_session.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <termios.h>
#include <unistd.h>

#include <array>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <map>
#include <optional>
#include <utility>

#include "base/unique_fd.h"
#include "config/secrets.h"
#include "postgres/client/conninfo.h"
#include "postgres/client/sqlstate.h"
#include "postgres/preflight/preflight.h"

namespace outrider {
namespace {

constexpr std::size_t kTerminalLineBytesMax = 4096;

/// Reads a line from the terminal; returns nothing after Ctrl-C or Ctrl-D. Signals arrive through
/// the event loop, so that the caller can restore the terminal.
std::optional<std::string> read_terminal_line(EventLoop& loop, int terminal) {
  const std::unique_ptr<FdWatch> watch = loop.watch(terminal, true, false);
  while (!watch->readable()) {
    loop.wait(std::nullopt);
    if (loop.take_signals().stop > 0) return std::nullopt;
  }
  std::array<char, kTerminalLineBytesMax> buffer{};
  const ssize_t size = ::read(terminal, buffer.data(), buffer.size());
  if (size <= 0) return std::nullopt;
  std::string line(buffer.data(), static_cast<std::size_t>(size));
  if (line.ends_with('\n')) line.pop_back();
  return line;
}

Result<std::string> ask_for_password(const std::string& login, const std::string& dsn_name) {
  const std::string problem = "cannot connect to PostgreSQL: it wants a password for " + login;
  const std::string hint = fmt::format(
      "set PGPASSWORD, list the password in ~/.pgpass, or add password=${{env:NAME}} to {}",
      dsn_name);
  const UniqueFd terminal(::isatty(STDIN_FILENO) != 0 ? ::open("/dev/tty", O_RDWR | O_CLOEXEC)
                                                      : -1);
  termios before{};
  if (terminal.get() < 0 || ::tcgetattr(terminal.get(), &before) != 0) {
    return fail(ErrorKind::configuration, problem + ", and there is no terminal to ask on", hint);
  }
  OUTRIDER_TRY(const std::unique_ptr<EventLoop> loop, EventLoop::create());
  termios hidden = before;
  hidden.c_lflag = (hidden.c_lflag | ICANON) & ~static_cast<tcflag_t>(ECHO);
  // Disable suspend and quit: Ctrl-Z would turn the echo back on, and a quit could leave it off.
  hidden.c_cc[VSUSP] = hidden.c_cc[VQUIT] = _POSIX_VDISABLE;
  std::fflush(stdout);
  ::tcsetattr(terminal.get(), TCSAFLUSH, &hidden);
  ::dprintf(terminal.get(), "Password for %s: ", login.c_str());
  std::optional<std::string> password = read_terminal_line(*loop, terminal.get());
  ::tcsetattr(terminal.get(), TCSANOW, &before);
  ::dprintf(terminal.get(), "\n");
  if (!password || password->empty()) {
    return fail(ErrorKind::configuration, problem + ", and none was entered", hint);
  }
  return std::move(*password);
}

Result<std::string> add_typed_password(const std::string& conninfo, const std::string& dsn_name) {
  // Cache passwords by server and user, so that no server receives another's password.
  static std::map<std::string, std::string> typed;
  OUTRIDER_TRY(ConninfoParameters parameters, parse_conninfo(conninfo, dsn_name));
  ConninfoParameters who;
  for (const char* key : {"host", "hostaddr", "port", "service", "user"}) {
    if (const auto found = parameters.find(key); found != parameters.end()) who.insert(*found);
  }
  const std::string login = who.empty() ? "the default user" : conninfo_text(who);
  std::string& password = typed[login];
  if (password.empty()) {
    OUTRIDER_TRY(password, ask_for_password(login, dsn_name));
  }
  parameters["password"] = password;
  return conninfo_text(parameters);
}

}  // namespace

Result<std::unique_ptr<SqlSession>> open_dsn(const SecretText& dsn,
                                             const SqlSession::Options& options) {
  OUTRIDER_TRY(const std::string conninfo, resolve_conninfo(dsn));
  return SqlSession::open(conninfo, options);
}

Result<ServerFacts> read_server(SqlSession& session, const std::string& application_name,
                                const std::string& slot) {
  ServerFacts facts;
  OUTRIDER_TRY(QueryResult rows, session.query(server_statement(application_name)));
  take_server(rows, facts);
  if (slot.empty()) return facts;
  OUTRIDER_TRY(rows, session.query(slot_statement(facts.version_num, slot)));
  take_slot(rows, facts);
  return facts;
}

Result<> read_catalogue(SqlSession& session, const PipelineConfig& pipeline, ServerFacts& facts) {
  Preflight preflight(pipeline.source, pipeline.outbox, pipeline.route);
  while (const std::optional<std::string> statement = preflight.next_statement()) {
    Result<QueryResult> rows = session.query(*statement);
    if (!rows) {
      facts = preflight.facts();
      return fail(std::move(rows).error());
    }
    preflight.take(*rows);
  }
  facts = preflight.facts();
  return {};
}

std::string system_identifier_of(SqlSession& session) {
  const auto rows = session.query("SELECT system_identifier FROM pg_catalog.pg_control_system()");
  return rows ? rows->text(0, "system_identifier") : std::string();
}

Result<QueryResult> scan_outbox(SqlSession& session, const std::string& sql) {
  OUTRIDER_TRY(session.send(sql, std::chrono::days(7)));
  OUTRIDER_TRY(Answer answer, session.receive());
  if (answer.error) return fail(classify_server_error("cannot read the outbox", *answer.error));
  return std::move(answer.rows);
}

Result<std::unique_ptr<SqlSession>> open_admin_session(const std::string& conninfo,
                                                       const std::string& application_name,
                                                       const std::string& dsn_name) {
  const SqlSession::Options options{.application_name = application_name, .dsn_name = dsn_name};
  auto opened = SqlSession::open(conninfo, options);
  if (!opened && opened.error().cause == ErrorCause::no_password) {
    OUTRIDER_TRY(const std::string completed, add_typed_password(conninfo, dsn_name));
    opened = SqlSession::open(completed, options);
  }
  if (!opened && opened.error().code == "28P01") {
    opened.error().hint = "check the password, and the user in " + dsn_name;
  }
  return opened;
}

Result<std::string> with_prompted_password(const std::string& dsn) {
  if (dsn.empty() || ::isatty(STDIN_FILENO) == 0) return dsn;
  // Save the signal mask to restore it below: the connection's event loop leaves the stop signals
  // blocked, but the calling command needs to receive them.
  sigset_t signals;
  ::sigprocmask(SIG_SETMASK, nullptr, &signals);
  const auto opened = SqlSession::open(dsn, {.application_name = "outrider"});
  Result<std::string> completed = dsn;
  if (!opened && opened.error().cause == ErrorCause::no_password)
    completed = add_typed_password(dsn, "--dsn");
  ::sigprocmask(SIG_SETMASK, &signals, nullptr);
  return completed;
}

void unblock_signals() {
  sigset_t signals;
  sigemptyset(&signals);
  sigaddset(&signals, SIGINT);
  sigaddset(&signals, SIGTERM);
  static_cast<void>(sigprocmask(SIG_UNBLOCK, &signals, nullptr));
}

bool agreed(std::FILE* screen) {
  unblock_signals();
  std::fputs("Go on? Type yes: ", screen);
  std::fflush(screen);
  std::string answer;
  for (int c = std::getchar(); c != EOF && c != '\n'; c = std::getchar()) {
    answer += static_cast<char>(c);
  }
  return answer == "yes";
}

}  // namespace outrider
