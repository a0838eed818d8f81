#include "base/unique_fd.h"

#include <fcntl.h>
#include <gtest/gtest.h>

namespace outrider {
namespace {

bool is_open(int fd) { return fcntl(fd, F_GETFD) != -1; }

TEST(UniqueFd, TheLastOwnerCloses) {
  const int first = open("/dev/null", O_RDONLY);
  const int second = open("/dev/null", O_RDONLY);
  {
    UniqueFd owner(first);
    {
      UniqueFd from(second);
      owner = UniqueFd(std::move(from));
    }
    EXPECT_FALSE(is_open(first));
    EXPECT_TRUE(is_open(second));
    EXPECT_EQ(owner.get(), second);
  }
  EXPECT_FALSE(is_open(second));
}

}  // namespace
}  // namespace outrider
