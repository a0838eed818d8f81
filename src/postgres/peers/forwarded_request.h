// ForwardedRequest leaves a standby relay's command in outrider.requests, and awaits the answer of
// the relay that holds the slot (request_box.h). It has a connection of its own.
//
// A request is taken at most once, and only for a short time, so none is carried out long after
// its sender has gone. Thread: loop; nothing blocks. An error ends it, and says whether the command
// may have been carried out.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "config/config.h"
#include "postgres/client/side_connection.h"

namespace outrider {

class ForwardedRequest {
 public:
  /// `refusal` is the error if the request cannot be left, or nobody takes it.
  ForwardedRequest(EventLoop& loop, const SourceConfig& source, const DsnProvider& dsn,
                   std::string request, Error refusal);

  /// Returns true once the answer is the last one, or the request is abandoned.
  Result<bool> drive(Now now);
  std::optional<MonoTime> deadline() const;
  /// What the holder has said last; empty before that.
  const std::string& answer() const { return answer_; }
  /// Takes the request back if it still waits. Go on driving until that is done.
  void abandon();

 private:
  enum class Step : std::uint8_t { probe, write, await_answer, remove, done };

  std::string statement() const;
  Result<> take(const Answer& answer, Now now);
  void take_state(const QueryResult& rows, Now now);

  const SourceConfig source_;
  const std::string id_;
  const std::string request_;
  const Error refusal_;
  SideConnection runner_;
  Step step_ = Step::probe;
  MonoTime next_question_{};
  std::string answer_;
  bool is_answered_ = false;
  bool is_abandoned_ = false;
};

}  // namespace outrider
