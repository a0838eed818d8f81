#include "commands/verify/topic_scan.h"

#include <algorithm>
#include <map>
#include <utility>

#include "sinks/kafka/client/errors.h"

namespace outrider::verify {
namespace {

/// If no record arrives for this long, librdkafka may have paused fetching, so the scan wakes it.
constexpr std::chrono::milliseconds kFetchLull{2};

Result<> view_message(const rd_kafka_message_t& message, KafkaRecord& record) {
  record.topic = rd_kafka_topic_name(message.rkt);
  record.key = nullable_bytes(message.key, message.key_len);
  record.value = nullable_bytes(message.payload, message.len);
  record.timestamp_ms = rd_kafka_message_timestamp(&message, nullptr);
  record.headers.clear();
  rd_kafka_headers_t* headers = nullptr;
  rd_kafka_resp_err_t code = message.err;
  if (code == RD_KAFKA_RESP_ERR_NO_ERROR) code = rd_kafka_message_headers(&message, &headers);
  if (code == RD_KAFKA_RESP_ERR__NOENT) return {};
  if (code != RD_KAFKA_RESP_ERR_NO_ERROR) {
    return fail(kafka_error(code, "cannot read topic \"" + std::string(record.topic) + "\""));
  }
  for (std::size_t i = 0; i < rd_kafka_header_cnt(headers); ++i) {
    const char* name = nullptr;
    const void* value = nullptr;
    std::size_t size = 0;
    rd_kafka_header_get_all(headers, i, &name, &value, &size);
    record.headers.push_back({name, nullable_bytes(value, size)});
  }
  return {};
}

class TopicScan {
 public:
  TopicScan(const Options& options, KafkaReader& client, Activity& activity,
            const RecordVisitor& visit, bool finds_markers = false)
      : options_(options),
        client_(client),
        activity_(activity),
        visit_(visit),
        finds_markers_(finds_markers) {}
  ~TopicScan() { stop_all(); }
  TopicScan(const TopicScan&) = delete;
  TopicScan& operator=(const TopicScan&) = delete;

  Result<std::vector<TopicState>> run(const std::vector<std::string>& names,
                                      const std::vector<std::int64_t>& since_ms = {}) {
    for (std::size_t i = 0; i < names.size(); ++i) {
      OUTRIDER_TRY(look_up(names[i], i < since_ms.size() ? since_ms[i] : kUnknownTime));
    }
    std::uint64_t offsets = 0;
    for (auto& [place, cursor] : cursors_) {
      if (rd_kafka_consume_start_queue(cursor.topic, place.second, cursor.start,
                                       client_.instance().queue()) != 0) {
        return fail(kafka_error(rd_kafka_last_error(), cannot_read(place)));
      }
      cursor.reading = true;
      ++reading_;
      offsets += static_cast<std::uint64_t>(std::max<std::int64_t>(cursor.end - cursor.start, 0));
    }
    activity_.begin(names.size() == 1 ? "reading topic " + names.front()
                                      : "reading " + std::to_string(names.size()) + " topics",
                    offsets);
    OUTRIDER_TRY(consume());
    stop_all();
    std::vector<TopicState> states;
    for (const std::string& name : names) {
      OUTRIDER_TRY(states.emplace_back(), state_of(name));
    }
    return states;
  }

  /// The topics of which the scan left out older records.
  const std::set<std::string_view>& shortened() const { return shortened_; }

  bool has_read(std::string_view topic, RecordPlace place) const {
    const auto found = cursors_.find({topic, place.partition});
    return found != cursors_.end() && place.offset >= found->second.start &&
           place.offset < found->second.next;
  }

 private:
  using Place = std::pair<std::string_view, std::int32_t>;  ///< A topic name and partition number.

  struct Cursor {
    rd_kafka_topic_t* topic = nullptr;
    std::int32_t partition = 0;
    std::int64_t start = 0;
    std::int64_t end = 0;
    bool end_is_final = false;
    bool reading = false;
    /// True if the consumer is at the last stable offset, and must wait for a transaction to end.
    bool at_stable_end = false;
    std::int64_t records = 0;
    std::int64_t first_time_ms = 0;
    std::optional<std::int64_t> first_gap = {};  ///< The first offset that had no record.
    std::int64_t next = 0;
    std::int64_t latest_time_ms = 0;
    bool has_gaps = false;
    std::optional<std::int64_t> gaps_until_ms = {};
  };

  static std::string cannot_read(const Place& place) {
    return "cannot read partition " + std::to_string(place.second) + " of topic \"" +
           std::string(place.first) + "\"";
  }

  Result<> look_up(const std::string& name, std::int64_t since_ms) {
    rd_kafka_topic_t* topic =
        rd_kafka_topic_new(client_.instance().client(), name.c_str(), nullptr);
    if (topic == nullptr) return fail(kafka_error(rd_kafka_last_error(), cannot_read({name, 0})));
    handles_.emplace_back(topic);
    OUTRIDER_TRY(const std::int32_t count, client_.partition_count(topic));
    if (count == 0) return {};
    OUTRIDER_TRY(auto starts, client_.offsets(name, count, RD_KAFKA_OFFSET_BEGINNING));
    OUTRIDER_TRY(const auto ends, client_.offsets(name, count, RD_KAFKA_OFFSET_END));
    if (since_ms > kClockSkewMs) {
      OUTRIDER_TRY(const auto sought, client_.offsets(name, count, since_ms - kClockSkewMs));
      for (std::size_t i = 0; i < starts.size(); ++i) {
        const std::int64_t start = sought[i] < 0 ? ends[i] : std::min(sought[i], ends[i]);
        if (start <= starts[i]) continue;
        starts[i] = start;
        shortened_.insert(name);
      }
    }
    for (std::size_t i = 0; i < starts.size(); ++i) {
      const auto partition = static_cast<std::int32_t>(i);
      cursors_[{name, partition}] = {.topic = topic,
                                     .partition = partition,
                                     .start = starts[i],
                                     .end = ends[i],
                                     .next = starts[i]};
    }
    return {};
  }

  Result<> consume() {
    MonoTime progress_at = activity_.now().mono;
    const Cursor* last_read = nullptr;
    while (reading_ > 0) {
      OUTRIDER_TRY(const Cursor* moved, take_events());
      const MonoTime now = activity_.now().mono;
      if (moved != nullptr) {
        last_read = moved;
        progress_at = now;
      } else if (last_read != nullptr) {
        client_.resume_fetching(rd_kafka_topic_name(last_read->topic), last_read->partition);
        last_read = nullptr;
      } else if (const Place* stalled = unfinished()) {
        if (now - progress_at >= std::chrono::seconds(options_.timeout_seconds)) {
          return client_.timed_out(cannot_read(*stalled));
        }
      } else if (now - progress_at >= std::chrono::seconds(options_.wait_seconds)) {
        break;
      }
      OUTRIDER_TRY(activity_.wait(now + kFetchLull));
    }
    return {};
  }

  /// Returns a partition that still has readable records, or null.
  const Place* unfinished() const {
    for (const auto& [place, cursor] : cursors_) {
      if (cursor.reading && !cursor.at_stable_end) return &place;
    }
    return nullptr;
  }

  /// Handles the consumer's pending events. Returns the cursor of the last partition that advanced,
  /// or null.
  Result<const Cursor*> take_events() {
    const Cursor* moved = nullptr;
    while (const EventHandle event = client_.instance().poll()) {
      const rd_kafka_event_type_t type = rd_kafka_event_type(event.get());
      if (type == RD_KAFKA_EVENT_FETCH) {
        const std::int64_t position = position_before(event.get());
        while (const rd_kafka_message_t* message = rd_kafka_event_message_next(event.get())) {
          OUTRIDER_TRY(view_message(*message, record_));
          if (Cursor* cursor = open_cursor({record_.topic, message->partition})) {
            note_gap(*cursor, message->offset, position);
            OUTRIDER_TRY(take_record(*cursor, message->offset));
            moved = cursor;
          }
        }
      } else if (rd_kafka_event_error(event.get()) == RD_KAFKA_RESP_ERR__PARTITION_EOF) {
        const PartitionHandle end(rd_kafka_event_topic_partition(event.get()));
        if (Cursor* cursor = end ? open_cursor({end->topic, end->partition}) : nullptr) {
          cursor->at_stable_end = true;
          note_gap(*cursor, end->offset, position_before(event.get()));
          skip_to(*cursor, end->offset);
          moved = cursor;
        }
      } else if (type == RD_KAFKA_EVENT_ERROR) {
        OUTRIDER_TRY(client_.take_error(event.get()));
      }
    }
    return moved;
  }

  /// Returns the consumer's position in the partition of a fetch event. The position advances over
  /// transaction markers but not over compacted offsets, so it shows which of them caused an offset
  /// gap. Call this before taking the event's record, which moves the position again.
  std::int64_t position_before(rd_kafka_event_t* event) {
    const PartitionHandle at(finds_markers_ ? rd_kafka_event_topic_partition(event) : nullptr);
    if (!at) return RD_KAFKA_OFFSET_INVALID;
    const PartitionListHandle list(rd_kafka_topic_partition_list_new(1));
    const auto* entry = rd_kafka_topic_partition_list_add(list.get(), at->topic, at->partition);
    rd_kafka_position(client_.instance().client(), list.get());
    return entry->offset;
  }

  static void note_gap(Cursor& cursor, std::int64_t offset, std::int64_t position) {
    const bool is_marker = offset == cursor.next + 1 && position == offset;
    if (offset <= cursor.next || is_marker) return;
    cursor.has_gaps = true;
    cursor.gaps_until_ms.reset();
  }

  Cursor* open_cursor(const Place& place) {
    const auto found = cursors_.find(place);
    if (found == cursors_.end() || !found->second.reading) return nullptr;
    Cursor& cursor = found->second;
    // Extend the scan's end offset to the high watermark, which is known after the first fetch. The
    // earlier offset query returned only the last stable offset.
    if (!std::exchange(cursor.end_is_final, true)) {
      std::int64_t low = 0;
      std::int64_t high = 0;
      rd_kafka_get_watermark_offsets(client_.instance().client(), rd_kafka_topic_name(cursor.topic),
                                     cursor.partition, &low, &high);
      cursor.end = std::max(cursor.end, high);
    }
    return &cursor;
  }

  Result<> take_record(Cursor& cursor, std::int64_t offset) {
    if (offset < cursor.next) return {};  // Skip records refetched after a leader change.
    cursor.at_stable_end = false;
    if (cursor.records++ == 0) cursor.first_time_ms = record_.timestamp_ms;
    cursor.latest_time_ms = std::max(cursor.latest_time_ms, record_.timestamp_ms);
    if (cursor.has_gaps && !cursor.gaps_until_ms && cursor.latest_time_ms > 0) {
      cursor.gaps_until_ms = cursor.latest_time_ms;
    }
    OUTRIDER_TRY(visit_(record_, {cursor.partition, offset}));
    skip_to(cursor, offset);
    if (++cursor.next >= cursor.end) stop(cursor);
    return activity_.advance();
  }

  void skip_to(Cursor& cursor, std::int64_t offset) {
    if (offset > cursor.next) {
      if (!cursor.first_gap) cursor.first_gap = cursor.next;
      cursor.next = offset;
    }
    if (cursor.next >= cursor.end) stop(cursor);
  }

  void stop(Cursor& cursor) {
    if (!std::exchange(cursor.reading, false)) return;
    rd_kafka_consume_stop(cursor.topic, cursor.partition);
    --reading_;
  }

  void stop_all() {
    for (auto& [place, cursor] : cursors_) stop(cursor);
  }

  Result<TopicState> state_of(const std::string& name) {
    TopicState state;
    state.name = name;
    std::int32_t count = 0;
    while (cursors_.contains({name, count})) ++count;
    if (count == 0) return state;
    OUTRIDER_TRY(state.policy, client_.policy(name));
    // Query the start offsets again: retention may have deleted records before the scan read them.
    OUTRIDER_TRY(const auto starts, client_.offsets(name, count, RD_KAFKA_OFFSET_BEGINNING));
    for (std::size_t i = 0; i < starts.size(); ++i) {
      const Cursor& cursor = cursors_.at({name, static_cast<std::int32_t>(i)});
      const bool overtaken = cursor.first_gap && *cursor.first_gap < starts[i];
      PartitionState& partition = state.partitions.emplace_back();
      partition.trimmed = cursor.start > 0 || overtaken;
      partition.has_gaps = cursor.has_gaps;
      partition.gaps_until_ms = cursor.gaps_until_ms;
      partition.blocked = cursor.next < cursor.end;
      if (cursor.first_time_ms > 0 && !overtaken) partition.first_time_ms = cursor.first_time_ms;
    }
    return state;
  }

  const Options& options_;
  KafkaReader& client_;
  Activity& activity_;
  const RecordVisitor& visit_;
  /// If set, transaction markers do not count as offset gaps. Detecting them costs time for each
  /// record.
  const bool finds_markers_;
  std::vector<TopicHandle> handles_;
  /// The read state of each partition. The caller owns the topic names in the keys.
  std::map<Place, Cursor> cursors_;
  std::set<std::string_view> shortened_;
  std::size_t reading_ = 0;
  KafkaRecord record_;
};

}  // namespace

Result<std::vector<TopicState>> scan_topics(const std::vector<std::string>& topics,
                                            const Options& options, KafkaReader& client,
                                            Activity& activity, const RecordVisitor& visit,
                                            const Shortcut& shortcut) {
  TopicScan recent(options, client, activity, visit);
  OUTRIDER_TRY(std::vector<TopicState> states, recent.run(topics, shortcut.since_ms));
  if (recent.shortened().empty()) return states;
  OUTRIDER_TRY(std::set<std::uint32_t> lacking, shortcut.lacking());
  std::erase_if(lacking, [&](std::uint32_t i) { return !recent.shortened().contains(topics[i]); });
  if (lacking.empty()) return states;
  std::vector<std::string> names;
  for (const std::uint32_t index : lacking) names.push_back(topics[index]);
  const RecordVisitor visit_new = [&](const KafkaRecord& record, RecordPlace place) {
    return recent.has_read(record.topic, place) ? Result<>() : visit(record, place);
  };
  OUTRIDER_TRY(auto whole, TopicScan(options, client, activity, visit_new).run(names));
  auto next = whole.begin();
  for (const std::uint32_t index : lacking) states[index] = std::move(*next++);
  return states;
}

Result<> rule_out_transactions(std::vector<TopicState>& topics, const ProducerSettings& settings,
                               const Options& options, Activity& activity) {
  const auto is_unclear = [](const PartitionState& partition) {
    return partition.has_gaps && !partition.blocked;
  };
  const RecordVisitor ignore = [](const KafkaRecord&, RecordPlace) { return Result<>(); };
  std::unique_ptr<KafkaReader> client;
  for (TopicState& topic : topics) {
    if (std::ranges::none_of(topic.partitions, is_unclear)) continue;
    if (!client) {
      OUTRIDER_TRY(client, KafkaReader::connect(settings, options, activity,
                                                KafkaReader::Reads::aborted_too));
    }
    OUTRIDER_TRY(const auto again,
                 TopicScan(options, *client, activity, ignore, true).run({topic.name}));
    const std::vector<PartitionState>& whole = again.front().partitions;
    for (std::size_t i = 0; i < std::min(topic.partitions.size(), whole.size()); ++i) {
      // Replace the partition's whole state with the result of rereading it, not only has_gaps:
      // offset gaps may have vanished because retention has since deleted that part of the log.
      if (is_unclear(topic.partitions[i])) topic.partitions[i] = whole[i];
    }
  }
  return {};
}

}  // namespace outrider::verify
