#include "sinks/kafka/client/instance.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <string>
#include <utility>

#include "base/loop/detached.h"
#include "sinks/kafka/client/client_conf.h"

namespace outrider {
namespace {

constexpr std::uint64_t kWakeToken = 1;  // What an eventfd wants to be written.
constexpr int kPurgeAll =
    RD_KAFKA_PURGE_F_QUEUE | RD_KAFKA_PURGE_F_INFLIGHT | RD_KAFKA_PURGE_F_NON_BLOCKING;
/// For the end of a client whose token may be on its way, which can take a minute.
constexpr std::chrono::milliseconds kDestroyWait{100};

// The library ignores sasl.* under a protocol without SASL.
bool logs_in_by_token(const rd_kafka_conf_t* conf) {
  return get_property(conf, "security.protocol").starts_with("sasl_") &&
         get_property(conf, "sasl.mechanisms") == "OAUTHBEARER";
}

}  // namespace

Result<std::unique_ptr<ClientInstance>> ClientInstance::create(EventLoop* loop, ConfHandle conf,
                                                               const OauthSource& oauth,
                                                               rd_kafka_type_t type) {
  rd_kafka_conf_set_events(conf.get(), RD_KAFKA_EVENT_DR | RD_KAFKA_EVENT_ERROR |
                                           RD_KAFKA_EVENT_LOG | RD_KAFKA_EVENT_STATS |
                                           RD_KAFKA_EVENT_FETCH);
  std::optional<OidcFailures> oidc = OidcFailures::of(conf.get());
  const bool fetches = (oauth.read || oidc) && logs_in_by_token(conf.get());
  auto source = fetches ? std::make_shared<OauthSource>(oauth) : nullptr;
  if (fetches) rd_kafka_conf_enable_sasl_queue(conf.get(), 1);
  if (fetches && oauth.read) set_oauth_source(conf.get(), source.get());
  const int wake_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
  if (wake_fd < 0) {
    return fail(ErrorKind::transient, std::string("cannot create an eventfd: ") + strerror(errno),
                "raise the limit on open files for this process");
  }
  // The library uses only rand_r(), but would call srand(). That seed may be a service's.
  rd_kafka_conf_set(conf.get(), "enable.random.seed", "false", nullptr, 0);
  std::array<char, 512> text{};
  KafkaHandle client(rd_kafka_new(type, conf.get(), text.data(), text.size()));
  if (client == nullptr) {
    const bool no_thread = rd_kafka_last_error() == RD_KAFKA_RESP_ERR__CRIT_SYS_RESOURCE;
    close(wake_fd);
    const std::string message = std::string("cannot create the Kafka client: ") + text.data();
    return no_thread ? fail(ErrorKind::transient, message,
                            "raise the limits on threads (pids) and memory for this process")
                     : fail(ErrorKind::configuration, message,
                            "correct the named setting in kafka.properties");
  }
  static_cast<void>(conf.release());  // Belongs to the client now.
  if (fetches) {
    const ErrorHandle refused(rd_kafka_sasl_background_callbacks_enable(client.get()));
    if (refused != nullptr) {
      close(wake_fd);
      return fail(ErrorKind::configuration,
                  std::string("cannot fetch tokens: ") + rd_kafka_error_string(refused.get()),
                  "correct sasl.oauthbearer.* in kafka.properties");
    }
  }
  return std::unique_ptr<ClientInstance>(
      new ClientInstance(loop, wake_fd, std::move(client), std::move(source), std::move(oidc)));
}

ClientInstance::ClientInstance(EventLoop* loop, int wake_fd, KafkaHandle client,
                               std::shared_ptr<OauthSource> oauth, std::optional<OidcFailures> oidc)
    : oauth_(std::move(oauth)),
      oidc_(std::move(oidc)),
      wake_fd_(wake_fd),
      client_(std::move(client)),
      queue_(rd_kafka_queue_get_main(client_.get())),
      watch_(loop == nullptr ? nullptr : loop->watch(wake_fd, true, false)) {
  rd_kafka_set_log_queue(client_.get(), queue_.get());
  rd_kafka_queue_io_event_enable(queue_.get(), wake_fd_, &kWakeToken, sizeof(kWakeToken));
}

ClientInstance::~ClientInstance() {
  watch_.reset();
  rd_kafka_queue_io_event_enable(queue_.get(), -1, nullptr, 0);
  // What is purged is never counted as sent; without it the library complains about each record.
  // A consumer has nothing to purge and says so.
  purge_all();
  queue_.reset();
  if (oauth_ != nullptr) {
    run_detached([client = client_.release(), source = oauth_] { destroy_kafka_client(client); },
                 kDestroyWait);
  }
  client_.reset();
  close(wake_fd_);
}

void ClientInstance::purge_all() const { static_cast<void>(rd_kafka_purge(client(), kPurgeAll)); }

Result<> ClientInstance::share_wake(const ClientInstance& other) const {
  // The library writes once until the queue is read, and that may have gone to the old eventfd.
  if (dup3(other.wake_fd_, wake_fd_, O_CLOEXEC) < 0 ||
      write(wake_fd_, &kWakeToken, sizeof(kWakeToken)) < 0) {
    return fail(ErrorKind::transient, std::string("cannot share an eventfd: ") + strerror(errno));
  }
  return {};
}

// The eventfd keeps what is written meanwhile, so nothing is missed when waking begins again.
void ClientInstance::set_waking(bool on) {
  waking_ = on;
  watch_->set_interest(on, false);
}

bool ClientInstance::take_wake() {
  rebootstrap_.drive(client(), std::chrono::steady_clock::now());
  if (!waking_) return true;
  if (watch_ != nullptr) {
    if (!watch_->readable()) return false;
    watch_->clear();
  }
  std::uint64_t count = 0;
  // EAGAIN only means that somebody drained it before: the queue is looked at either way.
  static_cast<void>(!read(wake_fd_, &count, sizeof(count)));
  return true;
}

void ClientInstance::wait(MonoTime until) {
  const auto left =
      std::chrono::ceil<std::chrono::milliseconds>(until - std::chrono::steady_clock::now());
  pollfd wake{wake_fd_, POLLIN, 0};
  static_cast<void>(::poll(&wake, 1, static_cast<int>(std::max<std::int64_t>(left.count(), 0))));
}

EventHandle ClientInstance::poll(int timeout_ms) {
  EventHandle event(rd_kafka_queue_poll(queue_.get(), timeout_ms));
  while (event != nullptr && oidc_ && oidc_->take(client_.get(), event.get())) {
    event.reset(rd_kafka_queue_poll(queue_.get(), 0));
  }
  // A client that shares another's eventfd is polled without a call to take_wake().
  if (event == nullptr) rebootstrap_.drive(client(), std::chrono::steady_clock::now());
  return event;
}

}  // namespace outrider
