// SlotOwnership keeps a relay from using another pipeline's slot, and knows if its pair agrees.
//
// It has no connection: whoever has the control connection sends its statements. Each attempt to
// get the slot begins with a SlotInquiry, which a standby repeats for each new holder. A stream
// that is admitted announces its profile, and records it in the database and in the checkpoint.
// Thread: loop. Errors: a refusal is `configuration`, and is never retried. The wait for an
// unfinished set-up is `transient`.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "postgres/client/notes.h"
#include "postgres/gaps/gap_book.h"
#include "postgres/peers/peer_watch.h"
#include "postgres/peers/slot_inquiry.h"

namespace outrider {

class SlotOwnership {
 public:
  SlotOwnership(const PipelineConfig& config, NoteSink note);

  /// Begins the inquiry of an attempt.
  void inquire(const ServerFacts& facts);
  /// The statement to send now, if any. The callback of an inquiry's last one may refuse the file.
  std::optional<PeerWatch::Request> next_request();
  /// The statement that announces a joined stream, once for each control connection.
  std::optional<PeerWatch::Request> announce();
  /// The same with locks that end with the transaction. Empty unless a stream is joined.
  const std::string& pooled_announcement() const { return pooled_announcement_; }
  /// A standby has looked at the slot, and found this walsender on it.
  void saw_holder(std::int64_t pid);
  void connection_lost() { is_announced_ = false; }
  void closed();

  /// False if this text of a checkpoint names another owner. refusal() then says so.
  bool admits(std::string_view stored);
  const Trouble& refusal() const { return refusal_; }
  /// The stream of this walsender goes on from a checkpoint with the text `stored`, which had
  /// delivered everything until `delivered_until`. Opens a gap if it takes events back.
  void joined(int walsender_pid, std::string_view stored, WallTime delivered_until, WallTime now,
              GapBook& gaps);
  void end_tenure() { text_.clear(); }
  /// The JSON object for the checkpoint.
  const std::string& text() const { return text_; }

  /// The aspects in which a standby differs from the relay that holds the slot.
  const std::vector<std::string>& differences() const { return differences_; }

 private:
  Result<> take(const Answer& answer);

  const SourceConfig source_;
  const PipelineProfile profile_;
  const NoteSink note_;
  const bool may_want_older_rows_;
  std::optional<SlotInquiry> inquiry_;
  std::vector<std::string> differences_;
  std::string text_;
  std::string pooled_announcement_;
  Trouble refusal_;
  std::int64_t holder_pid_ = 0;
  int looks_at_holder_ = 0;
  int walsender_pid_ = 0;  ///< Zero unless a stream is joined.
  bool is_announced_ = false;
  bool is_recorded_ = false;
};

}  // namespace outrider
