// Session: everything that has to be known before the first record of a held slot goes out.
//
// In order: the position topic exists (made if missing, compacted, one partition); with
// transactions the producer is initialised (which fences whoever produced for the slot before); a
// session marker is written; the newest checkpoint before that marker is read. Only the true leader
// can acknowledge the marker, so a read that reaches it has missed nothing. Owns the marker's
// writer, the reader and the position topic's handle; uses the sink's client. Errors of drive():
// kind configuration is the caller's to report, others lose the producer. Thread: loop;
// init_transactions blocks for at most a millisecond a call. Rules:
// docs/internals/design/checkpoints.md and kafka.md.
#pragma once

#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "core/checkpoint/tenure_numbers.h"
#include "core/ports/position.h"
#include "sinks/kafka/checkpoints/position_reader.h"
#include "sinks/kafka/checkpoints/position_writer.h"
#include "sinks/kafka/producer.h"
#include "sinks/kafka/topic_catalog.h"

namespace outrider {

class Session {
 public:
  Session(EventLoop& loop, std::string writer, LogFunction log);

  /// Open a session for this slot, with these settings and this client from now on.
  void begin(const SlotIdentity& identity, const ProducerSettings& settings,
             const ClientInstance& client, Now now);

  /// Give up everything of the client's; the session is closed.
  void detach();
  void leave_loop();
  /// Stops opening, and keeps the client.
  void cancel();

  Result<> drive(bool connected, Now now);

  /// Take an answer to a question of the position topic's catalog.
  bool take_answer(rd_kafka_event_t* event, Now now);

  bool open() const { return state_ == State::open; }
  bool opening() const { return state_ != State::open && state_ != State::closed; }
  const TenureNumbers& tenures() const { return tenures_; }
  /// The keys of the copies that earlier tenures have left; each once.
  std::vector<std::string> take_earlier_copies() { return std::exchange(earlier_copies_, {}); }
  /// A marker says that this relay runs.
  bool marked() const { return marked_; }
  const SlotIdentity& identity() const { return identity_; }
  const std::optional<StoredPosition>& stored() const { return stored_; }
  /// Of the position topic; null unless open.
  rd_kafka_topic_t* topic() const { return topic_; }

  /// The error in words of the relay's own options.
  Error explained(Error error) const;

  Trouble trouble(Now now) const;
  std::optional<MonoTime> deadline() const;

 private:
  enum class State : std::uint8_t {
    closed,
    finding_topic,
    initialising,
    loading,  ///< The marker is written, then the checkpoint read.
    open,
  };

  void look_for_topic(Now now);
  Result<> find_topic(bool connected, Now now);
  Error topic_error(Error error);
  Result<> judge_topic();
  Result<> initialise(Now now);
  Result<> load(Now now);
  Result<bool> mark_and_read(Now now);
  Result<> take_checkpoint(Now now);
  Result<> time_out(Now now);
  std::string present_step(Now now) const;
  void enter(State state, Now now);
  bool exactly_once() const { return settings_.delivery.guarantee == Delivery::exactly_once; }
  bool stores() const { return exactly_once() || settings_.delivery.witness; }

  EventLoop& loop_;
  const std::string writer_;  ///< The name with which this relay signs checkpoints.
  const LogFunction log_;
  ProducerSettings settings_;
  std::optional<TopicCatalog> catalog_;
  std::unique_ptr<PositionWriter> marker_;
  std::unique_ptr<PositionReader> reader_;
  rd_kafka_t* client_ = nullptr;
  rd_kafka_queue_t* queue_ = nullptr;
  rd_kafka_topic_t* topic_ = nullptr;
  SlotIdentity identity_;
  std::optional<StoredPosition> stored_;
  TenureNumbers tenures_{writer_};
  std::int64_t marked_at_ = -1;  ///< The offset of this relay's newest marker.
  std::int64_t loaded_at_ = -1;  ///< The offset of its marker at the last complete load.
  std::vector<std::string> earlier_copies_;
  State state_ = State::closed;
  bool entered_ = false;  ///< Nothing was asked in this state yet, so no answer will wake us.
  MonoTime since_{};      ///< The last progress.
  MonoTime due_{};
  std::chrono::milliseconds delay_{};
  std::chrono::milliseconds timeout_{};  ///< Of loading, from the last progress.
  bool wait_logged_ = false;
  bool marked_ = false;
  bool topic_seen_ = false;  ///< It was there once; should it vanish, it is not made again.
  bool topic_vanished_ = false;
  bool topic_told_ = false;   ///< Its settings were judged.
  Trouble last_trouble_;      ///< Of a step that is tried again.
};

}  // namespace outrider
