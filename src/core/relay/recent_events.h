// RecentEvents remembers the ids and broker offsets of the latest events, for `trace`, `tail` and
// the status page.
//
// The process has one instance, with an EventJournal for each pipeline. The publishing code only
// writes to its journal, so delivery never depends on it. Nothing is indexed: recording copies the
// id, type, table and topic and a hash of the key, and a search scans everything. All journals
// share one memory limit, and the largest is trimmed first, so a busy pipeline cannot evict a quiet
// one's events. Thread: loop.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "core/model/dead_letter.h"
#include "core/ports/sink.h"

namespace outrider {

enum class EventStage : std::uint8_t {
  none,
  held,         ///< The event was read, but the sink or a failure policy makes it wait.
  sent,         ///< The event was handed to the sink.
  uncommitted,  ///< The broker has the event in an open transaction.
  lost,         ///< The producer was replaced, so the event will be read and sent again.
  refused,      ///< The event cannot be published, and its dead letter is not durable yet.
  dead_letter,
  delivered,
  filtered,
};

/// One attempt to publish an event. The views are valid until any journal is written to.
struct RecentEvent {
  std::string_view pipeline;
  std::string_view id;
  std::string_view type;
  std::string_view table;
  std::string_view topic;
  EventStage stage = EventStage::none;
  /// Why the event became a dead letter, if it did.
  DeadLetterReason reason = DeadLetterReason::refused;
  bool retried = false;    ///< True if this attempt is a retry of a dead letter.
  bool discarded = false;  ///< Its dead letter was discarded through this process.
  BrokerPlace place;
  WallTime at;  ///< When the event was blocked, sent, delivered or dead-lettered.
  /// The process-wide order, from 1, in which the event was delivered or dead-lettered; 0 while the
  /// event is pending.
  std::uint64_t number = 0;
  std::size_t key_hash = 0;  ///< The std::hash of the event's key.
  std::uint32_t age = 0;     ///< How many attempts the pipeline has begun since this one.
};

class RecentEvents;

/// The recent events of one pipeline, keyed by the sequence numbers passed to the sink. A delivery
/// report for an event that was already evicted only advances the count of completed events.
class EventJournal {
 public:
  /// Ids and names are truncated to this length, so find() never matches an id this long or longer.
  static constexpr std::size_t kTextBytesMax = 255;

  EventJournal(RecentEvents& owner, std::string pipeline, WallTime now);

  /// Prepares the journal for a restarted relay, whose sequence numbers begin at 1 again.
  void begin_run();
  void note(std::uint64_t sequence, EventStage stage, const OutboxEvent& event,
            std::string_view topic, WallTime now, DeadLetterReason reason = {});
  void filtered(const OutboxEvent& event, WallTime now);
  void accepted(std::uint64_t sequence, BrokerPlace place);
  /// Records that the event was delivered, or that its dead letter is durable.
  void settled(std::uint64_t sequence, BrokerPlace place, WallTime now);
  void producer_lost();
  /// Marks the dead letters of these events, each given by its id and table, as discarded.
  void discarded(const std::set<std::pair<std::string, std::string>>& events);
  /// After a reconnect, drops the pending events whose acknowledgement is no longer expected. If
  /// the checkpoint proves that the broker `committed` them, they are marked as completed instead.
  void rejoined(const std::function<bool(std::uint64_t)>& awaits, bool committed, WallTime now);
  /// Marks the journal as incomplete before `now`, because another relay may have been publishing.
  void took_over(WallTime now) { complete_since_ = now; }

  /// Returns all successful attempts to publish the event `id`. For each outbox table that has this
  /// id, the latest attempt is included even if it is pending or failed.
  std::vector<RecentEvent> find(std::string_view id) const;
  /// Returns all attempts to publish events of this key, in the order in which they began.
  std::vector<RecentEvent> find_key(std::string_view key) const;
  std::optional<RecentEvent> oldest_unsettled() const;
  /// Returns the time since which the journal has every event that the pipeline has read.
  WallTime complete_since() const { return complete_since_; }

 private:
  friend class RecentEvents;

  static constexpr std::uint64_t kFilteredBit = std::uint64_t{1} << 61U;
  static constexpr std::size_t kBlockEvents = 64;
  static constexpr std::size_t kCachedBlocks = 256;

  struct Entry {
    WallTime at;
    std::uint64_t number = 0;
    std::size_t key_hash = 0;
    std::int64_t offset = -1;
    std::int32_t partition = -1;
    std::uint32_t text_at = 0;
    std::uint32_t attempt = 0;  ///< The value of `attempts_` when this one began.
    /// The byte lengths of the event's id, type, table name and topic name.
    std::array<std::uint8_t, 4> sizes{};
    EventStage stage = EventStage::none;
    DeadLetterReason reason{};
    bool discarded = false;

    bool unsettled() const { return stage != EventStage::none && number == 0; }
  };
  /// The entries of kBlockEvents consecutive events, which are allocated and freed together.
  struct Block {
    std::array<Entry, kBlockEvents> entries;
    std::vector<char> text;
    std::uint64_t last_number = 0;
    WallTime last_noted;
  };
  /// A sequence of journal entries. Sent rows, filtered rows and dead-letter retries each have
  /// their own, because their sequence numbers are independent.
  struct Series {
    using Blocks = std::map<std::uint64_t, Block>;

    Blocks blocks;
    std::size_t bytes = 0;
    /// Caches look-ups in `blocks`. It has many entries because delivery reports arrive grouped by
    /// partition, not in sequence, and so alternate between blocks.
    std::array<Blocks::value_type*, kCachedBlocks> cache{};
  };
  using Texts = std::array<std::string_view, 4>;

  static Texts texts_of(const Block& block, const Entry& entry);
  Series& series_of(std::uint64_t sequence);
  std::uint64_t key_of(std::uint64_t sequence) const;
  Block* find_block(std::uint64_t sequence);
  void store_texts(Series& series, Block& block, Entry& entry, const Texts& texts);
  void charge(Series& series, std::size_t bytes);
  void drop_oldest(Series& series);
  RecentEvent view(const Series& series, const Block& block, const Entry& entry) const;
  std::vector<RecentEvent> select(const auto& wanted) const;
  static void each_unsettled(Series& series,
                             const std::function<void(std::uint64_t, Entry&)>& visit);

  RecentEvents& owner_;
  const std::string pipeline_;
  Series rows_;
  Series retries_;
  Series filtered_;
  std::uint64_t filtered_count_ = 0;
  std::uint32_t attempts_ = 0;  ///< It may wrap around, since only differences are used.
  std::uint64_t run_ = 0;
  WallTime complete_since_;
};

class RecentEvents {
 public:
  static constexpr std::size_t kBytesMax = std::size_t{4} * 1024 * 1024;

  explicit RecentEvents(std::size_t bytes_max = kBytesMax) : bytes_max_(bytes_max) {}
  RecentEvents(const RecentEvents&) = delete;
  RecentEvents& operator=(const RecentEvents&) = delete;

  /// Returns the pipeline's journal, creating it if necessary. It is valid until close().
  EventJournal& open(const std::string& pipeline, WallTime now);
  void close(const std::string& pipeline);

  /// Visits, in no particular order, the delivered and dead-lettered events whose
  /// RecentEvent::number is above `after`.
  void each_settled(std::uint64_t after,
                    const std::function<void(const RecentEvent&)>& visit) const;
  std::uint64_t last_number() const { return last_number_; }
  std::size_t bytes() const { return bytes_; }

 private:
  friend class EventJournal;

  void trim();

  const std::size_t bytes_max_;
  std::map<std::string, EventJournal> journals_;
  std::size_t bytes_ = 0;
  std::uint64_t last_number_ = 0;
};

}  // namespace outrider
