#include "core/checkpoint/witness.h"

#include <gtest/gtest.h>

namespace outrider {
namespace {

using namespace std::chrono_literals;

constexpr MonoTime kStart = MonoTime{} + 1h;

Lsn at(std::uint64_t position) { return Lsn::from_wire(position); }

WitnessBook durable_at(Lsn lsn) {
  WitnessBook book;
  book.reserve(lsn);
  book.written(kStart);
  book.durable();
  return book;
}

TEST(WitnessBook, ExactlyWhatIsDurableMayBeConfirmed) {
  WitnessBook book;
  book.reserve(at(100));
  ASSERT_EQ(book.due(kStart), at(100));
  book.written(kStart);
  EXPECT_EQ(book.limit(), Lsn{});
  book.reserve(at(101));
  EXPECT_FALSE(book.due(kStart + 1h)) << "one at a time";
  book.durable();
  EXPECT_EQ(book.limit(), at(100));
  EXPECT_EQ(book.deadline(), kStart + WitnessBook::kBlockedInterval);
}

TEST(WitnessBook, IdleWritesNothing) {
  EXPECT_FALSE(WitnessBook().deadline());
  WitnessBook book = durable_at(at(100));
  book.reserve(at(100));
  EXPECT_FALSE(book.deadline());
}

TEST(WitnessBook, IsWrittenAgainWhenWhatStandsBesideItHasChanged) {
  WitnessBook book = durable_at(at(100));
  book.changed();
  EXPECT_FALSE(book.due(kStart)) << "at the usual pace";
  ASSERT_EQ(book.due(kStart + WitnessBook::kInterval), at(100));
  book.written(kStart + 1h);
  book.durable();
  EXPECT_FALSE(book.deadline());
}

TEST(WitnessBook, IsHeldUntilAWitnessWithTheChangeIsDurable) {
  WitnessBook book;
  book.reserve(at(100));
  book.written(kStart);
  book.hold();
  book.durable();
  EXPECT_TRUE(book.is_held()) << "that witness was older than the change";
  book.written(kStart);
  book.lost();
  book.durable();
  EXPECT_TRUE(book.is_held()) << "its fate is not known";
  ASSERT_EQ(book.due(kStart + WitnessBook::kInterval), at(100));
  book.written(kStart);
  book.durable();
  EXPECT_FALSE(book.is_held());
}

TEST(WitnessBook, EachStreamWritesOneOfItsOwnBeforeAnythingIsConfirmed) {
  WitnessBook book = durable_at(at(100));
  book.reserve(at(120));
  book.written(kStart);
  book.reset();
  book.durable();
  EXPECT_EQ(book.limit(), Lsn{}) << "that write was from before the slot was lost";
  book.changed();
  EXPECT_FALSE(book.due(kStart + 1h)) << "the slot is not judged yet";
  book.reserve(at(100));
  EXPECT_EQ(book.due(kStart), at(100)) << "although the old witness reaches as far";
}

TEST(WitnessBook, TheLastOneDoesNotWait) {
  WitnessBook book = durable_at(at(100));
  book.settle(at(120));
  ASSERT_EQ(book.due(kStart), at(120));
  book.written(kStart);
  EXPECT_FALSE(book.settled_at(at(120)));
  book.durable();
  EXPECT_TRUE(book.settled_at(at(120)));
  EXPECT_FALSE(book.deadline());
}

}  // namespace
}  // namespace outrider
