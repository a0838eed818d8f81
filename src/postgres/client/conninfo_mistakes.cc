#include "postgres/client/conninfo_mistakes.h"

#include <algorithm>

#include "base/text.h"

namespace outrider {
namespace {

constexpr std::size_t kNowhere = std::string_view::npos;
constexpr std::size_t kNameShownMax = 40;

constexpr char kBothForms[] =
    "write it as postgresql://user@host:port/database or as key=value pairs, with special "
    "characters percent-encoded or quoted";
constexpr char kEncodePassword[] =
    "write postgresql://user:password@host:port/database with \"@\" as %40 and \"/\" as %2F, or "
    "the password as ${env:NAME}, which needs no escapes";

ConninfoMistake semicolon_mistake() {
  return {
      "its pairs are separated by semicolons",
      "separate them by blanks and use libpq's names: host=… port=… dbname=… user=… password=…"};
}

bool is_libpq_uri(std::string_view dsn) {
  return dsn.starts_with("postgresql://") || dsn.starts_with("postgres://");
}

bool names_secret(std::string_view name) {
  const std::string lower = to_lower(name);
  return std::ranges::any_of(
      std::initializer_list<std::string_view>{"password", "passwd", "pwd", "secret", "scram_"},
      [&lower](std::string_view part) { return lower.find(part) != kNowhere; });
}

/// Returns the parameter name before the "=" at offset `equals`.
std::string_view name_before(std::string_view text, std::size_t equals) {
  text = text.substr(0, equals);
  text = text.substr(0, text.find_last_not_of(' ') + 1);
  std::size_t begin = text.size();
  while (begin > 0 && is_alnum_or(text.substr(begin - 1, 1), "_.")) {
    --begin;
  }
  return text.substr(begin);
}

/// Returns whether a parameter's `value` embeds a secret, such as password=…. Names with a dot do
/// not count, since they are server settings passed in libpq's `options` parameter.
bool holds_secret_pair(std::string_view value) {
  for (std::size_t at = value.find('='); at != kNowhere; at = value.find('=', at + 1)) {
    const std::string_view name = name_before(value, at);
    if (names_secret(name) && name.find('.') == kNowhere && name != "password_encryption") {
      return true;
    }
  }
  return false;
}

bool has_semicolon_pair(std::string_view text) {
  return text.find('=', text.find(';')) != kNowhere;
}

std::optional<ConninfoMistake> scheme_mistake(std::string_view dsn) {
  const std::string_view scheme = dsn.substr(0, dsn.find("://"));
  if (is_libpq_uri(dsn) || scheme.size() == dsn.size() || scheme.find('=') != kNowhere) {
    return std::nullopt;
  }
  if (to_lower(scheme).starts_with("jdbc:")) {
    return ConninfoMistake{"it is a JDBC URL", "remove \"jdbc:\" from its beginning"};
  }
  const std::size_t plus = scheme.find('+');
  if (plus != kNowhere && scheme.size() <= kNameShownMax && is_alnum_or(scheme, "+_")) {
    return ConninfoMistake{"its scheme names a driver",
                           "remove \"" + std::string(scheme.substr(plus)) + "\""};
  }
  return ConninfoMistake{"it does not begin with postgresql://",
                         "begin it so, in lower case and with nothing before it"};
}

/// Whether a "/" or "?" in a password may have ended the URI's authority early.
bool has_stray_at_sign(std::string_view uri) {
  uri.remove_prefix(uri.find("://") + 3);
  const std::size_t slash = uri.find('/');
  if (slash == kNowhere) {
    return false;
  }
  const std::string_view authority = uri.substr(0, slash);
  const std::string_view path = uri.substr(slash, uri.find('?', slash) - slash);
  const std::size_t at = path.rfind('@');
  if (at == kNowhere) {
    return false;
  }
  // An "@" in the path may be a valid part of the database name if the authority is a complete
  // user@host:port, or has no colon and therefore no password.
  const bool complete = authority.find(':', authority.find('@')) != kNowhere;
  return path.find_first_of("/:", at) != kNowhere || (!complete && authority.find(':') != kNowhere);
}

/// Detects a URI like postgresql://host?password=a@b, in which libpq would take the text after the
/// "@" for the host name.
bool has_secret_pair_in_user_part(std::string_view uri) {
  uri.remove_prefix(uri.find("://") + 3);
  const std::size_t end = uri.find_first_of("@/");
  const std::size_t pairs = uri.find_first_of("?&;");
  return end != kNowhere && uri[end] == '@' && pairs < end &&
         holds_secret_pair(uri.substr(pairs, end - pairs));
}

/// Reports the first unknown parameter. The search stops at a password, because the text after it
/// may be part of the password and must not appear in a message.
std::optional<ConninfoMistake> parameter_mistake(std::string_view pairs,
                                                 const std::set<std::string>& keywords) {
  for (std::size_t at = pairs.find('='); at != kNowhere; at = pairs.find('=', at + 1)) {
    const std::string name(name_before(pairs, at));
    if (!name.empty() && name.size() <= kNameShownMax && !keywords.contains(name) &&
        !(name == "ssl" && pairs.substr(at).starts_with("=true"))) {
      const std::string lower = to_lower(name);
      const std::string right = lower == "database"   ? "dbname"
                                : lower == "username" ? "user"
                                                      : lower;
      return ConninfoMistake{"libpq has no parameter \"" + name + "\"",
                             keywords.contains(right)
                                 ? "write \"" + right + "\""
                                 : "remove it; a table's schema is named in outbox.tables"};
    }
    if (names_secret(name) || name == "options") {
      break;
    }
  }
  return std::nullopt;
}

bool is_misread_host(std::string_view host) {
  if (host.starts_with('/')) {  // The host is a Unix socket directory.
    return has_semicolon_pair(host);
  }
  // A leading "@" denotes an abstract Unix socket.
  host.remove_prefix(host.starts_with('@') ? 1 : 0);
  return host.find_first_of("=;@") != kNowhere || host.find("://") != kNowhere ||
         std::ranges::count(host, ':') == 1;
}

bool is_misread_value(const std::string& keyword, std::string_view value) {
  if (keyword == "host" || keyword == "hostaddr") {
    return std::ranges::any_of(split_at(value, ','), is_misread_host);
  }
  if (keyword == "port") {
    return value.find_first_not_of("0123456789, +\t\r\n") != kNowhere;
  }
  return (keyword == "dbname" || keyword == "user") && value.find("://") != kNowhere;
}

}  // namespace

ConninfoMistake unreadable_conninfo(std::string_view dsn, const std::set<std::string>& keywords) {
  std::optional<ConninfoMistake> mistake = scheme_mistake(dsn);
  if (!mistake && !is_libpq_uri(dsn)) {
    // A ":" or "@" before any "=" suggests a URI without its scheme. Do not report parameter names
    // then, because they could be part of its password.
    const bool has_user_part = dsn.find_first_of(":@") < dsn.find('=');
    if (has_semicolon_pair(dsn)) {
      mistake = semicolon_mistake();
    } else if (!has_user_part) {
      mistake = parameter_mistake(dsn, keywords);
    }
  } else if (!mistake) {
    const std::size_t query = dsn.find('?');
    const std::size_t last_at = dsn.rfind('@');
    const std::size_t path = dsn.find('/', last_at < query ? last_at : dsn.find("://") + 3);
    // Report URI parameters only if no "@" follows the "?"; otherwise they may be password text.
    if (query != kNowhere && path < query && dsn.find('@', query) == kNowhere) {
      mistake = parameter_mistake(dsn.substr(query), keywords);
    }
  }
  return mistake.value_or(ConninfoMistake{{}, kBothForms});
}

std::optional<ConninfoMistake> misread_conninfo(std::string_view dsn,
                                                const std::map<std::string, std::string>& values) {
  const bool is_uri = is_libpq_uri(dsn);
  if (is_uri && has_stray_at_sign(dsn)) {
    return ConninfoMistake{"it has an \"@\" after a \"/\"", kEncodePassword};
  }
  if (is_uri && has_secret_pair_in_user_part(dsn)) {
    return ConninfoMistake{"a password has become part of its host", kEncodePassword};
  }
  for (const auto& [keyword, value] : values) {
    if (names_secret(keyword)) {
      continue;
    }
    const bool holds_secret = holds_secret_pair(value);
    if (!holds_secret && !is_misread_value(keyword, value)) {
      continue;
    }
    if (!is_uri && value.find(';') != kNowhere) {
      return semicolon_mistake();
    }
    if (holds_secret) {
      return ConninfoMistake{"a password has become part of its " + keyword,
                             is_uri
                                 ? "put it before the \"@\", or after \"?password=\""
                                 : "separate the pairs by blanks, and write an empty value as ''"};
    }
    return ConninfoMistake{"its " + keyword + " is malformed",
                           is_uri ? kEncodePassword : kBothForms};
  }
  return std::nullopt;
}

}  // namespace outrider
