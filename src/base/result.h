// What a fallible call gives back: a value, or an Error that an operator can act on.
//
// Every room returns Result; exceptions of third-party libraries are caught at the door of the room
// that includes them. A dropped Result is a compiler warning. See
// docs/internals/design/program.md.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include <tl/expected.hpp>

namespace outrider {

/// What an error means. What a pipeline does about it is decided in relay/stop_rule.h.
enum class ErrorKind {
  transient,  ///< Heals by itself: connection lost, broker down, slot held by another. Back off.
  configuration,  ///< Somebody has to change a setting, a grant or an object. Exit 78.
  poison,         ///< One row cannot be decoded, routed or sent. Policy of the row; exit 65.
  fatal,          ///< Going on could lose or corrupt events. Exit 69.
};

const char* to_string(ErrorKind kind);

/// What went wrong, as far as anything is decided or worded by it. Set where the error arises.
enum class ErrorCause : std::uint8_t {
  other,
  unreachable,
  login,
  no_password,  ///< The server wants a password, and none is configured.
  tls,
  untrusted_certificate,
  lock,            ///< Another session's lock is in the way.
  missing_column,  ///< A table lacks a column that an option under outbox names.
  slot_lost,       ///< The slot is gone, or is not where the relay left it.
  frozen,          ///< This process did not run for a while.
  interrupted,     ///< A signal ended a command's wait.
  hung_handler,    ///< A service's handler has events, and may still be working on them.
};

/// The part that failed. The innermost caller that knows it sets it, by on_side().
enum class ErrorSide : std::uint8_t { unknown, relay, database, sink, checkpoints, dead_letters };

/// One error. Its texts are for people: decide by the other members. `message` is lower case
/// without a full stop and names the thing in quotes; `hint` is one sentence that says what to do;
/// `code` is the SQLSTATE or the librdkafka error name, if any.
struct Error {
  ErrorKind kind = ErrorKind::transient;
  std::string message;
  std::string hint;
  std::string code;
  /// A configuration error that is never retried: it is the pipeline's own, or could hide a loss.
  bool stops = false;
  /// Set by the core on the error that ended it: a new pipeline can go on without a person.
  bool restarts = false;
  ErrorCause cause = ErrorCause::other;
  ErrorSide side = ErrorSide::unknown;
  bool events_may_be_missing = false;
  /// Stands for `message` in a headline, where that has a library's text or positions; or empty.
  std::string summary = {};
  std::string event = {};  ///< Names the first event that the error holds up; or empty.
  std::string fix = {};    ///< The SQL that `hint` advises, by itself; or empty.
  std::string since = {};  ///< Of a gap: the time at which it begins; or empty.

  const std::string& headline() const { return summary.empty() ? message : summary; }
};

/// Why a part does not work just now; nothing while it does.
using Trouble = std::optional<Error>;

/// Whether the error is about the connection as a whole, and so explains all others of its side.
inline bool is_outage(const Error& error) {
  return error.cause == ErrorCause::unreachable || error.cause == ErrorCause::login ||
         error.cause == ErrorCause::tls;
}

/// An error that heals by itself, or is waited out.
Error transient(std::string message, std::string hint = {}, std::string code = {});

// Each of these returns the error with more said about it.
Error caused_by(ErrorCause cause, Error error);
/// Leaves a side that is known already.
Error on_side(ErrorSide side, Error error);
Error with_gap(Error error);
/// A gap because of the slot. `positions` follows the message, and is left out of the summary.
Error with_lost_slot(Error error, std::string_view positions = {});
/// The summary becomes "`server` is unreachable (`address`: `how`)". The address may be empty.
Error unreachable(std::string_view server, std::string_view address, std::string_view how,
                  Error error);
Error prefixed(std::string_view prefix, Error error);

/// The error, with `stops` set.
inline Error never_retried(Error error) {
  error.stops = true;
  return error;
}

/// "message (code); hint: …", for places that have one line only.
std::string describe(const Error& error);
/// Empty if there is no trouble.
std::string describe(const Trouble& trouble);

template <typename T = void>
class [[nodiscard]] Result : public tl::expected<T, Error> {
 public:
  using tl::expected<T, Error>::expected;
};

/// For errors that carry more than an Error does.
template <typename T, typename E>
using Expected = tl::expected<T, E>;

inline tl::unexpected<Error> fail(ErrorKind kind, std::string message, std::string hint = {},
                                  std::string code = {}) {
  return tl::unexpected<Error>(Error{kind, std::move(message), std::move(hint), std::move(code)});
}

inline tl::unexpected<Error> fail(Error error) { return tl::unexpected<Error>(std::move(error)); }

}  // namespace outrider

#define OUTRIDER_TRY_CAT2(a, b) a##b
#define OUTRIDER_TRY_CAT(a, b) OUTRIDER_TRY_CAT2(a, b)
#define OUTRIDER_TRY_ONE(result, expr)                                   \
  if (auto result = (expr); !result.has_value()) {                       \
    return tl::unexpected<::outrider::Error>(std::move(result).error()); \
  }
#define OUTRIDER_TRY_TWO(result, decl, expr)                             \
  auto result = (expr);                                                  \
  if (!result.has_value()) {                                             \
    return tl::unexpected<::outrider::Error>(std::move(result).error()); \
  }                                                                      \
  decl = std::move(*result)
#define OUTRIDER_TRY_PICK(a, b, name, ...) name
#define OUTRIDER_TRY_1(expr) OUTRIDER_TRY_ONE(OUTRIDER_TRY_CAT(try_, __LINE__), expr)
#define OUTRIDER_TRY_2(decl, expr) OUTRIDER_TRY_TWO(OUTRIDER_TRY_CAT(try_, __LINE__), decl, expr)

/// `OUTRIDER_TRY(auto x, call());` or `OUTRIDER_TRY(call());`: return the error of the call, if
/// any.
#define OUTRIDER_TRY(...) \
  OUTRIDER_TRY_PICK(__VA_ARGS__, OUTRIDER_TRY_2, OUTRIDER_TRY_1, unused)(__VA_ARGS__)
