#include "core/checkpoint/tenure_numbers.h"

#include <gtest/gtest.h>

namespace outrider {
namespace {

StoredPosition signed_by(const char* writer, std::uint64_t tenure) {
  StoredPosition position;
  position.writer = writer;
  position.tenure = tenure;
  return position;
}

TEST(TenureNumbers, EachLoadDrawsAHigherNumber) {
  TenureNumbers numbers("a");
  numbers.loaded(signed_by("b", 7));
  EXPECT_EQ(numbers.own(), 8U);
  numbers.loaded(std::nullopt);
  EXPECT_EQ(numbers.own(), 9U);
  numbers.loaded(signed_by("a", 9), 100);
  EXPECT_EQ(numbers.own(), 101U);
}

TEST(TenureNumbers, OnlyANewCheckpointOfAnotherRelaySupersedes) {
  TenureNumbers numbers("a");
  numbers.loaded(signed_by("b", 7));
  numbers.loaded(signed_by("b", 7));
  numbers.loaded(signed_by("a", 9));
  EXPECT_EQ(numbers.superseded(), 0U);
  numbers.loaded(signed_by("b", 11));
  EXPECT_EQ(numbers.superseded(), 10U);
}

}  // namespace
}  // namespace outrider
