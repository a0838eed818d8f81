#include "sinks/kafka/checkpoints/position_topic_place.h"

#include <unistd.h>

#include <chrono>
#include <string>
#include <utility>

#include "base/loop/event_loop.h"
#include "core/checkpoint/position_record.h"
#include "sinks/kafka/checkpoints/position_reader.h"
#include "sinks/kafka/checkpoints/position_writer.h"

namespace outrider {
namespace {

constexpr std::chrono::seconds kPositionReadTimeout{15};
constexpr std::chrono::seconds kForgetTimeout{30};
constexpr std::chrono::seconds kForgetReadLimit{3'600};
/// A relay whose slot moves saves its position about once a second.
constexpr unsigned kWatchSeconds = 3;

Result<PositionSearch> read_newest(const ProducerSettings& settings, const SlotIdentity& identity) {
  return read_position(settings, PositionSearch(identity, settings.source_name), kForgetReadLimit);
}

tl::unexpected<Error> in_use(const StoredPosition& stored, const std::string& how) {
  return fail(ErrorKind::configuration,
              "the position of slot \"" + stored.identity.slot + "\" in database \"" +
                  stored.identity.database + "\" " + how + ": nothing was forgotten",
              "if two servers share these names, give this one a source.name and forget nothing; "
              "if the relay of the old server is gone for good, add --force",
              "POSITION_IN_USE");
}

/// Fails if the checkpoint is still being written, or is of another server than `identity` and its
/// relay has not stopped. The system identifier is empty if it is not known.
Result<> check_position_unused(const ProducerSettings& settings, const SlotIdentity& identity) {
  OUTRIDER_TRY(const PositionSearch search, read_newest(settings, identity));
  const auto checkpoint = search.checkpoint();
  // An unnamed checkpoint stays where it is, and no relay can use an unreadable one.
  if (!search.has_own() || !checkpoint || !*checkpoint) return {};
  const StoredPosition& stored = **checkpoint;
  OUTRIDER_TRY(const PositionSearch marker,
               read_newest(settings, marker_identity(stored.identity)));
  const bool unmarked = marker.own_is_tombstone();
  if (unmarked && marker.end_offset() > search.end_offset()) return {};
  const bool may_run = marker.has_own() && !unmarked;
  if (may_run && !identity.system_id.empty() && stored.identity.system_id != identity.system_id) {
    return in_use(stored, "belongs to another server (system identifier " +
                              stored.identity.system_id + "), whose relay runs or was killed");
  }
  sleep(kWatchSeconds);
  OUTRIDER_TRY(const PositionSearch later, read_newest(settings, identity));
  if (later.end_offset() == search.end_offset()) return {};
  return in_use(stored,
                "is still being written, by a relay of system " + stored.identity.system_id);
}

class PositionTopicPlace final : public CheckpointPlace {
 public:
  explicit PositionTopicPlace(ProducerSettings settings) : settings_(std::move(settings)) {}

  Result<std::optional<StoredPosition>> read(const SlotIdentity& identity) override {
    return read_before(identity, std::nullopt);
  }

  // Kafka has no conditional write. So the record that each write has covered is read afterwards,
  // and if it is not the expected one, it is written again with the amendment.
  Result<> amend(const SlotIdentity& identity, const Amendment& amendment) override {
    OUTRIDER_TRY(std::optional<StoredPosition> stored, read(identity));
    if (!stored) return {};
    std::string expected = record_of(*stored);
    if (!amendment(*stored)) return {};
    for (int attempt = 0; attempt < kAmendmentsMax; ++attempt) {
      const std::string written = record_of(*stored);
      OUTRIDER_TRY(const std::int64_t offset, write(stored->identity, written));
      OUTRIDER_TRY(stored, read_before(identity, offset));
      // The producer may have written its record twice.
      if (!stored || record_of(*stored) == expected || record_of(*stored) == written) return {};
      amendment(*stored);
      expected = written;
    }
    return fail(amendments_overtaken());
  }

  Result<> check_unused(const SlotIdentity& identity) override {
    return check_position_unused(settings_, identity);
  }

  // After pg_upgrade, on another database or another Kafka cluster the stored position is right to
  // disagree with the slot. A tombstone makes the next start adopt the slot as it is. Two servers
  // with the same names share a key, so no relay may depend on the checkpoint.
  Result<> forget(const SlotIdentity& identity, bool force) override {
    if (!force) {
      OUTRIDER_TRY(check_position_unused(settings_, identity));
    }
    const std::string key = encode_position_key(identity, settings_.source_name);
    OUTRIDER_TRY(const auto writer, PositionWriter::create(nullptr, settings_, key, std::nullopt));
    Result<> written = writer->wait(std::chrono::steady_clock::now() + kForgetTimeout);
    if (!written && written.error().kind == ErrorKind::transient) {
      written.error().hint = "check that the topic can be written to, then run the command again";
    }
    return written;
  }

 private:
  static std::string record_of(const StoredPosition& position) {
    return encode_position(position, position.written_at.value_or(WallTime()));
  }

  /// Returns the record's offset.
  Result<std::int64_t> write(const SlotIdentity& identity, const std::string& record) const {
    const std::string key = encode_position_key(identity, settings_.source_name);
    OUTRIDER_TRY(const auto writer, PositionWriter::create(nullptr, settings_, key, record));
    OUTRIDER_TRY(writer->wait(std::chrono::steady_clock::now() + kForgetTimeout));
    return writer->offset();
  }

  Result<std::optional<StoredPosition>> read_before(const SlotIdentity& identity,
                                                    std::optional<std::int64_t> end) const {
    const SystemClock clock;
    OUTRIDER_TRY(const auto loop, EventLoop::create());
    OUTRIDER_TRY(const auto reader,
                 PositionReader::create(loop.get(), settings_,
                                        PositionSearch(identity, settings_.source_name),
                                        PositionRead::committed_if_needed, end));
    MonoTime until = clock.now().mono + kPositionReadTimeout;
    while (true) {
      OUTRIDER_TRY(const bool done, reader->drive());
      if (done) {
        return reader->search().checkpoint();
      }
      if (reader->take_progress()) {
        until = clock.now().mono + kPositionReadTimeout;
      }
      const bool is_interrupted = loop->take_signals().stop > 0;
      if (clock.now().mono >= until && !is_interrupted && reader->awaits_transaction()) {
        return fail(ErrorKind::transient,
                    "an open Kafka transaction hides the checkpoint of slot \"" + identity.slot +
                        "\", as after a relay was killed",
                    "no event is lost: run the command again when Kafka has aborted it, after "
                    "delivery.transaction_timeout_ms; if it outlasts that, see "
                    "kafka-transactions.sh find-hanging",
                    kOpenTransactionCode);
      }
      if (clock.now().mono >= until || is_interrupted) {
        return fail(ErrorKind::transient,
                    "what the relay has noted about slot \"" + identity.slot +
                        "\" could not be read: " + reader->wait_reason(),
                    "see that kafka.bootstrap_servers can be reached, then run the command again");
      }
      loop->wait(reader->has_more() ? MonoTime{} : until);
    }
  }

  const ProducerSettings settings_;
};

}  // namespace

std::unique_ptr<CheckpointPlace> make_position_topic_place(ProducerSettings settings) {
  return std::make_unique<PositionTopicPlace>(std::move(settings));
}

}  // namespace outrider
