#include "sinks/kafka/client/credentials.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <fstream>
#include <string>

namespace outrider {
namespace {

using Change = Credentials::Change;

class CredentialsTest : public testing::Test {
 protected:
  CredentialsTest() {
    std::string name = testing::TempDir() + "/outrider-ca-XXXXXX";
    const int fd = mkstemp(name.data());
    if (fd >= 0) close(fd);
    path_ = name;
    settings_.bootstrap_servers = "a:1";
    settings_.properties = {{"sasl.username", "u"},
                            {"sasl.password", "p"},
                            {"ssl.ca.location", path_},
                            {"linger.ms", "1"}};
    used_ = Credentials(settings_);
  }
  ~CredentialsTest() override { std::remove(path_.c_str()); }

  std::string path_;
  ProducerSettings settings_;
  Credentials used_{settings_};
};

TEST_F(CredentialsTest, AreTheSameWhileNothingChanges) {
  EXPECT_EQ(used_.compare(settings_), Change::none);
}

TEST_F(CredentialsTest, TellAPasswordFromTheRest) {
  settings_.properties["sasl.password"] = "other";
  EXPECT_EQ(used_.compare(settings_), Change::password);
  settings_.properties["sasl.username"] = "other";
  EXPECT_EQ(used_.compare(settings_), Change::password);
  settings_.properties["linger.ms"] = "2";
  EXPECT_EQ(used_.compare(settings_), Change::other);
}

TEST_F(CredentialsTest, NoticeAFileOfTheSameNameWithAnotherContent) {
  std::ofstream(path_) << "another certificate";
  EXPECT_EQ(used_.compare(settings_), Change::other);
}

TEST_F(CredentialsTest, NoticeAFileThatWasReplacedOrIsGone) {
  const std::string fresh = path_ + ".new";
  std::ofstream(fresh) << "";
  ASSERT_EQ(std::rename(fresh.c_str(), path_.c_str()), 0);
  EXPECT_EQ(used_.compare(settings_), Change::other);
  std::remove(path_.c_str());
  EXPECT_EQ(used_.compare(settings_), Change::other);
}

TEST_F(CredentialsTest, NoticeOtherBrokers) {
  settings_.bootstrap_servers = "b:1";
  EXPECT_EQ(used_.compare(settings_), Change::other);
}

}  // namespace
}  // namespace outrider
