#include "postgres/client/sqlstate.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <utility>

#include "base/text.h"

namespace outrider {
namespace {

constexpr auto kTransient = ErrorKind::transient;
constexpr auto kConfiguration = ErrorKind::configuration;
constexpr auto kFatal = ErrorKind::fatal;

// Manual, "PostgreSQL Error Codes".
constexpr std::array kTable = {
    SqlstateRow{"08", kTransient, ""},
    SqlstateRow{"0A000", kConfiguration,
                "see docs/guides/installation.md for what the server needs"},
    SqlstateRow{"22023", kConfiguration, "check the plugin's options and the server's version"},
    SqlstateRow{"25006", kTransient,
                "point {dsn} at the primary, or list all hosts with "
                "target_session_attrs=read-write"},
    SqlstateRow{"28", kConfiguration,
                "check user and password (init sets none: \\password ROLE in psql) and the "
                "database's line in "
                "pg_hba.conf"},
    SqlstateRow{"3D000", kConfiguration, "name an existing database in {dsn}"},
    SqlstateRow{"3F000", kConfiguration, "name an existing schema in outbox.tables"},
    SqlstateRow{"40", kTransient, ""},
    SqlstateRow{"42501", kConfiguration,
                "grant the role what outrider sql least_privilege_role lists"},
    SqlstateRow{"42601", kConfiguration, "this server's version may not be supported"},
    SqlstateRow{"42704", kConfiguration,
                "a role, slot or publication is gone: see docs/manual/troubleshooting.md"},
    SqlstateRow{"42710", kTransient, ""},
    SqlstateRow{"42P01", kConfiguration, "name an existing table in outbox.tables"},
    SqlstateRow{"42", kConfiguration, ""},
    SqlstateRow{"53", kTransient, ""},
    SqlstateRow{"53300", kTransient,
                "free some connections, or raise max_connections, max_wal_senders or the "
                "CONNECTION LIMIT of the role or database"},
    SqlstateRow{"53400", kTransient, "raise max_replication_slots and restart PostgreSQL"},
    SqlstateRow{"54", kFatal, "a row or transaction is beyond a limit of the server"},
    SqlstateRow{"55000", kConfiguration,
                "if the message mentions a slot, see docs/manual/troubleshooting.md, \"Lost "
                "slot\"; else bring the server into the state it asks for"},
    SqlstateRow{"55006", kTransient, "another process holds the slot"},
    SqlstateRow{"55P03", kTransient,
                "a transaction holds the lock: end it, or raise "
                "source.lock_timeout_ms"},
    SqlstateRow{"57014", kTransient, ""},
    SqlstateRow{"57P01", kTransient, ""},
    SqlstateRow{"57P02", kTransient, ""},
    SqlstateRow{"57P03", kTransient, ""},
    SqlstateRow{"57P04", kTransient, "the database was dropped"},
    SqlstateRow{"58030", kTransient, ""},
    SqlstateRow{"58P01", kFatal,
                "a file the server needs is gone: WAL that was removed, or the "
                "plugin's library"},
    SqlstateRow{"XX", kTransient, ""},
};

/// The last "connection to server …" part: earlier ones are hosts given up.
std::string_view last_attempt(std::string_view text) {
  std::size_t at = text.rfind("\nconnection to server ");
  return at == std::string_view::npos ? text : text.substr(at + 1);
}

/// Where ":  28P01: " stands, at its first code character; npos if nowhere.
std::size_t find_sqlstate(std::string_view text) {
  for (std::size_t at = text.find(":  "); at != std::string_view::npos;
       at = text.find(":  ", at + 1)) {
    std::string_view code = text.substr(at + 3, 7);
    const bool in_name = std::ranges::count(text.substr(0, at), '"') % 2 != 0;
    if (!in_name && code.ends_with(": ") && code.size() == 7 && is_sqlstate(code.substr(0, 5))) {
      return at + 3;
    }
  }
  return std::string_view::npos;
}

/// On one line, without the server's source location.
std::string one_line(std::string_view text) {
  std::vector<std::string_view> parts;
  for (std::string_view part : split_at(text, '\n')) {
    part.remove_prefix(std::min(part.find_first_not_of(" \t"), part.size()));
    if (!part.empty() && !part.starts_with("LOCATION:")) {
      parts.push_back(part);
    }
  }
  return join(parts, "; ");
}

/// Cuts the text at the first character that is neither an ASCII letter nor a space, because the
/// server quotes a value differently in each language, and some values not at all.
std::string leading_words(std::string text) {
  const auto end = std::ranges::find_if(text, [](char c) { return !is_letter(c) && c != ' '; });
  if (end == text.end()) return text;
  text.erase(end, text.end());
  return text + (text.ends_with(' ') ? "" : " ") + "(value withheld)";
}

/// Refusals of libpq or of TLS that will be the same next time. A broken connection says
/// "SSL SYSCALL error" or "unexpected eof" and is none of them.
constexpr std::array<std::string_view, 14> kLastingFailures = {
    "certificate",
    "does not support SSL",
    "SSL error: ",
    "no password supplied",
    "SCRAM",
    "channel binding",
    "authentication method",
    "private key file",
    "invalid ",
    "could not match ",
    "could not load ",
    "could not create SSL context",
    "not supported",
    "GSSAPI",
};

/// libpq has no code for these, and the server has one for both ends of its life.
constexpr std::pair<std::string_view, std::string_view> kNetworkFailures[] = {
    {"Connection refused", "connection refused"},
    {"could not translate host name", "unknown host name"},
    {"No route to host", "no route to the host"},
    {"Network is unreachable", "no route to the host"},
    {"failed: No such file or directory", "no server at its socket"},
    {"is shutting down", "it is shutting down"},
    {"is starting up", "it is starting up"},
    {"timed out", "no answer"},
    {"Connection reset", "connection closed"},
    {"closed the connection unexpectedly", "connection closed"},
};

/// Says in a few words why the server cannot be reached; nothing if the error is about something
/// else.
std::string_view network_failure(const ServerError& error) {
  if (error.sqlstate == "57P01" || error.sqlstate == "57P02") {
    return "connection closed";
  }
  if (error.sqlstate.empty() || error.sqlstate == "57P03") {
    const std::string text = without_quoted(error.message);
    for (const auto& [theirs, ours] : kNetworkFailures) {
      if (text.find(theirs) != text.npos) {
        return ours;
      }
    }
  }
  return error.sqlstate == "57P03" ? "it takes no connections now" : "";
}

bool is_lasting(std::string_view text) {
  if (text.find("SSL SYSCALL") != std::string_view::npos ||
      text.find("unexpected eof") != std::string_view::npos ||
      text.find("closed the connection") != std::string_view::npos) {
    return false;
  }
  return std::any_of(
      kLastingFailures.begin(), kLastingFailures.end(),
      [text](std::string_view word) { return text.find(word) != std::string_view::npos; });
}

const SqlstateRow* find_row(std::string_view sqlstate) {
  const SqlstateRow* best = nullptr;
  for (const SqlstateRow& row : kTable) {
    if (!sqlstate.empty() && sqlstate.starts_with(row.prefix) &&
        (best == nullptr || row.prefix.size() > best->prefix.size())) {
      best = &row;
    }
  }
  return best;
}

}  // namespace

std::span<const SqlstateRow> sqlstate_table() { return kTable; }

bool is_in_class(std::string_view sqlstate, std::initializer_list<std::string_view> prefixes) {
  return std::ranges::any_of(prefixes, [&](auto prefix) { return sqlstate.starts_with(prefix); });
}

bool is_sqlstate(std::string_view code) {
  return code.size() == 5 &&
         std::ranges::all_of(code, [](char c) { return is_digit(c) || is_upper(c); });
}

Error classify_server_error(std::string_view what, const ServerError& error,
                            const ServerNames& server) {
  Error out;
  if (const std::string_view how = network_failure(error); !how.empty()) {
    out = unreachable("PostgreSQL", server.address, how, out);
  } else if (error.sqlstate.starts_with("28")) {
    out.cause = ErrorCause::login;
  } else if (error.sqlstate == "55P03") {
    out.cause = ErrorCause::lock;
  }
  out.code = error.sqlstate;
  // The status and the log show the message. Errors about data name a value, and the detail of a
  // violated constraint has the whole row. 22023 is about a setting.
  const bool about_data = error.sqlstate.starts_with("22") && error.sqlstate != "22023";
  const std::string text = one_line(error.message);
  out.message = std::string(what) + ": " + (about_data ? leading_words(text) : text);
  if (!error.detail.empty() && !about_data && !error.sqlstate.starts_with("23")) {
    out.message += " (" + one_line(error.detail) + ")";
  }
  out.hint = one_line(error.hint);
  if (const SqlstateRow* row = find_row(error.sqlstate)) {
    out.kind = row->kind;
    if (out.hint.empty()) {
      out.hint = replace_all(row->hint, "{dsn}", server.dsn_option);
    }
  }
  return out;
}

Error pooler_in_stream_error() {
  return {ErrorKind::configuration,
          "cannot read the WAL: a replication connection was answered by an ordinary session",
          "source.dsn leads to a connection pooler that cannot carry the WAL: give it the host and "
          "port of PostgreSQL itself, or use PgBouncer 1.23 or later",
          {}};
}

Error classify_connect_failure(std::string_view text, bool needs_password,
                               const ServerNames& server) {
  std::string last(last_attempt(text));
  ServerError error;
  if (std::size_t at = find_sqlstate(last); at != std::string::npos) {
    error.sqlstate = last.substr(at, 5);
    last.erase(at, 7);
  }
  error.message = last;
  Error out = classify_server_error("cannot connect to PostgreSQL", error, server);
  const std::string words = without_quoted(last);
  if (error.sqlstate == "55000") {
    out.kind = ErrorKind::transient;
    out.hint = "wait until the database allows connections again (ALLOW_CONNECTIONS)";
  }
  if (words.find("unsupported startup parameter: replication") != std::string::npos) {
    out.kind = ErrorKind::configuration;
    out.hint = pooler_in_stream_error().hint;
  }
  if (!error.sqlstate.empty() || out.cause == ErrorCause::unreachable) {
    return out;
  }
  if (needs_password) {
    out.kind = ErrorKind::configuration;
    out.cause = ErrorCause::no_password;
    out.hint = "give a password in " + server.dsn_option + " or in a password file";
  } else if (is_lasting(words)) {
    const bool untrusted = words.find("certificate verify failed") != std::string::npos;
    out.kind = ErrorKind::configuration;
    out.cause = untrusted ? ErrorCause::untrusted_certificate : ErrorCause::tls;
    out.hint = "check the TLS and authentication settings in " + server.dsn_option;
  }
  return out;
}

}  // namespace outrider
