// What the harness needs that must not cost the machine much: a consumer that judges, and a load.
//
//   probe audit FIRST COUNT KEYS BROKERS TOPIC…   reads the topics to their end
//   probe live  FIRST COUNT KEYS BROKERS TOPIC…   writes COUNT events meanwhile and times each
//   probe sustained …                             writes them, then times each by its append
//   probe write FIRST COUNT KEYS BROKERS TOPIC…   writes them, and does not look at Kafka
//
// OUTBOX_DSN, RATE, WRITERS, TRANSACTION_ROWS, WARM_UP (events that are not timed), LEAD_IN (those
// of them that come slowly, before the load starts) and PAYLOAD_BYTES come from the environment.
// Each prints one line of JSON; its exit code is 0.
#include <algorithm>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <string>
#include <string_view>
#include <vector>

#include "bench/ledger.h"
#include "bench/topic_reader.h"
#include "bench/writers.h"

namespace outrider::bench {
namespace {

constexpr std::int64_t kNsPerSecond = 1'000'000'000;
/// What is missing after so long a silence is lost; a relay that is only slow takes its time.
constexpr std::int64_t kSilenceNs = 30 * kNsPerSecond;

struct Job {
  std::uint64_t first = 0;
  std::uint64_t count = 0;
  std::uint64_t keys = 0;
  std::string brokers;
  std::vector<std::string> topics;
};

std::uint64_t setting(const char* name, std::uint64_t otherwise) {
  const char* value = std::getenv(name);
  return value == nullptr ? otherwise : std::strtoull(value, nullptr, 10);
}

void print_ledger(const Ledger& ledger) {
  std::printf(
      "{\"arrived\":%llu,\"lost\":%llu,\"duplicates\":%llu,\"foreign\":%llu,"
      "\"wrong_keys\":%llu,\"inversions\":%llu",
      static_cast<unsigned long long>(ledger.arrived()),
      static_cast<unsigned long long>(ledger.lost()),
      static_cast<unsigned long long>(ledger.duplicates()),
      static_cast<unsigned long long>(ledger.foreign()),
      static_cast<unsigned long long>(ledger.wrong_keys()),
      static_cast<unsigned long long>(ledger.inversions()));
}

/// By the broker's append times: the whole, and the middle 80 % of the records.
void audit(const Job& job) {
  TopicReader reader(job.brokers, job.topics, TopicReader::From::beginning);
  Ledger ledger(job.first, job.count, job.keys);
  std::vector<std::int64_t> times;
  times.reserve(job.count);
  std::uint64_t bytes = 0;
  while (!reader.at_end()) {
    reader.poll(1'000, [&](const SeenRecord& record) {
      ledger.take(record.topic, record.key, record.payload);
      times.push_back(record.timestamp_ms);
      bytes += record.payload.size();
    });
  }
  std::sort(times.begin(), times.end());
  const auto at = [&](double share) {
    return times.empty()
               ? 0
               : times[static_cast<std::size_t>(share * static_cast<double>(times.size() - 1))];
  };
  print_ledger(ledger);
  std::printf(",\"bytes\":%llu,\"first_ms\":%lld,\"last_ms\":%lld,\"middle_ms\":%lld}\n",
              static_cast<unsigned long long>(bytes), static_cast<long long>(at(0)),
              static_cast<long long>(at(1)), static_cast<long long>(at(0.9) - at(0.1)));
}

/// `delays` is sorted.
void print_delays(const std::vector<std::int64_t>& delays) {
  const auto at = [&](double share) {
    if (delays.empty()) return 0.0;
    const auto place = static_cast<std::size_t>(share * static_cast<double>(delays.size() - 1));
    return static_cast<double>(delays[place]) / 1e6;
  };
  std::printf(
      ",\"timed\":%zu,\"p50_ms\":%.3f,\"p95_ms\":%.3f,\"p99_ms\":%.3f,\"p999_ms\":%.3f,"
      "\"max_ms\":%.3f",
      delays.size(), at(0.50), at(0.95), at(0.99), at(0.999), at(1));
}

Load load_of(const Job& job) {
  Load load;
  const char* dsn = std::getenv("OUTBOX_DSN");
  load.dsn = dsn == nullptr ? "" : dsn;
  load.first = job.first;
  load.count = job.count;
  load.keys = job.keys;
  load.rate = setting("RATE", load.rate);
  load.lead_in = setting("LEAD_IN", load.lead_in);
  load.writers = setting("WRITERS", load.writers);
  load.transaction_rows = setting("TRANSACTION_ROWS", load.transaction_rows);
  load.payload_bytes = setting("PAYLOAD_BYTES", load.payload_bytes);
  return load;
}

/// The last member of the line: events a second, without the first ones.
void print_rate(const Writers& writers, const Job& job, std::uint64_t without) {
  const std::int64_t took =
      writers.committed_ns(job.first + job.count - 1) - writers.committed_ns(job.first + without);
  std::printf("\"written_per_s\":%.0f}\n",
              static_cast<double>(job.count - without) * 1e9 /
                  static_cast<double>(std::max<std::int64_t>(took, 1)));
}

void write(const Job& job) {
  Writers writers(load_of(job));
  writers.start();
  writers.join();
  std::printf("{");
  print_rate(writers, job, 0);
}

/// From commit to the broker's log, which keeps whole milliseconds, for each event.
std::vector<std::int64_t> times_to_broker(const Writers& writers, const Job& job,
                                          const std::vector<std::int64_t>& appended_ms) {
  const std::chrono::nanoseconds wall = std::chrono::system_clock::now().time_since_epoch();
  const std::int64_t clocks_apart = wall.count() - now_ns();
  std::vector<std::int64_t> delays;
  for (std::uint64_t i = 0; i < job.count; ++i) {
    const std::int64_t appended = appended_ms[i] * 1'000'000 + 500'000 - clocks_apart;
    delays.push_back(appended - writers.committed_ns(job.first + i));
  }
  return delays;
}

/// The delays of the events after the warm-up, sorted.
std::vector<std::int64_t> timed(std::vector<std::int64_t> delays, std::uint64_t warm_up) {
  delays.erase(delays.begin(), delays.begin() + static_cast<std::ptrdiff_t>(warm_up));
  std::sort(delays.begin(), delays.end());
  return delays;
}

/// The slowest event from the sudden start of the load to the end of the warm-up.
void print_onset(const std::vector<std::int64_t>& delays, std::uint64_t warm_up) {
  std::int64_t slowest = 0;
  for (std::uint64_t i = setting("LEAD_IN", 0); i < warm_up; ++i) {
    slowest = std::max(slowest, delays[i]);
  }
  std::printf(",\"onset_ms\":%.3f", static_cast<double>(slowest) / 1e6);
}

/// No consumer runs beside the load, nor for a second after it, so the cores are the relay's.
void sustained(const Job& job) {
  Writers writers(load_of(job));
  writers.start();
  writers.join();
  const std::int64_t ended_ns = now_ns();
  std::this_thread::sleep_for(std::chrono::seconds(1));
  TopicReader reader(job.brokers, job.topics, TopicReader::From::beginning);
  Ledger ledger(job.first, job.count, job.keys);
  std::vector<std::int64_t> appended_ms(job.count);
  for (std::int64_t moved_ns = now_ns(); !ledger.complete() && now_ns() - moved_ns < kSilenceNs;) {
    const std::size_t records = reader.poll(100, [&](const SeenRecord& record) {
      if (ledger.take(record.topic, record.key, record.payload)) {
        appended_ms[ledger.number() - job.first] = record.timestamp_ms;
      }
    });
    if (records > 0) moved_ns = now_ns();
  }
  const std::uint64_t warm_up = std::min(setting("WARM_UP", 0), job.count - 1);
  const std::vector<std::int64_t> delays = times_to_broker(writers, job, appended_ms);
  print_ledger(ledger);
  print_delays(timed(delays, warm_up));
  print_onset(delays, warm_up);
  std::printf(",\"began_s\":%.3f,\"ended_s\":%.3f,",
              static_cast<double>(writers.committed_ns(job.first + warm_up)) / 1e9,
              static_cast<double>(ended_ns) / 1e9);
  print_rate(writers, job, warm_up);
}

void live(const Job& job) {
  TopicReader reader(job.brokers, job.topics, TopicReader::From::end);
  Ledger ledger(job.first, job.count, job.keys);
  std::vector<std::int64_t> arrived(job.count);
  std::vector<std::int64_t> appended_ms(job.count);
  // Time for the consumer's first question, so that it stands at the end of the topics.
  reader.poll(500, [](const SeenRecord&) {});
  Writers writers(load_of(job));
  writers.start();
  std::int64_t moved_ns = now_ns();
  while (!ledger.complete()) {
    reader.poll(100, [&](const SeenRecord& record) {
      const std::int64_t now = now_ns();
      moved_ns = now;
      if (ledger.take(record.topic, record.key, record.payload)) {
        arrived[ledger.number() - job.first] = now;
        appended_ms[ledger.number() - job.first] = record.timestamp_ms;
      }
    });
    if (writers.finished() && now_ns() - moved_ns > kSilenceNs) break;
  }
  writers.join();
  const std::uint64_t warm_up = std::min(setting("WARM_UP", 0), job.count - 1);
  std::vector<std::int64_t> delays;
  // An event that never arrived has no true delay, but then the run has no figure either.
  for (std::uint64_t i = 0; i < job.count; ++i) {
    delays.push_back(arrived[i] - writers.committed_ns(job.first + i));
  }
  print_ledger(ledger);
  print_delays(timed(delays, warm_up));
  print_onset(delays, warm_up);
  delays = timed(times_to_broker(writers, job, appended_ms), warm_up);
  std::printf(",\"appended_p50_ms\":%.1f,", static_cast<double>(delays[delays.size() / 2]) / 1e6);
  print_rate(writers, job, warm_up);
}

}  // namespace
}  // namespace outrider::bench

int main(int argc, char** argv) {
  using namespace outrider::bench;
  if (argc < 7) {
    std::fprintf(stderr,
                 "usage: probe audit|live|sustained|write FIRST COUNT KEYS BROKERS TOPIC…\n");
    return 64;
  }
  Job job;
  job.first = std::strtoull(argv[2], nullptr, 10);
  job.count = std::strtoull(argv[3], nullptr, 10);
  job.keys = std::strtoull(argv[4], nullptr, 10);
  job.brokers = argv[5];
  job.topics.assign(argv + 6, argv + argc);
  const std::string_view what = argv[1];
  if (what == "live") {
    live(job);
  } else if (what == "sustained") {
    sustained(job);
  } else if (what == "write") {
    write(job);
  } else {
    audit(job);
  }
  return 0;
}
