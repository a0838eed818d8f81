#include "core/relay/recent_events.h"

#include <algorithm>
#include <utility>

#include "core/relay/dead_letter_retry.h"

namespace outrider {
namespace {

/// The bit offset of the relay's restart count in the map key of an event block. The count is in
/// the high bits so that blocks from before a restart sort first and are evicted first.
constexpr unsigned kRunShift = 40;
constexpr std::uint64_t kBlockMask = (std::uint64_t{1} << kRunShift) - 1;
/// Text buffers grow in steps of this size, so that the allocator can reuse freed ones.
constexpr std::size_t kTextStepBytes = 1024;

}  // namespace

EventJournal::EventJournal(RecentEvents& owner, std::string pipeline, WallTime now)
    : owner_(owner), pipeline_(std::move(pipeline)), complete_since_(now) {}

EventJournal::Series& EventJournal::series_of(std::uint64_t sequence) {
  if ((sequence & kFilteredBit) != 0) return filtered_;
  return (sequence & DeadLetterRetry::kSequenceBit) != 0 ? retries_ : rows_;
}

std::uint64_t EventJournal::key_of(std::uint64_t sequence) const {
  return run_ << kRunShift | (sequence / kBlockEvents & kBlockMask);
}

EventJournal::Block* EventJournal::find_block(std::uint64_t sequence) {
  Series& series = series_of(sequence);
  const std::uint64_t key = key_of(sequence);
  auto*& cached = series.cache[key % kCachedBlocks];
  if (cached == nullptr || cached->first != key) {
    const auto found = series.blocks.find(key);
    if (found == series.blocks.end()) return nullptr;
    cached = &*found;
  }
  return &cached->second;
}

EventJournal::Texts EventJournal::texts_of(const Block& block, const Entry& entry) {
  Texts texts;
  const char* at = block.text.data() + entry.text_at;
  for (std::size_t i = 0; i < texts.size(); ++i) {
    texts[i] = {at, entry.sizes[i]};
    at += entry.sizes[i];
  }
  return texts;
}

void EventJournal::charge(Series& series, std::size_t bytes) {
  series.bytes += bytes;
  owner_.bytes_ += bytes;
}

void EventJournal::store_texts(Series& series, Block& block, Entry& entry, const Texts& texts) {
  std::size_t size = 0;
  for (const std::string_view text : texts) size += text.size();
  const std::size_t capacity = block.text.capacity();
  if (block.text.size() + size > capacity) {
    // Reserve text space for the block's remaining events, assuming each needs as much as this one.
    const auto left = static_cast<std::size_t>(block.entries.data() + kBlockEvents - &entry);
    block.text.reserve(((block.text.size() + left * size) / kTextStepBytes + 1) * kTextStepBytes);
    charge(series, block.text.capacity() - capacity);
  }
  entry.text_at = static_cast<std::uint32_t>(block.text.size());
  for (std::size_t i = 0; i < texts.size(); ++i) {
    entry.sizes[i] = static_cast<std::uint8_t>(texts[i].size());
    block.text.insert(block.text.end(), texts[i].begin(), texts[i].end());
  }
}

void EventJournal::note(std::uint64_t sequence, EventStage stage, const OutboxEvent& event,
                        std::string_view topic, WallTime now, DeadLetterReason reason) {
  Series& series = series_of(sequence);
  Block* block = find_block(sequence);
  if (block == nullptr) {
    block = &series.blocks[key_of(sequence)];
    charge(series, sizeof(Block));
  }
  Entry& entry = block->entries[sequence % kBlockEvents];
  Texts texts = {event.event_id, event.event_type, event.table, topic};
  for (std::string_view& text : texts) text = text.substr(0, kTextBytesMax);
  if (texts_of(*block, entry) != texts) {
    store_texts(series, *block, entry, texts);
  } else if (stage == entry.stage) {
    return;  // A blocked row is recorded repeatedly; keep its first timestamp.
  }
  entry = {.at = now,
           .key_hash = std::hash<std::string_view>()(event.aggregate_id),
           .text_at = entry.text_at,
           .attempt = entry.stage == EventStage::none ? ++attempts_ : entry.attempt,
           .sizes = entry.sizes,
           .stage = stage,
           .reason = reason};
  block->last_noted = now;
  owner_.trim();
}

void EventJournal::filtered(const OutboxEvent& event, WallTime now) {
  note(kFilteredBit | filtered_count_++, EventStage::filtered, event, {}, now);
}

void EventJournal::accepted(std::uint64_t sequence, BrokerPlace place) {
  Block* block = find_block(sequence);
  if (block == nullptr) return;
  Entry& entry = block->entries[sequence % kBlockEvents];
  if (entry.stage != EventStage::sent) return;
  entry.stage = EventStage::uncommitted;
  entry.partition = place.partition;
  entry.offset = place.offset;
}

void EventJournal::settled(std::uint64_t sequence, BrokerPlace place, WallTime now) {
  const std::uint64_t number = ++owner_.last_number_;
  Block* block = find_block(sequence);
  if (block == nullptr) return;
  Entry& entry = block->entries[sequence % kBlockEvents];
  if (!entry.unsettled()) return;
  if (entry.stage == EventStage::sent) {
    entry.partition = place.partition;
    entry.offset = place.offset;
  }
  entry.stage =
      entry.stage == EventStage::refused ? EventStage::dead_letter : EventStage::delivered;
  entry.at = now;
  entry.number = block->last_number = number;
}

void EventJournal::each_unsettled(Series& series,
                                  const std::function<void(std::uint64_t, Entry&)>& visit) {
  for (auto& [key, block] : series.blocks) {
    std::uint64_t sequence = (key & kBlockMask) * kBlockEvents;
    for (Entry& entry : block.entries) {
      if (entry.unsettled()) visit(sequence, entry);
      ++sequence;
    }
  }
}

void EventJournal::begin_run() {
  for (Series* series : {&rows_, &retries_}) {
    each_unsettled(*series, [this](std::uint64_t, Entry& entry) {
      complete_since_ = std::max(complete_since_, entry.at);
      entry.stage = EventStage::none;
    });
  }
  ++run_;
}

void EventJournal::discarded(const std::set<std::pair<std::string, std::string>>& events) {
  for (Series* series : {&rows_, &retries_}) {
    for (auto& [key, block] : series->blocks) {
      for (Entry& entry : block.entries) {
        if (entry.stage != EventStage::dead_letter || entry.discarded) continue;
        const Texts texts = texts_of(block, entry);
        entry.discarded = events.contains({std::string(texts[0]), std::string(texts[2])});
      }
    }
  }
}

void EventJournal::producer_lost() {
  each_unsettled(rows_, [](std::uint64_t, Entry& entry) {
    if (entry.stage == EventStage::sent || entry.stage == EventStage::uncommitted) {
      entry.stage = EventStage::lost;
    }
  });
  // Forget interrupted dead-letter retries, so that their events still show as dead letters.
  each_unsettled(retries_, [](std::uint64_t, Entry& entry) { entry.stage = EventStage::none; });
}

void EventJournal::rejoined(const std::function<bool(std::uint64_t)>& awaits, bool committed,
                            WallTime now) {
  each_unsettled(rows_, [&](std::uint64_t sequence, Entry& entry) {
    if (awaits(sequence)) return;
    if (entry.stage == EventStage::held) {
      entry.stage = EventStage::none;
    } else if (committed) {
      settled(sequence, {}, now);
    } else {
      complete_since_ = std::max(complete_since_, entry.at);
      entry.stage = EventStage::none;
    }
  });
}

void EventJournal::drop_oldest(Series& series) {
  const auto& [key, block] = *series.blocks.begin();
  const std::size_t bytes = sizeof(Block) + block.text.capacity();
  complete_since_ = std::max(complete_since_, block.last_noted);
  series.bytes -= bytes;
  owner_.bytes_ -= bytes;
  series.cache[key % kCachedBlocks] = nullptr;
  series.blocks.erase(series.blocks.begin());
}

RecentEvent EventJournal::view(const Series& series, const Block& block, const Entry& entry) const {
  const Texts texts = texts_of(block, entry);
  return {.pipeline = pipeline_,
          .id = texts[0],
          .type = texts[1],
          .table = texts[2],
          .topic = texts[3],
          .stage = entry.stage,
          .reason = entry.reason,
          .retried = &series == &retries_,
          .discarded = entry.discarded,
          .place = {entry.partition, entry.offset},
          .at = entry.at,
          .number = entry.number,
          .key_hash = entry.key_hash,
          .age = attempts_ - entry.attempt};
}

std::vector<RecentEvent> EventJournal::select(const auto& wanted) const {
  std::vector<RecentEvent> attempts;
  for (const Series* series : {&rows_, &retries_, &filtered_}) {
    for (const auto& [key, block] : series->blocks) {
      for (const Entry& entry : block.entries) {
        if (entry.stage != EventStage::none && wanted(block, entry)) {
          attempts.push_back(view(*series, block, entry));
        }
      }
    }
  }
  return attempts;
}

std::vector<RecentEvent> EventJournal::find_key(std::string_view key) const {
  const std::size_t hash = std::hash<std::string_view>()(key);
  auto attempts = select([hash](const Block&, const Entry& each) { return each.key_hash == hash; });
  std::ranges::sort(attempts, std::greater(), &RecentEvent::age);
  return attempts;
}

std::vector<RecentEvent> EventJournal::find(std::string_view id) const {
  if (id.empty() || id.size() >= kTextBytesMax) return {};
  std::vector<RecentEvent> attempts = select([id](const Block& block, const Entry& entry) {
    return entry.sizes[0] == id.size() && texts_of(block, entry)[0] == id;
  });
  // Sort the publish attempts by completion number. A pending attempt has number 0, so the unsigned
  // `number - 1` wraps around and sorts it last.
  std::ranges::sort(attempts, {}, [](const RecentEvent& each) { return each.number - 1; });
  std::map<std::string_view, std::uint64_t> latest;
  for (const RecentEvent& each : attempts) latest[each.table] = each.number;
  std::erase_if(attempts, [&latest](const RecentEvent& each) {
    return each.stage != EventStage::delivered && each.number != latest[each.table];
  });
  return attempts;
}

std::optional<RecentEvent> EventJournal::oldest_unsettled() const {
  for (const auto& [key, block] : rows_.blocks) {
    for (const Entry& entry : block.entries) {
      if (entry.unsettled()) return view(rows_, block, entry);
    }
  }
  return std::nullopt;
}

EventJournal& RecentEvents::open(const std::string& pipeline, WallTime now) {
  return journals_.try_emplace(pipeline, *this, pipeline, now).first->second;
}

void RecentEvents::close(const std::string& pipeline) {
  if (const auto node = journals_.extract(pipeline)) {
    bytes_ -=
        node.mapped().rows_.bytes + node.mapped().retries_.bytes + node.mapped().filtered_.bytes;
  }
}

void RecentEvents::trim() {
  while (bytes_ > bytes_max_) {
    EventJournal* owner = &journals_.begin()->second;
    EventJournal::Series* largest = &owner->rows_;
    for (auto& [name, journal] : journals_) {
      for (EventJournal::Series* series : {&journal.rows_, &journal.retries_, &journal.filtered_}) {
        if (series->bytes <= largest->bytes) continue;
        owner = &journal;
        largest = series;
      }
    }
    owner->drop_oldest(*largest);
  }
}

void RecentEvents::each_settled(std::uint64_t after,
                                const std::function<void(const RecentEvent&)>& visit) const {
  for (const auto& [name, journal] : journals_) {
    for (const EventJournal::Series* series : {&journal.rows_, &journal.retries_}) {
      for (const auto& [key, block] : series->blocks) {
        if (block.last_number <= after) continue;
        for (const EventJournal::Entry& entry : block.entries) {
          if (entry.number > after) visit(journal.view(*series, block, entry));
        }
      }
    }
  }
}

}  // namespace outrider
