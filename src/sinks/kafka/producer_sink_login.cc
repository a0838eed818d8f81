// ProducerSink: a rotated password or certificate is taken up when the old one is refused.

#include <chrono>
#include <utility>

#include "sinks/kafka/client/client_conf.h"
#include "sinks/kafka/producer_sink.h"

namespace outrider {
namespace {

constexpr std::chrono::seconds kCredentialInterval{2};

}  // namespace

// While there is no connection: then the settings are read again, and a file that was not changed
// costs a stat. A new password is set on the living client, which loses nothing by it.
void ProducerSink::look_for_new_login() {
  if (loss_ || now_.mono < login_look_at_ || link_.trouble(now_.mono).empty()) return;
  login_look_at_ = now_.mono + kCredentialInterval;
  Result<ProducerSettings> fresh = provider_();
  if (!fresh || !check_producer_settings(*fresh)) return;  // Half of a change: look again.
  const Credentials::Change change = credentials_.compare(*fresh);
  if (change == Credentials::Change::none) {
    // The file may hold a newer token than the one that is refused.
    if (fresh->oauth.read) static_cast<void>(give_oauth_token(instance_->client(), fresh->oauth));
    return;
  }
  const auto user = fresh->properties.find("sasl.username");
  const auto password = fresh->properties.find("sasl.password");
  if (change == Credentials::Change::password && user != fresh->properties.end() &&
      password != fresh->properties.end()) {
    const ErrorHandle refused(rd_kafka_sasl_set_credentials(
        instance_->client(), user->second.c_str(), password->second.c_str()));
    if (refused == nullptr) {
      settings_ = std::move(*fresh);
      credentials_ = Credentials(settings_);
      link_.expect_login();
      log_(LogLevel::info, "the Kafka login has changed: the next connection uses the new one");
      return;
    }
  }
  if (!can_start(*fresh)) return;
  lose(Error{ErrorKind::transient,
             "the Kafka settings or certificates have changed: a new producer uses them",
             {},
             {}});
}

// Two files are never replaced at once, so a certificate and a key that do not fit are half of a
// change: better no connection for a while longer than a relay that has ended.
bool ProducerSink::can_start(const ProducerSettings& fresh) {
  Result<ConfHandle> conf = make_producer_conf(fresh);
  if (!conf) return false;
  const auto trial = ClientInstance::create(loop_, std::move(*conf), fresh.oauth);
  if (!trial) link_.warn("login", describe(trial.error()), now_.mono);
  return trial.has_value();
}

}  // namespace outrider
