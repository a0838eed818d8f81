// webhook_limit URL ROWS REQUESTS [HEADER...]: the most that a bare client posts to an endpoint.
//
// Sends made-up events 1 to ROWS, one a request and REQUESTS at once, over kept connections. Every
// request has the same headers, so nothing is signed. Ends with 1 at the first answer but 204.
#include <curl/curl.h>

#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "bench/payload.h"

namespace {

constexpr std::uint64_t kKeys = 1'000;
constexpr std::size_t kBodyBytes = 160;

struct Request {
  CURL* handle = nullptr;
  std::uint64_t number = 0;  // 0 while the handle is idle.
  std::string body;
};

void check_answer(CURL* handle, CURLcode result) {
  long status = 0;
  curl_easy_getinfo(handle, CURLINFO_RESPONSE_CODE, &status);
  if (result == CURLE_OK && status == 204) return;
  std::fprintf(stderr, "webhook_limit: %s, status %ld\n", curl_easy_strerror(result), status);
  std::exit(1);
}

}  // namespace

int main(int argc, char** argv) {
  if (argc < 4) {
    std::fputs("usage: webhook_limit URL ROWS REQUESTS [HEADER...]\n", stderr);
    return 64;
  }
  const std::uint64_t rows = std::stoull(argv[2]);
  curl_slist* headers = nullptr;
  for (const char* line : std::span(argv + 4, argv + argc)) {
    headers = curl_slist_append(headers, line);
  }
  std::vector<Request> requests(std::stoull(argv[3]));
  for (Request& request : requests) {
    request.handle = curl_easy_init();
    curl_easy_setopt(request.handle, CURLOPT_URL, argv[1]);
    curl_easy_setopt(request.handle, CURLOPT_PROXY, "");
    curl_easy_setopt(request.handle, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(request.handle, CURLOPT_HTTPHEADER, headers);
  }
  CURLM* multi = curl_multi_init();
  curl_multi_setopt(multi, CURLMOPT_MAXCONNECTS, std::stol(argv[3]));
  std::set<std::uint64_t> unanswered;
  for (std::uint64_t next = 1; next <= rows || !unanswered.empty();) {
    for (Request& request : requests) {
      // A key's next event must not overtake its last.
      const bool may_overtake = !unanswered.empty() && next - *unanswered.begin() >= kKeys;
      if (request.number != 0 || next > rows || may_overtake) continue;
      request.number = next++;
      request.body = outrider::bench::make_payload(request.number, kBodyBytes);
      curl_easy_setopt(request.handle, CURLOPT_POSTFIELDS, request.body.c_str());
      curl_multi_add_handle(multi, request.handle);
      unanswered.insert(request.number);
    }
    int count = 0;
    curl_multi_poll(multi, nullptr, 0, 1'000, nullptr);
    curl_multi_perform(multi, &count);
    while (const CURLMsg* done = curl_multi_info_read(multi, &count)) {
      Request& request = *std::ranges::find(requests, done->easy_handle, &Request::handle);
      check_answer(request.handle, done->data.result);
      curl_multi_remove_handle(multi, request.handle);
      unanswered.erase(request.number);
      request.number = 0;
    }
  }
  for (const Request& request : requests) curl_easy_cleanup(request.handle);
  curl_multi_cleanup(multi);
  curl_slist_free_all(headers);
  return 0;
}
