// RecentEvents: the ids and places of the latest events, for `trace`, `tail` and the status page.
//
// The process has one, with an EventJournal for each pipeline. The core writes to its journal and
// never reads it, so no decision depends on it. Nothing is indexed: recording copies four short
// texts, never a key or a payload, and a search reads everything. All journals share one limit of
// bytes, and the largest gives way first, so a busy pipeline cannot push out a quiet one.
// Thread: loop.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "outrider/base/clock.h"
#include "outrider/model/dead_letter.h"
#include "outrider/ports/sink.h"

namespace outrider {

enum class EventStage : std::uint8_t {
  none,
  held,         ///< It was read, and the sink or a policy does not take it yet.
  sent,         ///< The sink has it.
  uncommitted,  ///< The broker has it in an open transaction.
  lost,         ///< Its producer was replaced, so it will be read and sent again.
  refused,      ///< Its dead letter is not durable yet.
  dead_letter,
  delivered,
};

/// One attempt to publish an event. The views are valid until any journal is written to.
struct RecentEvent {
  std::string_view pipeline;
  std::string_view id;
  std::string_view type;
  std::string_view table;
  std::string_view topic;
  EventStage stage = EventStage::none;
  DeadLetterReason reason = DeadLetterReason::refused;  ///< Only of a dead letter.
  bool retried = false;                                 ///< It was sent from the dead letters.
  BrokerPlace place;
  WallTime at;  ///< When it was held, sent or settled.
  /// Counts the settled events of the process from 1; 0 while this one is not settled.
  std::uint64_t number = 0;
};

class RecentEvents;

/// Sequences are those that the sink gets. A report about a forgotten one is only counted.
class EventJournal {
 public:
  /// Longer texts are cut, and an id of this length or more is never found.
  static constexpr std::size_t kTextBytesMax = 255;

  EventJournal(RecentEvents& owner, std::string pipeline, WallTime now);

  /// A new relay takes over the journal, and counts its sequences from 1 again.
  void begin_run();
  void note(std::uint64_t sequence, EventStage stage, const OutboxEvent& event,
            std::string_view topic, WallTime now, DeadLetterReason reason = {});
  void accepted(std::uint64_t sequence, BrokerPlace place);
  /// The record or the dead letter is durable.
  void settled(std::uint64_t sequence, BrokerPlace place, WallTime now);
  void producer_lost();
  /// After a reconnect, events that are no longer awaited are forgotten, unless `committed` says
  /// that the checkpoint has proved their transaction to be committed.
  void rejoined(const std::function<bool(std::uint64_t)>& awaits, bool committed, WallTime now);
  /// Another process may have published events until now.
  void took_over(WallTime now) { complete_since_ = now; }

  /// Each delivery of this id, and for each table the latest attempt if that is no delivery.
  std::vector<RecentEvent> find(std::string_view id) const;
  std::optional<RecentEvent> oldest_unsettled() const;
  /// Every event that the pipeline has read since then is remembered.
  WallTime complete_since() const { return complete_since_; }

 private:
  friend class RecentEvents;

  static constexpr std::size_t kBlockEvents = 64;

  struct Entry {
    WallTime at;
    std::uint64_t number = 0;
    std::int64_t offset = -1;
    std::int32_t partition = -1;
    std::uint32_t text_at = 0;
    std::array<std::uint8_t, 4> sizes{};  ///< Of id, type, table and topic.
    EventStage stage = EventStage::none;
    DeadLetterReason reason{};

    bool unsettled() const { return stage != EventStage::none && number == 0; }
  };
  /// Memory is taken and given back for so many consecutive sequences at once.
  struct Block {
    std::array<Entry, kBlockEvents> entries;
    std::vector<char> text;
    std::uint64_t last_number = 0;
    WallTime last_noted;
  };
  /// Rows and retries have separate ranges of sequences, and so a series each.
  struct Series {
    std::map<std::uint64_t, Block> blocks;
    std::size_t bytes = 0;
    std::uint64_t cached_key = 0;
    Block* cached = nullptr;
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
  static void each_unsettled(Series& series,
                             const std::function<void(std::uint64_t, Entry&)>& visit);

  RecentEvents& owner_;
  const std::string pipeline_;
  Series rows_;
  Series retries_;
  std::uint64_t run_ = 0;
  WallTime complete_since_;
};

class RecentEvents {
 public:
  static constexpr std::size_t kBytesMax = std::size_t{4} * 1024 * 1024;

  explicit RecentEvents(std::size_t bytes_max = kBytesMax) : bytes_max_(bytes_max) {}
  RecentEvents(const RecentEvents&) = delete;
  RecentEvents& operator=(const RecentEvents&) = delete;

  /// The journal is valid until close().
  EventJournal& open(const std::string& pipeline, WallTime now);
  void close(const std::string& pipeline);

  /// Visits the settled events with a number above `after`, in no particular order.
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
