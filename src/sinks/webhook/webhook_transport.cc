#include "sinks/webhook/webhook_transport.h"

#include <limits>
#include <unordered_map>
#include <utility>
#include <vector>

#include "base/growing_timeout.h"
#include "base/net/curl_setup.h"
#include "base/net/http_client.h"
#include "sinks/keyed/paced_transport.h"
#include "sinks/webhook/receiver_pace.h"
#include "sinks/webhook/webhook_answer.h"
#include "sinks/webhook/webhook_login.h"
#include "sinks/webhook/webhook_request.h"

namespace outrider {
namespace {

constexpr std::chrono::seconds kSecretsRecheck{1};
constexpr std::chrono::seconds kIdleRecheck{10};
/// The numbers of the calls that carry no events. The others have their ticket.
constexpr std::uint64_t kConnectCall = std::numeric_limits<std::uint64_t>::max();
constexpr std::uint64_t kTokenCall = kConnectCall - 1;

class WebhookTransport final : public PacedTransport {
 public:
  WebhookTransport(EventLoop& loop, WebhookAccess access, WebhookSecrets resolve)
      : PacedTransport(ReceiverPace::kRequestsFirst,
                       static_cast<std::size_t>(access.config.requests_max),
                       transient("the webhook at \"" + access.origin + "\" has not answered yet")),
        access_(std::move(access)),
        resolve_(std::move(resolve)),
        client_(loop, static_cast<std::size_t>(access_.config.requests_max) + 1) {
    if (has_login()) login_.renew();
  }

  ProduceResult admit(const Record& record, Now /*now*/) override {
    if (access_.may_name(record.topic)) return ProduceStatus::accepted;
    return tl::unexpected(
        Rejection{{ErrorKind::poison, "the event's topic would lead out of the path of webhook.url",
                   "use no \".\" or \"..\" as a topic, or between its slashes", "BAD_TOPIC"}});
  }

  bool has_room() const override {
    return has_worked_ && running_.size() < receiver_.window() && !unresolved_ &&
           (!has_login() || !login_.header().empty());
  }

  std::size_t risky_sends_max() const override { return receiver_.risky_sends_max(); }

  void send(std::uint64_t ticket, MessagePtr message, Now now) override {
    post(ticket, {&message, 1}, now);
  }

  void send_batch(std::uint64_t ticket, const std::vector<MessagePtr>& messages, Now now) override {
    post(ticket, messages, now);
  }

  void flush(Now /*now*/) override { client_.flush(); }

  Result<> drive(Now now) override {
    receiver_.advance(now.mono);
    for (HttpClient::Ended& ended : client_.drive()) {
      if (ended.number == kTokenCall) {
        login_.take(read_webhook_token(ended.reply, access_), now.mono,
                    asked_pause(ended.reply, access_.config));
        if (!failure_) failure_ = login_.trouble();
      } else if (ended.number == kConnectCall) {
        settle_connection(ended.reply, now);
      } else {
        settle(ended, now);
      }
    }
    if (now.mono >= secrets_at_) reread_secrets(now);
    if (login_.advance(now.mono)) client_.start(kTokenCall, access_.token_call());
    if (is_idle() && now.mono >= connect_at_) {
      connecting_ = true;
      client_.start(kConnectCall, access_.connect_call());
    }
    // Until the settings have worked, the sink decides whether a refusal stops the pipeline.
    const Trouble failure = std::exchange(failure_, std::nullopt);
    has_worked_ = has_worked_ || !trouble();
    if (failure && failure->kind == ErrorKind::configuration && !has_worked_) return fail(*failure);
    return {};
  }

  std::optional<MonoTime> deadline() const override {
    if (!outcomes_.empty()) return MonoTime{};
    std::optional<MonoTime> next = earliest(client_.deadline(), receiver_.deadline());
    if (is_idle()) next = earliest(next, connect_at_);
    if (unresolved_) next = earliest(next, secrets_at_);
    return earliest(next, login_.deadline());
  }

  void restart(Now /*now*/) override {
    for (const auto& [ticket, request] : running_) client_.drop(ticket);
    running_.clear();
    outcomes_.clear();
    awaits_resend_ = false;
    if (trouble_) connect_at_ = pace_.pause_end().value_or(MonoTime{});
  }

  void probe() override {
    if (!trouble_) connect_at_ = MonoTime{};
  }

  Trouble trouble() const override {
    if (unresolved_) return unresolved_;
    return has_login() && login_.trouble() ? login_.trouble() : trouble_;
  }

  bool deduplicates() const override { return true; }
  /// One receiver may serve all topics, so a key keeps its order across them.
  Grouping grouping() const override { return Grouping::by_key; }
  bool has_destination_per_topic() const override { return access_.per_topic; }
  BatchLimits batch_limits() const override {
    return {static_cast<std::size_t>(access_.config.batch_events_max),
            static_cast<std::size_t>(access_.config.batch_bytes_max), !access_.per_topic};
  }
  std::chrono::milliseconds patience() const override {
    return std::chrono::milliseconds(access_.config.patience_ms);
  }

 private:
  struct Running {
    ReceiverPace::Request began;
    std::size_t events;
    bool large;
    bool outdated = false;  ///< True if its handle has settings that have changed since.
  };

  bool has_login() const { return !access_.token_url.empty(); }
  /// While an event waits for its resend, a connection would prove nothing.
  bool is_idle() const { return running_.empty() && !awaits_resend_ && !connecting_; }

  void post(std::uint64_t ticket, std::span<const MessagePtr> messages, Now now) {
    WebhookRequest request = composer_.compose(messages, access_, now.wall);
    if (request.headers.empty()) {
      outcomes_.push_back({ticket});
      return;
    }
    if (request.headers.size() > kWebhookHeaderBytesMax) {
      outcomes_.push_back({ticket,
                           SendOutcome::Kind::refused,
                           {{ErrorKind::poison, "the event's key and headers exceed 64 KiB",
                             "put large values into the payload", "HEADERS_TOO_LARGE"},
                            RejectReason::too_large}});
      return;
    }
    if (spare_.empty()) spare_.emplace_back(access_.event_call())->hold_until(paused_until_);
    std::unique_ptr<HttpCall> call = std::move(spare_.back());
    spare_.pop_back();
    const bool large = request.body.size() >= GrowingTimeout::kLargeBytes;
    const std::chrono::milliseconds timeout(access_.config.timeout_ms);
    call->set_timeout(large ? timeout_.at(now.mono, timeout) : timeout);
    if (access_.per_topic) call->set_url(access_.url_of(messages.front()->record.topic));
    request.headers += login_.header();
    call->post(std::move(request.headers), request.body, std::move(request.owner));
    client_.start(ticket, std::move(call));
    running_.emplace(ticket,
                     Running{receiver_.begin(running_.size(), now.mono), messages.size(), large});
  }

  void settle(HttpClient::Ended& ended, Now now) {
    const Running request = running_.extract(ended.number).mapped();
    const HttpReply& reply = ended.reply;
    if (!request.outdated) spare_.push_back(std::move(ended.call));
    SendOutcome& outcome =
        outcomes_.emplace_back(judge_webhook_reply(reply, access_, request.events));
    outcome.ticket = ended.number;
    awaits_resend_ = outcome.kind == SendOutcome::Kind::again;
    connect_at_ = now.mono + kIdleRecheck;
    if (reply.held_back) {
      outcome.error = {pause_reason_};
      return;
    }
    if (reply.timed_out && request.large) timeout_.expired(request.began.sent_at, now.mono);
    if (reply.status == 401 || reply.status == 403) login_.refused(now.mono);
    receiver_.end(request.began, reply, outcome, now.mono);
    // The endpoint was reached. Whether it or the event is at fault is for the sink to judge.
    if (!awaits_resend_) return note_reply();
    note_setback(outcome.error, reply.status == 429);
    if (outcome.pause.count() > 0) {
      // The answer may be younger than the turn's `now`.
      paused_until_ = std::max(paused_until_, std::chrono::steady_clock::now() + outcome.pause);
      pause_reason_ = outcome.error;
      pace_.pause_until(paused_until_);
    }
  }

  void settle_connection(const HttpReply& reply, Now now) {
    connecting_ = false;
    if (awaits_resend_) return;
    if (reply.status != 0) {
      pace_.succeed(pace_.round());
      note_reply();
    } else {
      pace_.set_back(pace_.round(), now.mono);
      note_setback(explain_no_answer(reply, "the webhook", access_.origin), false);
    }
    connect_at_ = pace_.pause_end().value_or(now.mono + kIdleRecheck);
  }

  void reread_secrets(Now now) {
    secrets_at_ = now.mono + kSecretsRecheck;
    Result<WebhookAccess> access = WebhookAccess::of(access_.config, resolve_);
    if (access && access->per_topic != access_.per_topic) {
      access = fail(ErrorKind::configuration, "webhook.url has gained or lost ${topic}",
                    "restart the relay, or undo that change");
    }
    unresolved_ = access ? Trouble() : access.error();
    if (!access || access->version == access_.version) return;
    const bool login_changed = access->token_url + access->token_headers + access->token_form !=
                               access_.token_url + access_.token_headers + access_.token_form;
    access_ = std::move(*access);
    spare_.clear();
    for (auto& [ticket, request] : running_) request.outdated = true;
    if (login_changed) login_.renew();
  }

  WebhookAccess access_;
  const WebhookSecrets resolve_;
  ReceiverPace receiver_{pace_, access_.config};
  MonoTime secrets_at_{};
  Trouble unresolved_;  ///< Why the secrets cannot be read just now. Nothing is sent meanwhile.
  MonoTime paused_until_{};
  Error pause_reason_;
  WebhookComposer composer_;
  WebhookLogin login_;
  GrowingTimeout timeout_;
  HttpClient client_;
  std::vector<std::unique_ptr<HttpCall>> spare_;  ///< Handles are reused, since set-up is costly.
  std::unordered_map<std::uint64_t, Running> running_;
  MonoTime connect_at_{};  ///< When to test the connection, if idle.
  bool connecting_ = false;
  bool awaits_resend_ = false;
  bool has_worked_ = false;  ///< True once a connection and the login have succeeded.
};

}  // namespace

Result<std::unique_ptr<Transport>> make_webhook_transport(EventLoop& loop,
                                                          const WebhookConfig& config,
                                                          WebhookSecrets resolve) {
  OUTRIDER_TRY(start_curl());
  OUTRIDER_TRY(WebhookAccess access, WebhookAccess::of(config, resolve));
  return std::unique_ptr<Transport>(
      std::make_unique<WebhookTransport>(loop, std::move(access), std::move(resolve)));
}

}  // namespace outrider
