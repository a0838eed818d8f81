#include "sim/fake_receiver.h"

#include <algorithm>
#include <string>
#include <utility>

#include "sim/chance.h"

namespace outrider::sim {
namespace {

using OutcomeKind = SendOutcome::Kind;

Rejection topic_away() {
  return {{ErrorKind::configuration, "the topic is away", "", "TOPIC_AUTHORIZATION_FAILED"},
          RejectReason::not_authorised};
}

std::string header_in(const Message& message, std::string_view name) {
  const auto& headers = message.record.headers;
  const auto found = std::ranges::find(headers, name, &RecordHeader::name);
  return found == headers.end() ? "" : std::string(found->value.value());
}

}  // namespace

FakeReceiver::FakeReceiver(std::mt19937_64& random, Broker& broker, const Odds& odds,
                           Invariants& invariants)
    : random_(random),
      broker_(broker),
      odds_(odds),
      invariants_(invariants),
      room_(draw(random, 1, 8)),
      limits_{happens(random, 0.5) ? 1 : draw(random, 2, 12), 100, happens(random, 0.5)} {}

bool FakeReceiver::is_letter(const Message& message) const {
  return message.record.topic == odds_.policy.topic;
}

bool FakeReceiver::topic_down(std::string_view topic, Now now) const {
  const auto found = broker_.topic_down_until.find(std::string(topic));
  return found != broker_.topic_down_until.end() && now.mono < found->second;
}

ProduceResult FakeReceiver::admit(const Record& record, Now now) {
  if (topic_down(record.topic, now) && happens(random_, 0.2)) return tl::unexpected(topic_away());
  return happens(random_, odds_.busy) ? ProduceStatus::busy : ProduceStatus::accepted;
}

void FakeReceiver::send_batch(std::uint64_t ticket, const std::vector<MessagePtr>& messages,
                              Now now) {
  if (!has_room() || messages.size() > limits_.messages || now.mono < paused_until_) {
    invariants_.breach("a request exceeds a limit of the receiver, or begins within its pause");
  }
  for (const MessagePtr& message : messages) {
    if (!limits_.mixes_topics && message->record.topic != messages.front()->record.topic) {
      invariants_.breach("a batch has several topics");
    }
  }
  flights_.push_back({ticket, messages});
}

void FakeReceiver::append(const Flight& flight, bool confirmed) {
  for (const MessagePtr& message : flight.messages) {
    const Record& record = message->record;
    const std::string id(message->row.event.event_id);
    if (!confirmed) invariants_.excuse(id);
    if (is_letter(*message)) {
      const Lsn commit = Lsn::parse(header_in(*message, "outrider.dead_letter.commit_lsn")).value();
      invariants_.dead_lettered(
          id, {commit, std::stoull(header_in(*message, "outrider.dead_letter.index"))});
      continue;
    }
    const bool retried = message->row.event.table.empty();  // FakePlace stores no table.
    invariants_.appended(
        header_in(*message, "id"), std::string(record.topic), std::string(record.key.value_or("")),
        std::string(record.value.value_or("")) + header_in(*message, "note"), retried);
  }
}

std::optional<SendOutcome> FakeReceiver::refusal_of(const Flight& flight, Now now) {
  for (const MessagePtr& message : flight.messages) {
    if (topic_down(message->record.topic, now)) {
      return SendOutcome{flight.ticket, OutcomeKind::refused, topic_away()};
    }
    if (!is_letter(*message) && invariants_.is_poison(header_in(*message, "id"))) {
      const OutcomeKind kind = happens(random_, odds_.handler_fails) ? OutcomeKind::failed
                               : happens(random_, 0.2)               ? OutcomeKind::suspected
                                                                     : OutcomeKind::refused;
      return SendOutcome{flight.ticket, kind, {{ErrorKind::poison, "refused", "", "BAD"}}};
    }
  }
  return std::nullopt;
}

SendOutcome FakeReceiver::answer(const Flight& flight, Now now) {
  SendOutcome again{flight.ticket, OutcomeKind::again, {{ErrorKind::transient, "later", "", ""}}};
  if (now.mono < broker_.down_until || happens(random_, odds_.busy)) {
    again.pause = std::chrono::milliseconds(happens(random_, 0.1) ? draw(random_, 1, 200) : 0);
    pause_asked_until_ = std::max(pause_asked_until_, now.mono + again.pause);
    return again;
  }
  if (std::optional<SendOutcome> refusal = refusal_of(flight, now)) return *refusal;
  const bool confirmed = !happens(random_, odds_.lose_outcome * 5);
  append(flight, confirmed);
  if (!confirmed) return again;
  unreported_.push_back(flight);
  return {flight.ticket};
}

void FakeReceiver::exchange(Now now) {
  for (std::uint64_t n = draw(random_, 0, flights_.size()); n > 0 && !flights_.empty(); --n) {
    std::swap(flights_[draw(random_, 0, flights_.size() - 1)], flights_.back());
    const SendOutcome outcome = answer(flights_.back(), now);
    outcomes_.push_back(outcome);
    flights_.pop_back();
    // As a channel that closes, this takes all other requests with it.
    for (; outcome.kind == OutcomeKind::suspected && !flights_.empty(); flights_.pop_back()) {
      outcomes_.push_back({flights_.back().ticket, outcome.kind, outcome.error});
    }
  }
}

bool FakeReceiver::next_outcome(SendOutcome& outcome) {
  unreported_.clear();
  paused_until_ = pause_asked_until_;
  if (outcomes_.empty()) return false;
  outcome = std::move(outcomes_.front());
  outcomes_.pop_front();
  return true;
}

void FakeReceiver::restart(Now now) {
  for (const Flight& flight : std::exchange(flights_, {})) {
    if (happens(random_, 0.5) && !refusal_of(flight, now)) append(flight, false);
  }
  for (const Flight& flight : std::exchange(unreported_, {})) {
    for (const MessagePtr& message : flight.messages) {
      invariants_.excuse(std::string(message->row.event.event_id));
    }
  }
  outcomes_.clear();
  pause_asked_until_ = paused_until_;
}

}  // namespace outrider::sim
