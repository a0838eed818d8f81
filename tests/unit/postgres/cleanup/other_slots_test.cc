#include "postgres/cleanup/other_slots.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>

namespace outrider {
namespace {

Lsn at(std::uint64_t position) { return Lsn::from_wire(position); }

PipelineConfig naming_b() {
  PipelineConfig config;
  config.cleanup.other_slots = {"b"};
  config.cleanup.names_other_slots = true;
  return config;
}

/// One slot of the server, which is confirmed up to 0/400.
OtherSlots seeing(const std::string& slot, const PipelineConfig& config = naming_b(),
                  const char* status = "reserved") {
  OtherSlots others(config);
  others.take({{"slot_name", "confirmed_flush_lsn", "wal_status", "temporary", "announced"},
               {{slot, "0/400", status, "f", ""}}});
  return others;
}

TEST(OtherSlots, AListedSlotMustExistAndHavePassedTheMark) {
  for (const OtherSlots& away : {seeing("other"), seeing("b", naming_b(), "lost")}) {
    EXPECT_TRUE(away.missing() && away.behind(at(1)));
  }
  EXPECT_FALSE(seeing("b").behind(at(0x400)));
  EXPECT_TRUE(seeing("b").behind(at(0x401)));
}

TEST(OtherSlots, OnlySlotsThatNeitherTheFileNorAListHasAreWarnedOf) {
  EXPECT_FALSE(seeing("c").unheeded());
  PipelineConfig config;
  EXPECT_TRUE(seeing("c", config).unheeded());
  std::vector<PipelineConfig> file(1);
  file[0].source.slot = "c";
  config.cleanup.file_pipelines = std::make_shared<const std::vector<PipelineConfig>>(file);
  EXPECT_FALSE(seeing("c", config).unheeded());
}

}  // namespace
}  // namespace outrider
