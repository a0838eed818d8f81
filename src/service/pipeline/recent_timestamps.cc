#include "service/pipeline/recent_timestamps.h"

#include <algorithm>
#include <utility>

namespace outrider {
namespace {

class RecentTimestampMapper final : public RecordMapper {
 public:
  RecentTimestampMapper(std::unique_ptr<RecordMapper> inner, const Clock& clock)
      : inner_(std::move(inner)), clock_(clock) {}

  Result<MapOutcome> map(const Insert& insert, const RowContext& context, MappedRow& row) override {
    RowContext recent = context;
    recent.commit_time =
        std::max<WallTime>(context.commit_time, clock_.now().wall - kPolledTimestampAgeMax);
    Result<MapOutcome> outcome = inner_->map(insert, recent, row);
    // A sink compares a timestamp column with the row's true time, to tell a backlog from a fault.
    row.record.committed_ms =
        std::chrono::floor<std::chrono::milliseconds>(context.commit_time.time_since_epoch())
            .count();
    return outcome;
  }

  Result<MapOutcome> map_message(const LogicalMessage& message, const RowContext& context,
                                 MappedRow& row) override {
    return inner_->map_message(message, context, row);
  }

  void release_row() override { inner_->release_row(); }
  Result<> count_topic(std::string_view topic) override { return inner_->count_topic(topic); }
  void discount_topic(std::string_view topic) override { inner_->discount_topic(topic); }

 private:
  std::unique_ptr<RecordMapper> inner_;
  const Clock& clock_;
};

}  // namespace

std::unique_ptr<RecordMapper> with_recent_timestamps(std::unique_ptr<RecordMapper> inner,
                                                     const Clock& clock) {
  return std::make_unique<RecentTimestampMapper>(std::move(inner), clock);
}

}  // namespace outrider
