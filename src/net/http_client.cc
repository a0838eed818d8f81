#include "outrider/net/http_client.h"

#include <curl/curl.h>

#include <chrono>
#include <utility>

#include "outrider/base/check.h"

namespace outrider {

HttpClient::HttpClient(EventLoop& loop, std::size_t connections_kept)
    : loop_(loop), multi_(curl_multi_init()) {
  OUTRIDER_CHECK(multi_ != nullptr, "libcurl is started and has memory");
  curl_multi_setopt(multi_, CURLMOPT_SOCKETFUNCTION, on_socket);
  curl_multi_setopt(multi_, CURLMOPT_SOCKETDATA, this);
  curl_multi_setopt(multi_, CURLMOPT_TIMERFUNCTION, on_timer);
  curl_multi_setopt(multi_, CURLMOPT_TIMERDATA, this);
  curl_multi_setopt(multi_, CURLMOPT_MAXCONNECTS, static_cast<long>(connections_kept));
}

HttpClient::~HttpClient() {
  drop_all();
  curl_multi_cleanup(multi_);
}

void HttpClient::start(std::uint64_t number, std::unique_ptr<HttpCall> call) {
  void* const handle = call->handle();
  running_[handle] = {number, std::move(call)};
  const CURLMcode added = curl_multi_add_handle(multi_, handle);
  OUTRIDER_CHECK(added == CURLM_OK, "libcurl takes a new handle");
}

void HttpClient::flush() {
  int unfinished = 0;
  timer_.reset();
  curl_multi_socket_action(multi_, CURL_SOCKET_TIMEOUT, 0, &unfinished);
  ask_timer();
  if (std::cmp_less(unfinished, running_.size())) timer_ = MonoTime{};
}

// libcurl skips its timer callback if the deadline is unchanged.
void HttpClient::ask_timer() {
  long milliseconds = -1;
  curl_multi_timeout(multi_, &milliseconds);
  on_timer(multi_, milliseconds, this);
}

std::vector<HttpClient::Ended> HttpClient::drive() {
  // Collect the ready sockets first, because libcurl's callbacks may add and remove watched
  // sockets.
  std::vector<std::pair<int, int>> ready;
  for (const auto& [socket, watch] : watches_) {
    const int events =
        (watch->readable() ? CURL_CSELECT_IN : 0) | (watch->writable() ? CURL_CSELECT_OUT : 0);
    if (events != 0) ready.emplace_back(socket, events);
    watch->clear();
  }
  int unfinished = 0;
  for (const auto& [socket, events] : ready) {
    curl_multi_socket_action(multi_, socket, events, &unfinished);
  }
  if (timer_ && std::chrono::steady_clock::now() >= *timer_) {
    curl_multi_socket_action(multi_, CURL_SOCKET_TIMEOUT, 0, &unfinished);
  }

  std::vector<Ended> replies;
  int left = 0;
  while (const CURLMsg* message = curl_multi_info_read(multi_, &left)) {
    if (message->msg != CURLMSG_DONE) continue;
    Ended& ended = replies.emplace_back(std::move(running_.extract(message->easy_handle).mapped()));
    ended.reply = ended.call->finish(message->data.result);
    curl_multi_remove_handle(multi_, ended.call->handle());
  }
  if (timer_ || !running_.empty()) ask_timer();
  return replies;
}

void HttpClient::drop(std::uint64_t number) {
  std::erase_if(running_, [this, number](const auto& each) {
    if (each.second.number == number) curl_multi_remove_handle(multi_, each.first);
    return each.second.number == number;
  });
}

void HttpClient::drop_all() {
  for (const auto& [handle, running] : running_) curl_multi_remove_handle(multi_, handle);
  running_.clear();
}

int HttpClient::on_socket(void* /*easy*/, int socket, int what, void* self, void* /*unused*/) {
  auto& connections = *static_cast<HttpClient*>(self);
  if (what == CURL_POLL_REMOVE) {
    connections.watches_.erase(socket);
    return 0;
  }
  const bool reads = (what & CURL_POLL_IN) != 0;
  const bool writes = (what & CURL_POLL_OUT) != 0;
  if (std::unique_ptr<FdWatch>& watch = connections.watches_[socket]) {
    watch->set_interest(reads, writes);
  } else {
    watch = connections.loop_.watch(socket, reads, writes);
  }
  return 0;
}

int HttpClient::on_timer(void* /*multi*/, long milliseconds, void* self) {
  std::optional<MonoTime>& timer = static_cast<HttpClient*>(self)->timer_;
  timer.reset();
  if (milliseconds >= 0) {
    timer = std::chrono::steady_clock::now() + std::chrono::milliseconds(milliseconds);
  }
  return 0;
}

}  // namespace outrider
