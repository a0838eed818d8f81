#include "base/net/http_client.h"

#include <curl/curl.h>
#include <poll.h>

#include <chrono>
#include <utility>

#include "base/check.h"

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
  watch_sockets();
}

HttpClient::ReadySockets HttpClient::poll_unwatched() const {
  std::vector<pollfd> polled;
  for (const auto& [socket, what] : unwatched_) {
    const int events =
        ((what & CURL_POLL_IN) != 0 ? POLLIN : 0) | ((what & CURL_POLL_OUT) != 0 ? POLLOUT : 0);
    polled.push_back({socket, static_cast<short>(events), 0});
  }
  ReadySockets ready;
  if (polled.empty() || poll(polled.data(), polled.size(), 0) <= 0) return ready;
  for (const pollfd& each : polled) {
    const int events = ((each.revents & ~POLLOUT) != 0 ? CURL_CSELECT_IN : 0) |
                       ((each.revents & POLLOUT) != 0 ? CURL_CSELECT_OUT : 0);
    if (events != 0) ready.emplace_back(each.fd, events);
  }
  return ready;
}

// A watch costs two system calls for each request, so there is none while answers come at once.
void HttpClient::watch_sockets() {
  if (!poll_unwatched().empty()) return;
  for (const auto& [socket, what] : std::exchange(unwatched_, {})) {
    watches_[socket] = loop_.watch(socket, (what & CURL_POLL_IN) != 0, (what & CURL_POLL_OUT) != 0);
  }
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
  ReadySockets ready = poll_unwatched();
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
  watch_sockets();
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
  const auto watch = connections.watches_.find(socket);
  if (what == CURL_POLL_REMOVE) {
    connections.watches_.erase(socket);
    connections.unwatched_.erase(socket);
  } else if (watch != connections.watches_.end()) {
    watch->second->set_interest((what & CURL_POLL_IN) != 0, (what & CURL_POLL_OUT) != 0);
  } else {
    connections.unwatched_[socket] = what;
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
