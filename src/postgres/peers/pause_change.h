// PauseChange stores or removes the pause of all relays of a slot, over a connection of its own.
//
// A pause is done when the relay that holds the slot has obeyed it, or when nobody holds the slot:
// whoever takes it reads the pause before any row. Thread: loop; nothing blocks. An error ends it.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "config/config.h"
#include "postgres/client/side_connection.h"

namespace outrider {

class PauseChange {
 public:
  PauseChange(EventLoop& loop, const SourceConfig& source, const DsnProvider& dsn, bool pauses,
              const Connector& connector = libpq_connector);

  /// Returns true once it is done.
  Result<bool> drive(Now now);
  std::optional<MonoTime> deadline() const;
  const char* wait_reason() const;

 private:
  enum class Step : std::uint8_t { probe, write, await_holder, done };

  std::string statement() const;
  Result<> take(const Answer& answer, Now now);

  const std::string slot_;
  const bool pauses_;
  SideConnection runner_;
  Step step_ = Step::probe;
  MonoTime next_question_{};
};

}  // namespace outrider
