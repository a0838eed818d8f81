// PlannedReconnect closes a healthy replication connection, to reconnect with other options.
//
// A standby relay may take the slot in between, and would publish unconfirmed rows again. So this
// class waits until all delivered changes are confirmed, and then for the server to end the COPY,
// which proves that it has received the confirmation. Thread: loop. Both waits have a timeout,
// since some LSNs are never confirmed, for example while a resumed snapshot scans the stream.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

#include "outrider/base/clock.h"
#include "outrider/base/lsn.h"
#include "postgres/replication/replication_stream.h"

namespace outrider {

class PlannedReconnect {
 public:
  static constexpr std::chrono::seconds kConfirmTimeout{5};
  static constexpr std::chrono::seconds kEndTimeout{1};

  PlannedReconnect(ReplicationStream& connection, Lsn given_end, MonoTime now)
      : connection_(connection), given_end_(given_end), until_(now + kConfirmTimeout) {}

  /// Takes the next step in closing the connection. While `busy` is true, the COPY is not ended and
  /// the timeout for confirming restarts. `confirmed` is the flush LSN last reported to the server.
  void drive(Lsn confirmed, bool busy, Now now) {
    postponed_ = busy && step_ == Step::confirming;
    if (postponed_) {
      until_ = now.mono + kConfirmTimeout;
      return;
    }
    if (step_ == Step::confirming && (confirmed >= given_end_ || now.mono >= until_)) {
      step_ = Step::ending;
      until_ = now.mono + kEndTimeout;
      // A failure to end the COPY surfaces at the next read.
      static_cast<void>(connection_.finish());
    }
    if (step_ != Step::ending) return;
    const auto pulled = connection_.pull(now);
    const bool ended = pulled && pulled->what == ReplicationStream::Pulled::What::ended;
    if (pulled && !ended && now.mono < until_) return;
    all_confirmed_ = ended && confirmed >= given_end_;
    step_ = Step::closed;
    connection_.close();
  }

  std::optional<MonoTime> deadline(Lsn confirmed) const {
    if (closed()) return std::nullopt;
    if (postponed_) return until_;
    if (step_ == Step::confirming && confirmed >= given_end_) return MonoTime{};
    return earliest(connection_.deadline(), until_);
  }

  bool takes_status() const { return step_ == Step::confirming; }
  bool closed() const { return step_ == Step::closed; }
  bool all_confirmed() const { return all_confirmed_; }

 private:
  enum class Step : std::uint8_t { confirming, ending, closed };

  ReplicationStream& connection_;
  const Lsn given_end_;
  MonoTime until_;
  Step step_ = Step::confirming;
  bool postponed_ = false;
  bool all_confirmed_ = false;
};

}  // namespace outrider
