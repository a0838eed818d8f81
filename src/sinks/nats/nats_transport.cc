#include "sinks/nats/nats_transport.h"

#include <map>

#include "base/growing_timeout.h"
#include "base/text.h"
#include "sinks/keyed/paced_transport.h"
#include "sinks/nats/nats_link.h"
#include "sinks/nats/nats_message.h"
#include "sinks/nats/stream_whereabouts.h"

namespace outrider {
namespace {

constexpr std::size_t kNatsBytesMax = std::size_t{8} * 1024 * 1024;
/// nats.c has no timeout for a TLS handshake, so the threads of abandoned links may pile up.
constexpr std::size_t kNatsLinksMax = 32;
constexpr std::size_t kNatsSubjectsMax = 4'096;
/// Longer than the election of a stream's leader takes.
constexpr std::chrono::seconds kNatsElectionMax{20};
/// The number of the requests whose answers go to StreamWhereabouts.
constexpr std::uint64_t kNatsSurvey = UINT64_MAX;
/// JetStream's error for a cluster that has no leader, as far as this server can see.
constexpr std::string_view kNatsUnavailable = "10008";

class NatsTransport final : public PacedTransport {
 public:
  NatsTransport(EventLoop& loop, NatsConfig config, NatsAccess access)
      : PacedTransport(1, static_cast<std::size_t>(config.in_flight_max),
                       transient("NATS has not answered yet")),
        loop_(loop),
        config_(std::move(config)),
        access_(std::move(access)) {}

  ProduceResult admit(const Record& record, Now /*now*/) override {
    if (is_nats_subject(record.topic)) return ProduceStatus::accepted;
    return tl::unexpected(
        Rejection{{ErrorKind::poison,
                   "the topic \"" + std::string(record.topic) + "\" is not a subject for events",
                   kNatsSubjectHint, "BAD_SUBJECT"}});
  }

  bool has_room() const override {
    return connected_ && !leaving_ && waiting_.size() + awaiting_count_ < pace_.window() &&
           bytes_ < kNatsBytesMax;
  }

  void send(std::uint64_t ticket, MessagePtr message, Now now) override {
    if (!message->record.value && !config_.tombstones) {
      outcomes_.push_back({ticket});
      return;
    }
    request({ticket, std::move(message)}, now);
  }

  void flush(Now /*now*/) override {
    if (!unsent_.empty()) link_->send(std::exchange(unsent_, {}));
  }

  Result<> drive(Now now) override {
    pace_.advance(now.mono);
    if (link_) {
      watch_->clear();
      for (const NatsEvent& event : link_->take()) {
        if (link_) take(event, now);
      }
    }
    expire(now);
    if (now.mono >= secrets_at_) reread_secrets(now);
    if (leaving_ && waiting_.empty()) close({});
    if (!link_ && !pace_.pause_end()) open(now);
    flush(now);
    // Until the settings have worked, the sink decides whether a refusal stops the pipeline.
    const Trouble failure = std::exchange(failure_, std::nullopt);
    if (failure && !has_worked_) return fail(*failure);
    return {};
  }

  std::optional<MonoTime> deadline() const override {
    if (!outcomes_.empty() || (!link_ && !pace_.pause_end())) return MonoTime{};
    std::optional<MonoTime> next = pace_.pause_end();
    if (link_ && !connected_) next = earliest(next, connect_by_);
    return waiting_.empty() ? next : earliest(next, waiting_.begin()->second.due);
  }

  void restart(Now /*now*/) override {
    if (!waiting_.empty()) close({});
    outcomes_.clear();
  }

  bool deduplicates() const override { return true; }
  /// One stream may store all subjects, so a key keeps its order across them.
  Grouping grouping() const override { return Grouping::by_key; }

 private:
  using Kind = SendOutcome::Kind;
  struct Waiting {
    NatsRequest request;  ///< Its ticket is the sink's, or zero for a lookup.
    MonoTime sent_at;
    MonoTime due;
    std::uint64_t round;
    std::string asks_for = {};  ///< The subject of a lookup.
  };

  static std::size_t size_of(const Waiting& each) {
    return each.request.message->record.value.value_or("").size();
  }
  std::chrono::milliseconds timeout() const {
    return std::chrono::milliseconds(config_.timeout_ms);
  }

  Waiting& request(NatsRequest request, Now now) {
    unsent_.push_back({++last_number_, request.message});
    Waiting added{std::move(request), now.mono, now.mono + timeout_.at(now.mono, timeout()),
                  pace_.round()};
    bytes_ += size_of(added);
    return waiting_.emplace_hint(waiting_.end(), last_number_, std::move(added))->second;
  }

  Waiting forget(std::uint64_t number) {
    Waiting gone = std::move(waiting_.extract(number).mapped());
    bytes_ -= size_of(gone);
    return gone;
  }

  void take(const NatsEvent& event, Now now) {
    switch (event.kind) {
      case NatsEvent::Kind::connected:
        connected_ = has_worked_ = true;
        connected_at_ = now.mono;
        survey(nats_request(nats_api_subject({}, "INFO")));
        // A server that takes connections and answers nothing is still out.
        if (!std::exchange(was_silent_, false)) pace_.succeed(pace_.round());
        return note_reply();
      case NatsEvent::Kind::discovered:
        return discover(event.text);
      case NatsEvent::Kind::denied:
        return deny(event.text, now);
      case NatsEvent::Kind::lame_duck:
        leaving_ = true;
        ++turn_;
        return;
      case NatsEvent::Kind::ended:
        return lose(link_->explain(event), now);
      case NatsEvent::Kind::answer:
      case NatsEvent::Kind::too_large:
        if (event.ticket == kNatsSurvey) whereabouts_.take_answer(event.text);
        if (waiting_.contains(event.ticket)) settle(event, now);
    }
  }

  /// With nats.domain, lookups reach the streams' own servers, and their answers can be believed.
  void survey(MessagePtr question) {
    if (config_.domain.empty()) unsent_.push_back({kNatsSurvey, std::move(question)});
  }

  /// Notes that this server cannot store a subject, and returns since when none could. A server may
  /// be cut off from its cluster and still answer, so after a while the next one gets its turn.
  MonoTime note_unstored(const std::string& subject, Now now) {
    if (unanswered_.size() > kNatsSubjectsMax) unanswered_.clear();
    const MonoTime since = unanswered_.try_emplace(subject, now.mono).first->second;
    const bool has_other = access_.addresses.size() + discovered_.size() > 1;
    if (has_other && !leaving_ && now.mono - std::max(since, connected_at_) >= timeout()) {
      leaving_ = true;
      ++turn_;
    }
    return since;
  }

  Error explain_lookup(const std::string& subject, std::string_view answer) const {
    const Result<std::string> stream = read_nats_stream_name(answer);
    if (!stream) return stream.error();
    if (stream->empty()) return whereabouts_.explain_unknown(subject);
    return transient("the stream \"" + *stream + "\" does not acknowledge \"" + subject + "\"",
                     "events wait; check that it has a leader (nats stream info), and not no_ack",
                     "NO_LEADER");
  }

  void settle(const NatsEvent& event, Now now) {
    const Waiting& sent = waiting_.at(event.ticket);
    if (sent.request.ticket == 0) {
      const std::string subject = forget(event.ticket).asks_for;
      const Error why = explain_lookup(subject, event.text);
      if (why.kind == ErrorKind::transient) note_unstored(subject, now);
      return resolve(subject, why);
    }
    const std::string_view subject = sent.request.message->record.topic;
    std::optional<SendOutcome> outcome;
    if (event.kind == NatsEvent::Kind::too_large) {
      outcome = {0,
                 Kind::refused,
                 {{ErrorKind::poison,
                   "the message and its headers exceed the server's max_payload of " +
                       bytes_words(event.number),
                   "raise max_payload, or make the event smaller", "MAX_PAYLOAD"},
                  RejectReason::too_large}};
    } else if (event.number == 503) {
      return await_lookup(forget(event.ticket), now);
    } else if (event.number == 429) {
      outcome = {0,
                 Kind::again,
                 {transient("the stream of \"" + std::string(subject) + "\" is overloaded",
                            "events wait", "429")}};
    } else if (outcome = read_nats_ack(event.text, subject); !outcome) {
      return;
    }
    if (outcome->kind == Kind::delivered) {
      pace_.succeed(sent.round);
      if (whereabouts_.is_new_stream(event.text)) survey(nats_stream_lookup({}, subject));
      if (const auto known = unanswered_.find(subject); known != unanswered_.end())
        unanswered_.erase(known);
    } else if (outcome->error.code == "429" || outcome->error.code == "10167") {
      pace_.set_back(sent.round, now.mono);
    } else if (outcome->error.code == kNatsUnavailable) {
      note_unstored(std::string(subject), now);
    }
    outcome->ticket = forget(event.ticket).request.ticket;
    outcomes_.push_back(std::move(*outcome));
  }

  /// Holds a message back until the server has said whether its subject has a stream. The lookup
  /// follows the message on the connection, so a slow one is not sent twice at once.
  void await_lookup(const Waiting& sent, Now now) {
    const std::string subject(sent.request.message->record.topic);
    std::vector<std::uint64_t>& tickets = awaiting_lookup_[subject];
    if (tickets.empty())
      request({0, nats_stream_lookup(config_.domain, subject)}, now).asks_for = subject;
    tickets.push_back(sent.request.ticket);
    ++awaiting_count_;
  }

  void resolve(const std::string& subject, const Error& why) {
    const auto held = awaiting_lookup_.extract(subject);
    const Kind kind = why.kind == ErrorKind::transient ? Kind::again : Kind::refused;
    for (const std::uint64_t ticket : held.mapped()) outcomes_.push_back({ticket, kind, {why}});
    awaiting_count_ -= held.mapped().size();
  }

  void deny(const std::string& notice, Now now) {
    for (auto each = waiting_.begin(); each != waiting_.end();) {
      const auto& [number, sent] = *each++;
      if (!nats_denial_names(notice, sent.request.message->record.topic)) continue;
      const Waiting gone = forget(number);
      if (gone.request.ticket == 0) {
        resolve(gone.asks_for, guess_stream(gone.asks_for, now));
        continue;
      }
      outcomes_.push_back({gone.request.ticket,
                           Kind::refused,
                           {{ErrorKind::configuration,
                             "the user may not publish to \"" +
                                 std::string(gone.request.message->record.topic) + "\"",
                             "allow it in the user's permissions", "NOT_PERMITTED"},
                            RejectReason::not_authorised}});
    }
  }

  /// For a user who may not ask, only time tells a missing stream from an election.
  Error guess_stream(const std::string& subject, Now now) {
    Error error = no_nats_stream(subject);
    error.message += ", or its stream has no leader";
    error.hint += "; to tell which, let the user publish to " +
                  nats_api_subject(config_.domain, "STREAM.NAMES");
    const MonoTime since = note_unstored(subject, now);
    if (now.mono - since < kNatsElectionMax) error.kind = ErrorKind::transient;
    return error;
  }

  void expire(Now now) {
    if (link_ && !connected_ && now.mono >= connect_by_) {
      lose(nats_unreachable(server_.address, "no answer in time"), now);
    }
    while (!waiting_.empty() && now.mono >= waiting_.begin()->second.due) {
      const auto& [number, sent] = *waiting_.begin();
      if (sent.request.ticket != 0) {
        if (bytes_ >= GrowingTimeout::kLargeBytes) timeout_.expired(sent.sent_at, now.mono);
        await_lookup(forget(number), now);
        continue;
      }
      was_silent_ = true;
      lose(nats_unreachable(server_.address, "JetStream does not answer"), now);
    }
  }

  void discover(std::string_view addresses) {
    // A server that is cut off from its cluster names no other, just when one is needed.
    if (addresses.empty()) return;
    // As in nats.c, a discovered server must have a certificate for the name that led to it.
    const std::string host = server_.address.substr(0, server_.address.rfind(':'));
    const bool named = std::ranges::any_of(host, is_letter) && !host.starts_with('[');
    discovered_.clear();
    if (!server_.tls_name.empty()) discovered_.push_back(server_);
    for (const std::string_view address : split_at(addresses, ',')) {
      const bool numeric = address.starts_with('[') || std::ranges::none_of(address, is_letter);
      const std::string name = server_.tls_name.empty() && named ? host : server_.tls_name;
      if (!address.empty()) discovered_.push_back({std::string(address), numeric ? name : ""});
    }
  }

  void open(Now now) {
    std::erase_if(lives_, [](const auto& life) { return life.expired(); });
    if (lives_.size() >= kNatsLinksMax) {
      return lose(nats_unreachable(server_.address, "earlier connections hang"), now);
    }
    const std::size_t given = access_.addresses.size();
    turn_ %= given + discovered_.size();
    server_ = turn_ < given ? NatsServer{access_.addresses[turn_]} : discovered_[turn_ - given];
    link_.emplace(access_, server_);
    if (link_->fd() < 0)
      return lose(nats_unreachable(server_.address, "no descriptor is left"), now);
    watch_ = loop_.watch(link_->fd(), true, false);
    lives_.push_back(link_->life());
    connect_by_ = now.mono + 2 * timeout();
  }

  void lose(const Error& why, Now now) {
    if (!leaving_) ++turn_;
    close(why);
    pace_.set_back(pace_.round(), now.mono, why.kind == ErrorKind::configuration);
    note_setback(why, false);
    if (was_silent_) note_outage(why);
  }

  /// Whatever is in flight may be stored or not. Its id makes the resend harmless.
  void close(Error why) {
    why.kind = ErrorKind::transient;
    for (const auto& [number, sent] : std::exchange(waiting_, {})) {
      if (sent.request.ticket == 0) resolve(sent.asks_for, why);
      if (sent.request.ticket != 0) outcomes_.push_back({sent.request.ticket, Kind::again, {why}});
    }
    unsent_.clear();
    bytes_ = 0;
    connected_ = leaving_ = false;
    watch_.reset();
    link_.reset();
  }

  /// Secrets that cannot be read just now, as during their rotation, leave the last ones in use.
  void reread_secrets(Now now) {
    secrets_at_ = now.mono + std::chrono::seconds(1);
    Result<NatsAccess> access = NatsAccess::of(config_);
    if (!access || access->version == access_.version) return;
    if (access->addresses != access_.addresses) discovered_.clear();
    access_ = std::move(*access);
    leaving_ = true;
  }

  EventLoop& loop_;
  const NatsConfig config_;
  NatsAccess access_;
  MonoTime secrets_at_{};
  std::vector<NatsServer> discovered_;
  std::size_t turn_ = 0;  ///< Indexes the configured servers, and after them the discovered ones.
  NatsServer server_;
  std::optional<NatsLink> link_;
  std::unique_ptr<FdWatch> watch_;
  std::vector<std::weak_ptr<const void>> lives_;
  MonoTime connect_by_{};
  MonoTime connected_at_{};
  StreamWhereabouts whereabouts_;
  bool connected_ = false;
  bool leaving_ = false;  ///< The link is closed once its answers are in.
  bool was_silent_ = false;
  bool has_worked_ = false;
  GrowingTimeout timeout_;
  std::uint64_t last_number_ = 0;
  std::vector<NatsRequest> unsent_;
  std::map<std::uint64_t, Waiting> waiting_;  ///< By the number in the reply subject.
  std::size_t bytes_ = 0;
  std::map<std::string, std::vector<std::uint64_t>> awaiting_lookup_;  ///< Tickets, by subject.
  std::size_t awaiting_count_ = 0;
  std::map<std::string, MonoTime, std::less<>> unanswered_;  ///< Since when, by subject.
};

}  // namespace

Result<std::unique_ptr<Transport>> make_nats_transport(EventLoop& loop, const NatsConfig& config) {
  OUTRIDER_TRY(NatsAccess access, NatsAccess::of(config));
  return std::unique_ptr<Transport>(
      std::make_unique<NatsTransport>(loop, config, std::move(access)));
}

}  // namespace outrider
