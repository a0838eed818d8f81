// Unit tests of the handler. They start neither Redis nor PostgreSQL, and need no relay.
#include "stream_handler.h"

#include <outrider/event_batch_testing.h>

#include <exception>
#include <iostream>
#include <optional>
#include <stdexcept>
#include <string>
#include <vector>

namespace {

using Answer = outrider::HandlerAnswer::Kind;
using Lines = std::vector<std::string>;

void expect(bool holds, const std::string& what) {
  if (!holds) throw std::logic_error("expected " + what);
}

struct FakeStreams final : tracking::Streams {
  void append(const std::vector<tracking::StreamEntry>& entries) override {
    if (is_down) throw std::runtime_error("Connection refused");
    for (const tracking::StreamEntry& entry : entries) {
      std::string& line = lines.emplace_back(entry.stream);
      for (const auto& [name, value] : entry.fields) {
        line.append(" ").append(name).append("=").append(value);
      }
    }
  }

  bool is_down = false;
  Lines lines;
};

struct Fixture {
  FakeStreams redis;
  Lines reports;
  tracking::StreamHandler handler{redis,
                                  [this](const std::string& line) { reports.push_back(line); }};
};

outrider::TestEvent scan(const std::string& id, const std::string& parcel) {
  outrider::TestEvent event{"ParcelScanned", parcel, "oslo"};
  event.id = id;
  event.topic = "scans";
  return event;
}

void a_batch_becomes_entries_in_its_order(Fixture& test) {
  outrider::TestBatch batch({scan("2", "p17"), scan("1", "p18")});
  expect(batch.serve(test.handler).kind == Answer::done, "the batch to be done");
  expect(test.redis.lines == Lines{"scans id=2 type=ParcelScanned key=p17 payload=oslo",
                                   "scans id=1 type=ParcelScanned key=p18 payload=oslo"},
         "an entry for each event");
}

void an_entry_has_no_field_for_what_its_event_lacks(Fixture& test) {
  outrider::TestEvent bare = scan("1", "p17");
  bare.key = bare.payload = std::nullopt;
  outrider::TestBatch({bare}).serve(test.handler);
  expect(test.redis.lines == Lines{"scans id=1 type=ParcelScanned"}, "only an id and a type");
}

void events_wait_for_redis_and_become_no_dead_letters(Fixture& test) {
  outrider::TestBatch batch({scan("1", "p17")});
  test.redis.is_down = true;
  expect(batch.serve(test.handler).kind == Answer::retry_later, "the event to be asked for again");
  expect(test.reports == Lines{"events wait for Redis: Connection refused"}, "the cause");

  test.redis.is_down = false;
  expect(batch.serve(test.handler).kind == Answer::done, "the second attempt to succeed");
  expect(test.redis.lines.size() == 1, "one entry");
}

}  // namespace

int main() {
  try {
    for (const auto run :
         {a_batch_becomes_entries_in_its_order, an_entry_has_no_field_for_what_its_event_lacks,
          events_wait_for_redis_and_become_no_dead_letters}) {
      Fixture test;
      run(test);
    }
  } catch (const std::exception& error) {
    std::cerr << error.what() << '\n';
    return 1;
  }
  std::cout << "the handler's tests have passed\n";
}
