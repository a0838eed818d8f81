#include "sinks/rabbitmq/rabbit_transport.h"

#include <fmt/core.h>

#include <algorithm>
#include <chrono>
#include <optional>
#include <random>
#include <set>
#include <string>
#include <utility>

#include "base/backoff.h"
#include "base/growing_timeout.h"
#include "base/loop/polled_call.h"
#include "sinks/rabbitmq/confirm_channel.h"
#include "sinks/rabbitmq/rabbit_socket.h"

namespace outrider {
namespace {

using std::chrono::milliseconds;

constexpr std::size_t kUnwrittenBytesMax = std::size_t{1024} * 1024;
constexpr int kReadsPerTurnMax = 16;
constexpr std::size_t kLoggedErrorsMax = 100;
constexpr milliseconds kRoundPauseFirst{100};
constexpr milliseconds kRoundPauseMax{2'000};
/// A connection that lasts this long resets the reconnect backoff.
constexpr milliseconds kSoundAfter{3'000};
constexpr milliseconds kRefusalPauseFirst{1'000};
constexpr milliseconds kRefusedLoginPauseMax{16'000};
/// The maximum backoff between reconnects caused by permission errors. It is long because each
/// reconnect also interrupts the messages that the user is allowed to publish.
constexpr milliseconds kRefusedPermissionPauseMax{60'000};

/// Delays the next login with credentials that the broker has already refused.
class RefusalPause {
 public:
  explicit RefusalPause(milliseconds most)
      : most_(most), pauses_(kRefusalPauseFirst, most, std::random_device()()) {}

  bool is_over(MonoTime now) const { return now >= end_; }

  /// Starts a login backoff. Successive backoffs grow, but start over if the previous one ended
  /// more than twice the maximum backoff ago.
  void begin(MonoTime now) {
    if (now > end_ + 2 * most_) pauses_.reset();
    end_ = now + pauses_.next();
  }

  void forget() {
    pauses_.reset();
    end_ = {};
  }

 private:
  milliseconds most_;
  Backoff pauses_;
  MonoTime end_;
};

bool refuses_permission(const AmqpFrame& frame) {
  return frame.method == AMQP_CHANNEL_CLOSE_METHOD &&
         frame.as<amqp_channel_close_t>().reply_code == AMQP_ACCESS_REFUSED;
}

class RabbitTransport final : public Transport {
 public:
  RabbitTransport(EventLoop& loop, const PipelineConfig& pipeline, MessageForm form,
                  RabbitSecrets resolve, std::function<void(LogLevel, std::string_view)> log)
      : loop_(loop),
        pipeline_(pipeline),
        resolve_(std::move(resolve)),
        log_(std::move(log)),
        channel_(std::move(form)) {}

  ~RabbitTransport() override { hang_up(); }
  RabbitTransport(const RabbitTransport&) = delete;
  RabbitTransport& operator=(const RabbitTransport&) = delete;

  Result<> drive(Now now) override {
    turn_due_ = false;
    if (!dial_ && !link_ && now.mono >= dial_at_) dial(now.mono);
    if (dial_ || link_) {
      if (auto done = dial_ ? pick_up(now.mono) : converse(now.mono); !done) {
        lose(std::move(done).error(), now.mono);
      }
    }
    if (verdict_) return fail(*std::exchange(verdict_, std::nullopt));
    return {};
  }

  std::optional<MonoTime> deadline() const override {
    if (turn_due_ || verdict_ || !channel_.outcomes().empty()) return MonoTime{};
    if (dial_) return std::min(dial_->deadline(), attempt_ends_at_);
    if (!link_) return dial_at_;
    if (link_->socket->unwritten() == 0 && !link_->connection.output().empty()) return MonoTime{};
    return earliest(link_->connection.deadline(), answer_due_at());
  }

  ProduceResult admit(const Record& record, Now now) override {
    return channel_.admit(record, now.mono);
  }

  bool has_room() const override {
    return channel_.has_room() && !link_->connection.alarm() &&
           link_->socket->unwritten() + link_->connection.output().size() < kUnwrittenBytesMax;
  }

  void send(std::uint64_t ticket, MessagePtr message, Now now) override {
    channel_.send(ticket, std::move(message), now.mono);
  }

  void flush(Now now) override {
    const bool had_room = has_room();
    if (auto written = write(); !written) lose(std::move(written).error(), now.mono);
    turn_due_ = turn_due_ || (!had_room && has_room());
  }

  bool next_outcome(SendOutcome& outcome) override {
    if (channel_.outcomes().empty()) return false;
    outcome = std::move(channel_.outcomes().front());
    channel_.outcomes().pop_front();
    return true;
  }

  // Discards the messages in flight, and reconnects if there were any. Otherwise the broker could
  // still close the channel over a discarded message, and a later message would get the error.
  void restart(Now now) override {
    if (channel_.has_messages()) {
      hang_up();
      dial_at_ = now.mono;
    }
    channel_.outcomes().clear();
  }

  Trouble trouble() const override {
    if (!link_ || !link_->connection.alarm()) return trouble_;
    return transient("RabbitMQ at \"" + address_ +
                     "\" blocks publishers during an alarm: " + *link_->connection.alarm());
  }

  Trouble stall_reason() const override {
    if (!channel_.has_messages() || link_->connection.alarm()) return {};
    return transient("RabbitMQ at \"" + address_ +
                     "\" has not confirmed a message; a quorum queue needs most of its members");
  }

  /// Keeps each key in order across topics, because several topics may be routed to one queue.
  Grouping grouping() const override { return Grouping::by_key; }

 private:
  using Dialled = Result<std::unique_ptr<RabbitSocket>>;

  struct Link {
    Link(std::unique_ptr<RabbitSocket> made, AmqpLogin login, EventLoop& loop, MonoTime now)
        : socket(std::move(made)),
          watch(loop.watch(socket->fd(), true, false)),
          connection(std::move(login), now) {}

    std::unique_ptr<RabbitSocket> socket;
    std::unique_ptr<FdWatch> watch;
    AmqpConnection connection;
    /// True if reading stopped at its per-iteration limit, so data may remain.
    bool unread = false;
    std::optional<MonoTime> ready_at;  ///< When the channel first became ready to publish.
    MonoTime alarm_seen_at;
  };

  void dial(MonoTime now) {
    Result<RabbitAccess> access = rabbit_access(pipeline_, resolve_);
    if (!access) {
      trouble_ = access.error();
      verdict_ = std::move(access).error();
      dial_at_ = now + pauses_.next();
      return;
    }
    if (std::exchange(access_version_, access->version) != access->version) {
      login_pause_.forget();
      channel_.forget_exchanges();
    }
    if (!login_pause_.is_over(now)) {
      dial_at_ = now + pauses_.next();  // Keep checking for new credentials during the backoff.
      return;
    }
    hosts_ = access->addresses.size();
    address_ = access->addresses[host_ % hosts_];
    login_ = access->login;
    attempt_ends_at_ = now + milliseconds(pipeline_.rabbitmq.connect_timeout_ms);
    dial_.emplace([address = address_,
                   own = std::move(*access)] { return RabbitSocket::connect(address, own); },
                  now);
  }

  Result<> pick_up(MonoTime now) {
    std::optional<Dialled> dialled = dial_->poll(now);
    if (!dialled) return now < attempt_ends_at_ ? Result<>() : fail(no_answer());
    dial_.reset();
    OUTRIDER_TRY(std::unique_ptr<RabbitSocket> socket, std::move(*dialled));
    link_ = std::make_unique<Link>(std::move(socket), std::move(login_), loop_, now);
    return write();
  }

  Result<> converse(MonoTime now) {
    AmqpConnection& connection = link_->connection;
    const bool had_alarm = connection.alarm().has_value();
    const std::optional<MonoTime> due = earliest(connection.deadline(), answer_due_at());
    // Read the socket before declaring a timeout: the broker's reply may have arrived since the
    // event loop last polled.
    if (link_->watch->readable() || link_->unread || (due && now >= *due)) OUTRIDER_TRY(read(now));
    if (channel_.is_retired()) {
      hang_up({ErrorKind::transient, "the relay logs in to RabbitMQ again", {}, "ACCESS_REFUSED"});
      dial_at_ = now;
      return {};
    }
    if (had_alarm) link_->alarm_seen_at = now;
    if (had_alarm != connection.alarm().has_value()) {
      log_(had_alarm ? LogLevel::info : LogLevel::warn,
           had_alarm ? "RabbitMQ's alarm is over" : describe(trouble()));
    }
    if (connection.is_open() && !channel_.is_attached()) channel_.attach(connection, now);
    if (channel_.is_open() && !link_->ready_at) become_ready(now);
    OUTRIDER_TRY(connection.keep_alive(now));
    if (const auto limit = answer_due_at(); limit && now >= *limit) {
      if (link_->ready_at) confirm_timeout_.expired(channel_.waits_since().value_or(now), now);
      return fail(no_answer());
    }
    return write();
  }

  Result<> read(MonoTime now) {
    link_->watch->clear();
    link_->unread = false;
    for (int reads = 0; reads < kReadsPerTurnMax; ++reads) {
      OUTRIDER_TRY(const std::string_view bytes, link_->socket->read());
      if (bytes.empty()) return {};
      OUTRIDER_TRY(link_->connection.receive(bytes, now, [&](const AmqpFrame& frame) {
        if (refuses_permission(frame)) retry_login(frame.channel, now);
        return channel_.take(frame, now);
      }));
    }
    link_->unread = turn_due_ = true;
    return {};
  }

  /// Logs in again after a permission error, which may only mean that the login's token has
  /// expired. Does nothing if the credentials are unchanged and several messages were in flight:
  /// the relay must first find the forbidden message by sending them singly. Otherwise that message
  /// would close the new channel too, and the others would be duplicated again.
  void retry_login(std::uint16_t closed_channel, MonoTime now) {
    if (channel_.is_retiring()) return;
    const Result<RabbitAccess> access = rabbit_access(pipeline_, resolve_);
    const bool changed = !access || access->version != access_version_;
    if (changed) {
      permission_pause_.forget();
    } else if (!permission_pause_.is_over(now) || channel_.has_several_on(closed_channel)) {
      return;
    }
    permission_pause_.begin(now);
    channel_.retire();
    log_(changed ? LogLevel::info : LogLevel::debug,
         fmt::format("RabbitMQ refuses a permission; logging in again with {} credentials",
                     changed ? "the new" : "the same"));
  }

  Result<> write() {
    OUTRIDER_TRY(link_->socket->write(link_->connection.output()));
    link_->watch->set_interest(true, link_->socket->unwritten() > 0);
    return {};
  }

  void become_ready(MonoTime now) {
    link_->ready_at = now;
    failures_ = refusals_ = 0;
    refusal_.reset();
    login_pause_.forget();
    if (trouble_) {
      log_(LogLevel::info, "connected to RabbitMQ " + link_->connection.server_version() +
                               " at \"" + address_ + "\"");
    }
    trouble_.reset();
    logged_.clear();
  }

  /// Returns when the login or the oldest unconfirmed message times out. Messages do not time out
  /// during a memory or disk alarm: a new connection would be blocked too, and would duplicate
  /// them.
  std::optional<MonoTime> answer_due_at() const {
    if (!link_->ready_at) return attempt_ends_at_;
    const std::optional<MonoTime> since = channel_.waits_since();
    if (!since || link_->connection.alarm()) return std::nullopt;
    return std::max(*since, link_->alarm_seen_at) +
           confirm_timeout_.at(*since, milliseconds(pipeline_.rabbitmq.confirm_timeout_ms));
  }

  Error no_answer() const {
    if (link_ && link_->ready_at) {
      return {ErrorKind::transient, "no confirm came within rabbitmq.confirm_timeout_ms",
              "check that each quorum queue has most of its members, and look for a slow link",
              "CONFIRM_TIMEOUT"};
    }
    return unreachable(
        "RabbitMQ", address_, "no answer",
        transient("no answer came within rabbitmq.connect_timeout_ms",
                  "check that the broker runs, and that rabbitmq.hosts and rabbitmq.tls match its "
                  "listener",
                  "CONNECT_TIMEOUT"));
  }

  /// Drops the failed connection and moves to the next host, after a pause if all hosts have failed
  /// or the connection was short-lived.
  void lose(Error cause, MonoTime now) {
    const bool was_ready = link_ && link_->ready_at;
    const bool was_sound = was_ready && now - *link_->ready_at >= kSoundAfter;
    const Error error = at_rabbit_address(address_, std::move(cause));
    // If the broker sent connection.close, try to send the queued close-ok before disconnecting.
    if (link_) static_cast<void>(write());
    drop_link(error);
    trouble_ = error;
    if (logged_.size() >= kLoggedErrorsMax) logged_.clear();
    if (logged_.insert(error.message).second) log_(LogLevel::warn, describe(error));
    if (error.kind == ErrorKind::configuration) {
      refusal_ = error;
      ++refusals_;
    }
    ++host_;
    if (was_sound) pauses_.reset();
    const bool round_over = !was_ready && ++failures_ >= hosts_;
    dial_at_ = round_over || (was_ready && !was_sound) ? now + pauses_.next() : now;
    if (!round_over) return;
    // Use the longer login backoff only if every host refused the login. A host that was merely
    // down may come back at any moment.
    if (refusals_ >= hosts_) login_pause_.begin(now);
    failures_ = refusals_ = 0;
    verdict_ = std::exchange(refusal_, std::nullopt);
  }

  void hang_up(const Error& why = {}) {
    if (link_ && link_->socket->unwritten() == 0) {
      link_->connection.queue_close();  // A clean close avoids a warning in the broker's log.
      static_cast<void>(write());
    }
    drop_link(why);
  }

  void drop_link(const Error& why) {
    if (channel_.has_messages()) link_->socket->discard_unsent();
    channel_.detach(why);
    link_.reset();
    dial_.reset();
  }

  EventLoop& loop_;
  const PipelineConfig& pipeline_;
  RabbitSecrets resolve_;
  std::function<void(LogLevel, std::string_view)> log_;

  std::optional<DetachedCall<Dialled>> dial_;
  std::unique_ptr<Link> link_;
  ConfirmChannel channel_;
  GrowingTimeout confirm_timeout_;
  bool turn_due_ = false;

  std::size_t host_ = 0;
  std::size_t hosts_ = 1;
  std::string address_;
  AmqpLogin login_ = {};
  std::string access_version_;  ///< The fingerprint of the credentials at the latest login.
  RefusalPause login_pause_{kRefusedLoginPauseMax};
  RefusalPause permission_pause_{kRefusedPermissionPauseMax};
  MonoTime dial_at_;
  MonoTime attempt_ends_at_;
  Backoff pauses_{kRoundPauseFirst, kRoundPauseMax, std::random_device()()};
  /// Counts the failed connection attempts in the current pass through the host list.
  std::size_t failures_ = 0;
  /// Counts the configuration errors in the current pass through the host list.
  std::size_t refusals_ = 0;
  std::optional<Error> refusal_;  ///< The latest configuration error, such as a refused login.
  std::optional<Error> verdict_;  ///< The error that drive() returns next.
  Trouble trouble_ = transient("not yet connected to RabbitMQ");
  std::set<std::string> logged_;  ///< The errors already logged during this outage.
};

}  // namespace

Result<std::unique_ptr<Transport>> make_rabbitmq_transport(
    EventLoop& loop, const PipelineConfig& pipeline, RabbitSecrets resolve,
    std::function<void(LogLevel, std::string_view)> log) {
  OUTRIDER_TRY(MessageForm form, MessageForm::make(pipeline));
  return std::make_unique<RabbitTransport>(loop, pipeline, std::move(form), std::move(resolve),
                                           std::move(log));
}

Result<> check_rabbitmq_settings(const PipelineConfig& pipeline, const RabbitSecrets& resolve) {
  OUTRIDER_TRY(MessageForm::make(pipeline));
  if (const Result<std::string> hosts = resolve(pipeline.rabbitmq.hosts)) {
    OUTRIDER_TRY(rabbit_addresses(*hosts, pipeline.rabbitmq.tls));
  }
  return {};
}

}  // namespace outrider
