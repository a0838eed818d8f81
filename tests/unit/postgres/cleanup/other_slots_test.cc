#include "postgres/cleanup/other_slots.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "postgres/catalog/coverage.h"

namespace outrider {
namespace {

Lsn at(std::uint64_t position) { return Lsn::from_wire(position); }

PipelineConfig naming_b() {
  PipelineConfig config;
  config.cleanup.other_slots = {"b"};
  config.cleanup.names_other_slots = true;
  return config;
}

/// One slot of the server, whose WAL ends at 0/500. Each call is a new process's.
OtherSlots seeing(const std::string& slot, const std::string& notice,
                  const PipelineConfig& config = naming_b(), const char* status = "reserved") {
  OtherSlots others(config);
  others.take({{"slot_name", "confirmed_flush_lsn", "wal_status", "temporary", "notice", "wal_end"},
               {{slot, "0/400", status, "f", notice, "0/500"}}});
  return others;
}

TEST(OtherSlots, ANewlyNamedSlotCoversNoEarlierRowUnlessTheTablesWereEmpty) {
  std::string noted;
  EXPECT_TRUE(seeing("b", "").follow(noted, {}));
  EXPECT_FALSE(seeing("b", "").follow(noted, {}));
  noted = "1,a";
  EXPECT_TRUE(seeing("b", "").follow(noted, at(1)));
  noted.clear();
  EXPECT_FALSE(seeing("b", "0 16 0").follow(noted, at(16)));
  noted.clear();
  EXPECT_TRUE(seeing("b", "0 17 0").follow(noted, at(16)));
}

TEST(OtherSlots, ASlotThatWasAwayStartsTheCoverageAnewWhenItIsBack) {
  for (OtherSlots away : {seeing("other", ""), seeing("b", "", naming_b(), "lost")}) {
    std::string noted = "1,b";
    EXPECT_FALSE(away.follow(noted, {}));
    EXPECT_TRUE(away.missing() && away.behind(at(1)));
    EXPECT_TRUE(seeing("b", "").follow(noted, {}));
  }
}

TEST(OtherSlots, ASlotThatHadARelayCountsOnlyBesideItsNoticeAlsoAfterARestart) {
  Coverage coverage{at(1), "", false};
  coverage.other_slots = "32,b";
  OtherSlots foreign = seeing("b", "");
  EXPECT_FALSE(foreign.follow(coverage.other_slots, {}) || foreign.behind(at(0x400)));
  EXPECT_TRUE(foreign.behind(at(0x401)));
  EXPECT_FALSE(seeing("b", "0 32 0").follow(coverage.other_slots, {}));

  coverage = Coverage::decode(coverage.encode(), coverage.encode_premises());
  OtherSlots stopped = seeing("b", "");
  EXPECT_FALSE(stopped.follow(coverage.other_slots, {}));
  EXPECT_TRUE(stopped.behind(at(1)));
  EXPECT_TRUE(seeing("b", "1 0 0").follow(coverage.other_slots, {}));
  EXPECT_FALSE(seeing("b", "1 0 0").follow(coverage.other_slots, {}));
}

TEST(OtherSlots, AWrittenListLeavesOnlyTheFilesReadersOfTheSameTablesToWarnOf) {
  EXPECT_TRUE(seeing("c", "", PipelineConfig()).unheeded());
  PipelineConfig config = naming_b();
  EXPECT_FALSE(seeing("c", "", config).unheeded());
  std::vector<PipelineConfig> file(2);
  file[0].source.slot = "c";
  file[1].source.slot = "d";
  file[1].outbox.tables = {"public.other"};
  config.cleanup.file_pipelines = std::make_shared<const std::vector<PipelineConfig>>(file);
  EXPECT_TRUE(seeing("c", "", config).unheeded());
  EXPECT_FALSE(seeing("d", "", config).unheeded());
}

}  // namespace
}  // namespace outrider
