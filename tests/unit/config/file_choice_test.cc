#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <cstdio>
#include <fstream>
#include <string>

#include "config_samples.h"

namespace outrider {
namespace {

using ::testing::HasSubstr;

class FileChoice : public ::testing::Test {
 protected:
  void TearDown() override { std::remove(path_.c_str()); }

  std::string name_ = "choice.v" + std::to_string(::getpid());
  std::string path_ = ::testing::TempDir() + name_ + ".yaml";
  LoadRequest request_{
      .path = {}, .environment = {{"OUTRIDER_CONFIG_IF_EXISTS", path_}}, .sets = {}};
};

TEST_F(FileChoice, AnOptionalFileIsReadWhenItIsThere) {
  EXPECT_FALSE(config_file_of(request_));
  std::ofstream(path_) << minimal_file();
  const Result<LoadedConfig> loaded = load_config(request_);
  ASSERT_TRUE(loaded);
  EXPECT_EQ(loaded->config.pipelines.at(0).name, "orders");
}

TEST_F(FileChoice, ANamedFileWinsAndHasToBeThere) {
  std::ofstream(path_) << minimal_file();
  request_.environment.emplace_back("OUTRIDER_CONFIG", "/nonexistent/a.yaml");
  const Result<LoadedConfig> loaded = load_config(request_);
  ASSERT_FALSE(loaded);
  EXPECT_THAT(loaded.error().message, HasSubstr("/nonexistent/a.yaml"));
  request_.path = "b.yaml";
  EXPECT_EQ(config_file_of(request_), "b.yaml");
}

TEST_F(FileChoice, ADanglingLinkIsAnError) {
  ASSERT_EQ(::symlink("/nonexistent/a.yaml", path_.c_str()), 0);
  request_.complete = false;
  const Result<LoadedConfig> loaded = load_config(request_);
  ASSERT_FALSE(loaded);
  EXPECT_THAT(loaded.error().message, HasSubstr("cannot read the configuration"));
}

TEST_F(FileChoice, TheSocketCanBeNamedAfterTheFile) {
  request_.complete = false;
  request_.sets = {"control.socket=/run/outrider-${config_name}/control.sock"};
  const Result<LoadedConfig> without = load_config(request_);
  ASSERT_FALSE(without);
  EXPECT_THAT(without.error().message, HasSubstr("no file is read"));
  std::ofstream(path_) << minimal_file();
  const Result<LoadedConfig> loaded = load_config(request_);
  ASSERT_TRUE(loaded);
  EXPECT_EQ(loaded->config.control.socket, "/run/outrider-" + name_ + "/control.sock");
}

}  // namespace
}  // namespace outrider
