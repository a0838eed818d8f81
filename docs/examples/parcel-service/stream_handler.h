// The relay's handler: each event becomes an entry of the stream that its topic names.
//
// It knows Redis only by the interface Streams, so that a test needs no server.
#pragma once

#include <outrider/event_batch.h>

#include <exception>
#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace tracking {

struct StreamEntry {
  std::string_view stream;
  std::vector<std::pair<std::string_view, std::string_view>> fields;
};

class Streams {
 public:
  virtual ~Streams() = default;

  /// Returns once all entries are durable, in their order. If it throws, they may be there all the
  /// same.
  virtual void append(const std::vector<StreamEntry>& entries) = 0;
};

class StreamHandler {
 public:
  using Report = std::function<void(const std::string&)>;

  StreamHandler(Streams& streams, Report report) : streams_(streams), report_(std::move(report)) {}

  void operator()(const outrider::EventBatch& batch) const {
    std::vector<StreamEntry> entries;
    for (const outrider::RelayedEvent& event : batch) entries.push_back(entry_of(event));
    try {
      streams_.append(entries);
    } catch (const std::exception& error) {
      // No failure of Redis is an event's fault, so none may make a dead letter.
      report_(std::string("events wait for Redis: ") + error.what());
      throw outrider::RetryLater(error.what());
    }
  }

 private:
  static StreamEntry entry_of(const outrider::RelayedEvent& event) {
    StreamEntry entry{event.topic, {{"id", event.id}, {"type", event.type}}};
    if (event.key) entry.fields.emplace_back("key", *event.key);
    if (event.payload) entry.fields.emplace_back("payload", *event.payload);
    return entry;
  }

  Streams& streams_;
  Report report_;
};

}  // namespace tracking
