#include "service/admin/http_routes.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <arpa/inet.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <memory>
#include <string>

#include "service/admin/control_status.h"
#include "service/admin/status_page.h"

namespace outrider {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

HttpRequest request_of(const char* path, const char* authorization = "") {
  return HttpRequest{"GET", path, authorization};
}

TEST(HttpAccess, WithoutATokenOnlyANameThatNoSiteCanHaveOpensTheStatus) {
  const auto is_refused = [](const char* host) {
    HttpRequest request = request_of("/status");
    request.headers["host"] = host;
    return refusal_without_token(request, true).has_value();
  };
  for (const char* host : {"localhost", "LOCALHOST:1", "127.0.0.1:9640", "127.1.2.3", "[::1]:1"}) {
    EXPECT_FALSE(is_refused(host)) << host;
  }
  for (const char* host : {"a.test", "localhost.a.test", "127.0.0.1.a.test:1", "10.0.0.1"}) {
    EXPECT_TRUE(is_refused(host)) << host;
  }
}

TEST(HttpAccess, WithATokenOnlyProbesAndTheEmptyPageAreOpen) {
  const Result<std::string> token = std::string("s3cret");
  for (const char* path : {"/", "/livez", "/readyz", "/readyz/any"}) {
    EXPECT_FALSE(refusal_of(request_of(path), token)) << path;
  }
  for (const char* path :
       {"/status", "/metrics", "/none", "", "//", "/livez/", "/readyz.", "/Livez"}) {
    const std::optional<HttpResponse> refusal = refusal_of(request_of(path), token);
    ASSERT_TRUE(refusal) << path;
    EXPECT_EQ(refusal->status, 401) << path;
    EXPECT_EQ(refusal->headers.at(0).first, "WWW-Authenticate");
    EXPECT_THAT(refusal->body, Not(HasSubstr("s3cret")));
    EXPECT_TRUE(refusal_of(request_of(path, "Bearer wrong"), token)) << path;
    EXPECT_FALSE(refusal_of(request_of(path, "Bearer s3cret"), token)) << path;
  }
}

TEST(HttpAccess, ATokenThatCannotBeReadOpensNothing) {
  const Result<std::string> unread = fail(ErrorKind::configuration, "no file \"/secret/path\"");
  const std::optional<HttpResponse> refusal = refusal_of(request_of("/status", "Bearer "), unread);
  ASSERT_TRUE(refusal);
  EXPECT_EQ(refusal->status, 503);
  EXPECT_THAT(refusal->body, Not(HasSubstr("/secret/path")));
  EXPECT_FALSE(refusal_of(request_of("/livez"), unread));
}

TEST(HttpAccess, AnEmptyOrUnsendableTokenIsAMistakeOfTheConfiguration) {
  HttpConfig config;
  EXPECT_EQ(*http_token(config), "");
  config.token.raw = "s3cret";
  EXPECT_EQ(*http_token(config), "s3cret");
  config.token.raw = "${env:OUTRIDER_TEST_TOKEN}";
  EXPECT_FALSE(http_token(config));
  setenv("OUTRIDER_TEST_TOKEN", "", 1);
  ASSERT_FALSE(http_token(config)) << "an empty secret would let nobody in, or everybody";
  setenv("OUTRIDER_TEST_TOKEN", "two words", 1);
  ASSERT_FALSE(http_token(config));
  EXPECT_EQ(http_token(config).error().kind, ErrorKind::configuration);
  EXPECT_THAT(http_token(config).error().message, Not(HasSubstr("two words")));
  setenv("OUTRIDER_TEST_TOKEN", "one", 1);
  EXPECT_EQ(*http_token(config), "one") << "read anew each time";
  unsetenv("OUTRIDER_TEST_TOKEN");
}

/// Moves by hand.
class HandClock final : public Clock {
 public:
  Now now() const override { return now_; }
  void pass(std::chrono::seconds time) { now_.mono += time; }

 private:
  Now now_ = SystemClock().now();
};

/// A pipeline that is never turned is due all the time and does nothing: the stuck one.
class LivezTest : public ::testing::Test {
 protected:
  LivezTest() {
    config_.name = "orders";
    config_.source.dsn.raw = "host=127.0.0.1 port=1 dbname=x user=x";
    config_.route.topic = "t";
    pipeline_ = std::make_unique<SupervisedPipeline>(
        std::move(*Pipeline::create(*loop_, log_, clock_, config_, out_)), OnPipelineFailure::exit);
    target_ = std::make_unique<PipelineTarget>(*pipeline_);
    routes_.add(*pipeline_, *target_);
  }
  ~LivezTest() override { std::fclose(out_); }

  std::string ask(const std::string& path) {
    const int fd = socket(AF_INET, SOCK_STREAM, 0);
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = htons(http_->port());
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    EXPECT_EQ(connect(fd, reinterpret_cast<const sockaddr*>(&address), sizeof(address)), 0);
    const std::string request = "GET " + path + " HTTP/1.1\r\nHost: localhost\r\n\r\n";
    EXPECT_GT(send(fd, request.data(), request.size(), MSG_NOSIGNAL), 0);
    std::string answer;
    std::string buffer(65536, '\0');
    for (int turn = 0; turn < 1'000; ++turn) {
      loop_->wait(std::chrono::steady_clock::now() + std::chrono::milliseconds(10));
      http_->drive(clock_.now());
      const ssize_t count = recv(fd, buffer.data(), buffer.size(), MSG_DONTWAIT);
      if (count == 0) {
        break;
      }
      answer.append(buffer, 0, count > 0 ? static_cast<std::size_t>(count) : 0);
    }
    close(fd);
    return answer;
  }

  void seconds(int count) {
    for (int i = 0; i < count; ++i) {
      clock_.pass(std::chrono::seconds(1));
      pipeline_->note_turn(clock_.now());
      routes_.note_turn(clock_.now());
    }
  }

  std::FILE* out_ = std::tmpfile();
  HandClock clock_;
  Log log_{LogConfig{LogLevel::error, LogFormat::text}};
  MetricsRegistry registry_;
  std::unique_ptr<EventLoop> loop_ = std::move(*EventLoop::create());
  std::unique_ptr<HttpEndpoint> http_ = std::move(*HttpEndpoint::create(*loop_, "127.0.0.1:0"));
  HttpRoutes routes_{*http_, HttpConfig{}, log_, clock_, registry_};
  PipelineConfig config_;
  std::unique_ptr<SupervisedPipeline> pipeline_;
  std::unique_ptr<PipelineTarget> target_;
};

TEST_F(LivezTest, FailsForAPipelineThatIsDueAndDoesNothing) {
  seconds(2);
  EXPECT_THAT(ask("/livez"), HasSubstr("200 OK"));
  seconds(61);
  const std::string answer = ask("/livez");
  EXPECT_THAT(answer, HasSubstr(" 503 "));
  EXPECT_THAT(answer, HasSubstr("orders: nothing has moved for 6"));
  EXPECT_THAT(ask("/readyz"), HasSubstr(" 503 "));
  pipeline_->current().turn(clock_.now());  // It begins to connect: an outage is movement.
  seconds(1);
  EXPECT_THAT(ask("/livez"), HasSubstr("200 OK"));
}

TEST_F(LivezTest, AnswersEveryPathThatThePageNeeds) {
  EXPECT_THAT(ask("/"), HasSubstr("Content-Security-Policy: default-src 'none'"));
  EXPECT_THAT(ask("/status"), HasSubstr("\"name\":\"orders\""));
  EXPECT_THAT(ask("/metrics"), HasSubstr(" 200 "));
  EXPECT_THAT(ask("/none"), HasSubstr(" 404 "));
}

std::string header_of(const HttpResponse& response, const std::string& wanted) {
  for (const auto& [name, value] : response.headers) {
    if (name == wanted) {
      return value;
    }
  }
  return {};
}

TEST(StatusPage, IsOnePageWithAStrictPolicyAndANonceOfItsOwn) {
  const HttpResponse one = status_page_response();
  const HttpResponse two = status_page_response();
  const std::string policy = header_of(one, "Content-Security-Policy");
  EXPECT_THAT(policy, HasSubstr("default-src 'none'"));
  EXPECT_THAT(policy, HasSubstr("connect-src 'self'"));
  EXPECT_THAT(policy, HasSubstr("frame-ancestors 'none'"));
  EXPECT_THAT(policy, Not(HasSubstr("unsafe")));
  EXPECT_NE(policy, header_of(two, "Content-Security-Policy"));
  const std::string begin = "script-src 'nonce-";
  const std::string nonce = policy.substr(policy.find(begin) + begin.size(), 32);
  EXPECT_THAT(one.body, HasSubstr("<script nonce=\"" + nonce + "\">"));
  EXPECT_THAT(one.body, HasSubstr("<style nonce=\"" + nonce + "\">"));
  EXPECT_THAT(one.body, Not(HasSubstr("{{nonce}}")));
  EXPECT_THAT(one.body, HasSubstr("</html>")) << "the whole page is in the binary";
}

TEST(StatusPage, NeedsNothingFromOutsideAndNoInlineStyle) {
  std::string page(kStatusPage);
  const std::string name_space = "http://www.w3.org/2000/svg";
  for (std::size_t at = page.find(name_space); at != std::string::npos;
       at = page.find(name_space)) {
    page.erase(at, name_space.size());
  }
  for (const char* outside : {"src=", "http:", "https:", "@import", "url(", "href=\"/",
                              " style=", " onclick", "innerHTML", "eval("}) {
    EXPECT_THAT(page, Not(HasSubstr(outside)));
  }
}

}  // namespace
}  // namespace outrider
