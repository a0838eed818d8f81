// PairSink is one relay's Kafka producer and checkpoint store. Its requests wait in a queue, so
// those of a frozen relay arrive late. The real search reads the position topic.
#pragma once

#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/parse_number.h"
#include "core/checkpoint/position_record.h"
#include "core/checkpoint/tenure_numbers.h"
#include "core/checkpoint/witness.h"
#include "core/ports/checkpoint_store.h"
#include "core/ports/sink.h"
#include "sim/pair/pair_source.h"
#include "sinks/kafka/checkpoints/position_search.h"

namespace outrider::sim::pair {

class PairSink final : public EventSink, public CheckpointStore, public Transactional {
 public:
  PairSink(Servers& servers, const PairSource& source, std::string writer)
      : servers_(servers), kafka_(servers.kafka), source_(source), writer_(std::move(writer)) {}

  /// The network's part. The relay hears of the outcome in its next turn.
  void carry_requests() {
    while (!producer_.requests.empty() && servers_.happens(0.6)) {
      const auto request = std::move(producer_.requests.front());
      producer_.requests.pop_front();
      request();
    }
  }

  Result<> drive(Now now) override {
    if (!is_open()) return {};
    if (!kafka_.is_exactly_once) {
      if (const std::optional<Lsn> lsn = book_.due(now.mono)) write_ahead(*lsn, now);
    } else if (const auto marked = std::exchange(producer_.marked, std::nullopt)) {
      commit(*marked, now);
    } else if (producer_.requests.empty() && producer_.uncommitted.empty() &&
               producer_.wanted > producer_.committed.lsn) {
      ResumePoint point = producer_.committed;
      point.lsn = producer_.wanted;
      point.history = history_;
      commit(point, now);
    }
    return {};
  }

  ProduceResult produce(const Record& record, std::uint64_t sequence, ProduceOptions /*options*/,
                        Now /*now*/) override {
    if (producer_.is_committing) return ProduceStatus::busy;
    const Sent sent{parse_number<std::size_t>(record.value.value_or("")).value_or(0), sequence};
    const Event& event = servers_.database.events.at(sent.event);
    if (event.is_refused) return tl::unexpected(Rejection{{ErrorKind::poison, "refused", "", ""}});
    // A relay cannot know at once that it has lost the slot. Only Kafka's fencing stops it.
    servers_.require(!event.is_discarded || !source_.holds_slot(), sent.event,
                     "was sent after its discard");
    if (kafka_.is_exactly_once) {
      producer_.uncommitted.push_back(sent);
      producer_.marked.reset();
      producer_.requests.emplace_back(
          [this, sequence] { producer_.reports.emplace_back(Accepted{sequence}); });
    } else {
      producer_.requests.emplace_back([this, sent] { deliver(sent); });
    }
    return ProduceStatus::accepted;
  }

  bool next_report(SinkReport& report) override {
    if (producer_.reports.empty()) return false;
    report = std::move(producer_.reports.front());
    producer_.reports.pop_front();
    return true;
  }

  void restart(Now /*now*/) override {
    producer_ = {};
    book_.lost();
  }
  Trouble trouble() const override { return {}; }
  std::optional<MonoTime> deadline() const override { return std::nullopt; }

  Transactional* transactional() override { return kafka_.is_exactly_once ? this : nullptr; }
  void note_history(const HistoryMark& mark) override { history_ = mark; }
  void mark(const ResumePoint& point, bool /*whole*/, Now /*now*/) override {
    if (!producer_.uncommitted.empty()) producer_.marked = point;
  }

  void open(const SlotIdentity& /*identity*/, Now /*now*/) override {
    producer_.is_open = false;
    book_.reset();
    producer_.requests.emplace_back([this, session = ++session_] {
      if (session != session_) return;
      producer_.epoch = ++kafka_.epoch;
      const std::int64_t marker = put(marker_identity(identity()), encode_session_marker(writer_));
      producer_.requests.emplace_back([this, session, marker] {
        if (session == session_) load(marker);
      });
    });
  }

  void withdraw() override {
    book_.reset();
    producer_.wanted = Lsn();
    ++session_;
  }

  void save(Lsn lsn, SaveMode mode, Now /*now*/) override {
    producer_.wanted = lsn;
    mode == SaveMode::exact ? book_.settle(lsn) : book_.reserve(lsn);
  }

  bool is_open() const override { return producer_.is_open; }
  std::optional<StoredPosition> loaded() const override { return loaded_; }
  void note_snapshot(const std::string& /*snapshot*/, Now /*now*/) override {}
  void note_catalog(std::string_view /*catalog*/, Now /*now*/) override {}
  Lsn durable() const override {
    return kafka_.is_exactly_once ? producer_.committed.lsn : book_.limit();
  }
  std::string_view writer() const override { return writer_; }
  std::uint64_t tenure() const override { return tenures_.own(); }
  std::uint64_t superseded_tenure() const override { return tenures_.superseded(); }

 private:
  struct Sent {
    std::size_t event = 0;
    std::uint64_t sequence = 0;
  };
  struct Producer {
    bool is_open = false;
    bool is_committing = false;
    std::uint64_t epoch = 0;
    std::deque<std::function<void()>> requests;
    std::deque<SinkReport> reports;
    std::vector<Sent> uncommitted;
    std::optional<ResumePoint> marked;  ///< Covers all that is uncommitted.
    Lsn wanted;
    ResumePoint committed;
  };

  const SlotIdentity& identity() const { return servers_.database.identity; }

  std::int64_t put(const SlotIdentity& slot, const std::string& value) {
    return kafka_.append({encode_position_key(slot, ""), value});
  }

  std::string checkpoint(const ResumePoint& point, Lsn flushed, Now now) const {
    StoredPosition position{identity(), point, flushed, kafka_.is_exactly_once, writer_};
    position.tenure = tenure();
    return encode_position(position, now.wall);
  }

  void deliver(const Sent& sent) {
    servers_.consume(sent.event);
    producer_.reports.emplace_back(Delivered{sent.sequence});
  }

  void load(std::int64_t marker) {
    PositionSearch search(identity(), "", writer_);
    for (const auto& [offset, record] : kafka_.positions) {
      if (!search.take(record.key, record.value, offset)) servers_.breach = "an unreadable key";
    }
    loaded_ = search.checkpoint().value();
    if (search.tenures().foreign_marker() > std::exchange(marker_, marker)) tenures_.supersede();
    tenures_.loaded(loaded_, static_cast<std::uint64_t>(marker));
    earlier_copies_ = search.tenures().earlier_copies();
    book_.reset();
    producer_.committed = loaded_ ? loaded_->point : ResumePoint();
    producer_.is_open = true;
  }

  void write_ahead(Lsn lsn, Now now) {
    producer_.requests.emplace_back([this, value = checkpoint({lsn, Lsn()}, lsn, now),
                                     copy = copy_identity(identity(), tenure()),
                                     obsolete = std::exchange(earlier_copies_, {})] {
      put(copy, value);
      put(identity(), value);
      for (const std::string& key : obsolete) kafka_.append({key, std::nullopt});
      book_.durable();
    });
    book_.written(now.mono);
  }

  void commit(const ResumePoint& point, Now now) {
    producer_.is_committing = true;
    producer_.requests.emplace_back([this, point, value = checkpoint(point, point.lsn, now),
                                     records = std::exchange(producer_.uncommitted, {})] {
      if (producer_.epoch != kafka_.epoch) {
        producer_.reports.emplace_back(SinkLost{transient("another producer has fenced this one")});
        return;
      }
      put(identity(), value);
      producer_.committed = point;
      producer_.is_committing = false;
      for (const Sent& sent : records) deliver(sent);
    });
  }

  Servers& servers_;
  Kafka& kafka_;
  const PairSource& source_;
  const std::string writer_;
  TenureNumbers tenures_{writer_};
  Producer producer_;
  WitnessBook book_;
  HistoryMark history_;
  std::uint64_t session_ = 0;
  std::int64_t marker_ = -1;
  std::optional<StoredPosition> loaded_;
  std::vector<std::string> earlier_copies_;
};

}  // namespace outrider::sim::pair
