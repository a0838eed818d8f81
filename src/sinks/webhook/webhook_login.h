// WebhookLogin holds the OAuth token, and decides when to fetch another.
//
// A token is renewed before it expires, and stays in use until then if that fails. The caller makes
// the requests. Thread: loop. Pure.
#pragma once

#include <algorithm>
#include <chrono>
#include <optional>
#include <random>
#include <string>
#include <utility>

#include "base/backoff.h"
#include "sinks/webhook/webhook_answer.h"

namespace outrider {

class WebhookLogin {
 public:
  /// An endpoint that refuses every token causes a renewal only this often.
  static constexpr std::chrono::seconds kRefusalsApart{10};

  /// The header's line, or empty while there is no valid token.
  const std::string& header() const { return header_; }
  /// Why the last fetch failed, if no earlier token is left.
  Trouble trouble() const { return header_.empty() ? failure_ : Trouble(); }
  std::optional<MonoTime> deadline() const { return earliest(fetch_at_, expires_at_); }

  /// Returns true if the caller must fetch a token now, and give the result to take().
  bool advance(MonoTime now) {
    if (expires_at_ && now >= *expires_at_) forget();
    if (!fetch_at_ || now < *fetch_at_) return false;
    fetch_at_.reset();
    asked_at_ = now;
    return true;
  }

  /// `pause` is what the token endpoint has asked for by Retry-After.
  void take(Result<WebhookToken> token, MonoTime now, std::chrono::milliseconds pause = {}) {
    const MonoTime asked_at = std::exchange(asked_at_, std::nullopt).value_or(now);
    if (!token) {
      failure_ = std::move(token).error();
      paused_until_ = now + pause;
      fetch_at_ = std::max(now + backoff_.next(), paused_until_);
      return;
    }
    failure_.reset();
    backoff_.reset();
    header_ = "Authorization: Bearer " + token->text + "\n";
    expires_at_ = fetch_at_ = std::nullopt;
    if (!token->lifetime) return;
    const std::chrono::milliseconds lifetime = *token->lifetime;
    expires_at_ = std::max(asked_at + lifetime, now + lifetime / 2);
    fetch_at_ = *expires_at_ - lifetime / 4;
  }

  /// The endpoint has refused the login.
  void refused(MonoTime now) {
    if (header_.empty() || now < next_refusal_at_) return;
    next_refusal_at_ = now + kRefusalsApart;
    renew();
  }

  void renew() {
    forget();
    if (!asked_at_) fetch_at_ = paused_until_;
  }

 private:
  void forget() {
    header_.clear();
    expires_at_.reset();
  }

  std::string header_;
  std::optional<MonoTime> fetch_at_;
  std::optional<MonoTime> asked_at_;  ///< Set while a fetch is under way.
  std::optional<MonoTime> expires_at_;
  MonoTime next_refusal_at_{};
  MonoTime paused_until_{};
  Trouble failure_ = transient("the token endpoint has not answered yet");
  Backoff backoff_{std::chrono::milliseconds(250), std::chrono::seconds(15),
                   std::random_device()()};
};

}  // namespace outrider
