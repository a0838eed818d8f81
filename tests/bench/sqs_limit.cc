// sqs_limit PORT QUEUE_URL ROWS REQUESTS: the most that a bare client gets into a FIFO queue.
//
// Sends made-up events 1 to ROWS to 127.0.0.1 in signed batches of ten, REQUESTS at once, with the
// key as group and a deduplication id. Ends with 1 at the first entry that is not accepted.
#include <curl/curl.h>

#include <algorithm>
#include <array>
#include <cinttypes>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <set>
#include <string>
#include <vector>

#include "bench/payload.h"

namespace {

constexpr std::uint64_t kGroups = 1'000;
constexpr std::uint64_t kBatch = 10;
constexpr std::size_t kBodyBytes = 160;

struct Request {
  CURL* handle = nullptr;
  std::uint64_t first = 0;
  std::uint64_t count = 0;
  std::string body;
  std::string answer;
};

void require(bool holds, const std::string& what) {
  if (holds) return;
  std::fprintf(stderr, "sqs_limit: %s\n", what.c_str());
  std::exit(1);
}

std::size_t keep_answer(char* data, std::size_t size, std::size_t count, void* answer) {
  static_cast<std::string*>(answer)->append(data, size * count);
  return size * count;
}

std::string batch_of(const std::string& queue_url, std::uint64_t first, std::uint64_t count) {
  std::string body = R"({"QueueUrl":")" + queue_url + R"(","Entries":[)";
  for (std::uint64_t number = first; number < first + count; ++number) {
    std::array<char, 48> id{};
    std::snprintf(id.data(), id.size(), "00000000-0000-4000-8000-%012" PRIu64, number);
    body += R"({"Id":")" + std::to_string(number - first) + R"(","MessageGroupId":"key-)" +
            std::to_string(number % kGroups) + R"(","MessageDeduplicationId":")" + id.data() +
            R"(","MessageAttributes":{"id":{"DataType":"String","StringValue":")" + id.data() +
            R"("}},"MessageBody":")";
    for (const char c : outrider::bench::make_payload(number, kBodyBytes)) {
      if (c == '"') body += '\\';
      body += c;
    }
    body += "\"},";
  }
  body.back() = ']';
  return body + "}";
}

void prepare(Request& request, const std::string& endpoint, curl_slist* headers) {
  request.handle = curl_easy_init();
  curl_easy_setopt(request.handle, CURLOPT_URL, endpoint.c_str());
  curl_easy_setopt(request.handle, CURLOPT_PROXY, "");
  curl_easy_setopt(request.handle, CURLOPT_HTTPHEADER, headers);
  curl_easy_setopt(request.handle, CURLOPT_AWS_SIGV4, "aws:amz:eu-west-1:sqs");
  curl_easy_setopt(request.handle, CURLOPT_USERPWD, "DUMMYKEY:DummySecret");
  curl_easy_setopt(request.handle, CURLOPT_WRITEFUNCTION, keep_answer);
  curl_easy_setopt(request.handle, CURLOPT_WRITEDATA, &request.answer);
}

void check_answer(const Request& request, CURLcode result) {
  require(result == CURLE_OK, curl_easy_strerror(result));
  std::uint64_t accepted = 0;
  for (std::size_t at = 0; (at = request.answer.find("\"MessageId\"", at)) != std::string::npos;
       ++at) {
    ++accepted;
  }
  require(accepted == request.count, "not all were accepted: " + request.answer);
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 5) {
    std::fputs("usage: sqs_limit PORT QUEUE_URL ROWS REQUESTS\n", stderr);
    return 64;
  }
  const std::uint64_t rows = std::stoull(argv[3]);
  curl_slist* headers = nullptr;
  for (const char* line : {"Content-Type: application/x-amz-json-1.0",
                           "X-Amz-Target: AmazonSQS.SendMessageBatch", "Expect:"}) {
    headers = curl_slist_append(headers, line);
  }
  std::vector<Request> requests(std::stoull(argv[4]));
  for (Request& request : requests) {
    prepare(request, std::string("http://127.0.0.1:") + argv[1] + "/", headers);
  }
  CURLM* multi = curl_multi_init();
  std::set<std::uint64_t> unanswered;  // The first number of each batch.
  for (std::uint64_t next = 1; next <= rows || !unanswered.empty();) {
    for (Request& request : requests) {
      // A key's next event must not overtake its last.
      const bool may_overtake = !unanswered.empty() && next - *unanswered.begin() >= kGroups;
      if (request.count != 0 || next > rows || may_overtake) continue;
      request.first = next;
      request.count = std::min(kBatch, rows + 1 - next);
      request.body = batch_of(argv[2], next, request.count);
      request.answer.clear();
      curl_easy_setopt(request.handle, CURLOPT_POSTFIELDS, request.body.c_str());
      curl_multi_add_handle(multi, request.handle);
      unanswered.insert(next);
      next += request.count;
    }
    int count = 0;
    curl_multi_poll(multi, nullptr, 0, 1'000, nullptr);
    curl_multi_perform(multi, &count);
    while (const CURLMsg* done = curl_multi_info_read(multi, &count)) {
      Request& request = *std::ranges::find(requests, done->easy_handle, &Request::handle);
      check_answer(request, done->data.result);
      curl_multi_remove_handle(multi, request.handle);
      unanswered.erase(request.first);
      request.count = 0;
    }
  }
  for (const Request& request : requests) curl_easy_cleanup(request.handle);
  curl_multi_cleanup(multi);
  curl_slist_free_all(headers);
  return 0;
}
