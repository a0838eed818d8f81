#include "postgres/client/host_search.h"

#include <gtest/gtest.h>

#include <chrono>
#include <string>
#include <vector>

#include "postgres/client/login_warnings.h"

namespace outrider {
namespace {

constexpr std::chrono::seconds kHostTimeout{10};

Endpoint at_port(const char* port) { return {"127.0.0.1", port, "127.0.0.1"}; }

ConninfoParameters three_hosts() {
  return {{"host", "127.0.0.1,127.0.0.1,127.0.0.1"}, {"port", "1,2,3"}};
}

ConninfoParameters arranged(ConninfoParameters parameters) {
  HostSearch().arrange(parameters);
  return parameters;
}

class HostSearchTest : public testing::Test {
 protected:
  void TearDown() override {
    for (const char* port : {"1", "2", "3"}) HostSearch::note_answer(at_port(port));
    HostSearch::note_answer({"localhost", "1", "127.0.0.1"});
  }
};

TEST_F(HostSearchTest, TriesSilentHostsLastUntilTheyAnswer) {
  EXPECT_EQ(arranged(three_hosts()), three_hosts());
  HostSearch::note_silence(at_port("2"), kHostTimeout);
  HostSearch::note_silence(at_port("1"), kHostTimeout);
  EXPECT_EQ(arranged(three_hosts())["port"], "3,2,1");
  HostSearch::note_answer(at_port("1"));
  EXPECT_EQ(arranged(three_hosts())["port"], "1,3,2");
}

TEST_F(HostSearchTest, KeepsTheListsPairedAndUnshuffled) {
  HostSearch::note_silence(at_port("1"), kHostTimeout);
  const ConninfoParameters wanted = {{"host", "/run,127.0.0.1"},
                                     {"hostaddr", ",127.0.0.1"},
                                     {"port", "1,1"},
                                     {"load_balance_hosts", "disable"}};
  EXPECT_EQ(arranged({{"host", "127.0.0.1,/run"}, {"port", "1"}, {"load_balance_hosts", "random"}}),
            wanted);
}

TEST_F(HostSearchTest, JudgesEachAddressOfANameByItself) {
  const ConninfoParameters name = {{"host", "localhost"}, {"port", "1"}};
  HostSearch::note_silence({"localhost", "1", "127.0.0.2"}, kHostTimeout);
  EXPECT_FALSE(HostSearch::are_all_silent(name)) << "the name has moved";
  HostSearch::note_silence({"localhost", "1", "127.0.0.1"}, kHostTimeout);
  EXPECT_EQ(arranged({{"host", "localhost,localhost"},
                      {"hostaddr", "127.0.0.1,127.0.0.2"},
                      {"port", "1"}})["hostaddr"],
            "127.0.0.2,127.0.0.1");
}

TEST_F(HostSearchTest, TakesOverOnlyAWaitThatWasAsLongAsItsOwn) {
  HostSearch search;
  ConninfoParameters parameters = three_hosts();
  search.arrange(parameters);
  HostSearch::note_silence(at_port("1"), kHostTimeout / 2);
  EXPECT_FALSE(search.is_hopeless(at_port("1"), kHostTimeout));
  HostSearch::note_silence(at_port("1"), kHostTimeout);
  EXPECT_TRUE(search.is_hopeless(at_port("1"), kHostTimeout));
  HostSearch later;
  later.arrange(parameters);
  EXPECT_FALSE(later.is_hopeless(at_port("1"), kHostTimeout)) << "it may be the primary by now";
}

TEST_F(HostSearchTest, GivesEachHostUpOnceAndReportsItOnce) {
  std::vector<std::string> told;
  const LoginWarnings listener([&told](const LoginWarning& each) { told.push_back(each.summary); });
  HostSearch search;
  for (const std::string port : {"1", "2", "3"}) {
    ConninfoParameters parameters = three_hosts();
    HostSearch::note_silence(at_port(port.c_str()), kHostTimeout);
    EXPECT_EQ(search.give_up(at_port(port.c_str()), parameters), port != "3");
    EXPECT_TRUE(search.is_hopeless(at_port("1"), kHostTimeout));
  }
  EXPECT_EQ(told.size(), 3U);
}

TEST_F(HostSearchTest, RemembersALimitedNumberOfHosts) {
  const auto socket = [](int port) { return Endpoint{"/run", std::to_string(port), ""}; };
  for (int port = 0; port <= 256; ++port) HostSearch::note_silence(socket(port), kHostTimeout);
  EXPECT_FALSE(HostSearch::are_all_silent({{"host", "/run"}, {"port", "0"}}));
  EXPECT_TRUE(HostSearch::are_all_silent({{"host", "/run"}, {"port", "1"}}));
  for (int port = 0; port <= 256; ++port) HostSearch::note_answer(socket(port));
}

}  // namespace
}  // namespace outrider
