#include "base/result.h"

namespace outrider {

const char* to_string(ErrorKind kind) {
  switch (kind) {
    case ErrorKind::transient:
      return "transient";
    case ErrorKind::configuration:
      return "configuration";
    case ErrorKind::poison:
      return "poison";
    case ErrorKind::fatal:
      return "fatal";
  }
  return "unknown";
}

std::string describe(const Error& error) {
  std::string text = error.message;
  if (!error.code.empty()) {
    text += " (" + error.code + ")";
  }
  if (!error.hint.empty()) {
    text += "; hint: " + error.hint;
  }
  if (!error.event.empty()) {
    text += "; the first event that waits is " + error.event;
  }
  return text;
}

std::string describe(const Trouble& trouble) { return trouble ? describe(*trouble) : ""; }

Error transient(std::string message, std::string hint, std::string code) {
  return {ErrorKind::transient, std::move(message), std::move(hint), std::move(code)};
}

Error caused_by(ErrorCause cause, Error error) {
  error.cause = cause;
  return error;
}

Error on_side(ErrorSide side, Error error) {
  if (error.side == ErrorSide::unknown) {
    error.side = side;
  }
  return error;
}

Error with_gap(Error error) {
  error.events_may_be_missing = true;
  return error;
}

Error with_lost_slot(Error error, std::string_view positions) {
  error.summary = error.message;
  error.message += positions;
  return with_gap(caused_by(ErrorCause::slot_lost, std::move(error)));
}

Error unreachable(std::string_view server, std::string_view address, std::string_view how,
                  Error error) {
  error.summary = std::string(server) + " is unreachable (" + std::string(address) +
                  (address.empty() ? "" : ": ") + std::string(how) + ")";
  return caused_by(ErrorCause::unreachable, std::move(error));
}

Error prefixed(std::string_view prefix, Error error) {
  error.message.insert(0, prefix);
  if (!error.summary.empty()) {
    error.summary.insert(0, prefix);
  }
  return error;
}

}  // namespace outrider
