#include "commands/demo/throwaway_postgres.h"

#include <gtest/gtest.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstdlib>

namespace outrider::demo {
namespace {

TEST(MajorOfVersionText, IsTheFirstNumber) {
  EXPECT_EQ(major_of_version_text("postgres (PostgreSQL) 15.20 (Debian 15.20-0+deb12u1)"), 15);
  EXPECT_EQ(major_of_version_text("postgres (PostgreSQL) 18beta1"), 18);
  EXPECT_EQ(major_of_version_text("no such file"), 0);
}

TEST(FindPostgres, TakesTheServerOnThePathIfItsUserCanReachIt) {
  auto directory = ScratchDirectory::create(std::nullopt);
  ASSERT_TRUE(directory);
  for (const char* name : {"initdb", "postgres"}) {
    ASSERT_TRUE(write_file(directory->file(name), "#!/bin/sh\necho postgres 99.1\n"));
    ASSERT_EQ(chmod(directory->file(name).c_str(), 0755), 0);
  }
  const std::string path = std::getenv("PATH");
  setenv("PATH", directory->path().c_str(), 1);
  const auto ours = find_postgres(std::nullopt);
  const auto anothers = find_postgres(UserId{getuid() + 1, getgid() + 1});
  setenv("PATH", path.c_str(), 1);

  ASSERT_TRUE(ours);
  EXPECT_EQ(ours->major, 99);
  if (anothers) {
    EXPECT_TRUE(anothers->directory.starts_with("/usr/lib/postgresql/"));
  } else {
    EXPECT_NE(anothers.error().message.find("cannot enter"), std::string::npos);
  }
}

}  // namespace
}  // namespace outrider::demo
