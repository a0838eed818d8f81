#include "core/route/source_headers.h"

#include <utility>

#include "core/model/record_headers.h"
#include "core/route/event_source.h"

namespace outrider {
namespace {

class SourceHeaderMapper final : public RecordMapper {
 public:
  explicit SourceHeaderMapper(std::unique_ptr<RecordMapper> inner) : inner_(std::move(inner)) {}

  Result<MapOutcome> map(const Insert& insert, const RowContext& context, MappedRow& row) override {
    return add(inner_->map(insert, context, row), EventSource::of(insert), row);
  }

  Result<MapOutcome> map_message(const LogicalMessage& message, const RowContext& context,
                                 MappedRow& row) override {
    return add(inner_->map_message(message, context, row), EventSource::of(message), row);
  }

  void release_row() override { inner_->release_row(); }
  Result<> count_topic(std::string_view topic) override { return inner_->count_topic(topic); }
  void discount_topic(std::string_view topic) override { inner_->discount_topic(topic); }

 private:
  static Result<MapOutcome> add(Result<MapOutcome> outcome, EventSource source, MappedRow& row) {
    if (outcome && *outcome == MapOutcome::event) {
      set_header(row.record.headers, {"outrider.schema", source.schema});
      set_header(row.record.headers, {"outrider.table", source.table});
    }
    return outcome;
  }

  std::unique_ptr<RecordMapper> inner_;
};

}  // namespace

std::unique_ptr<RecordMapper> with_source_headers(std::unique_ptr<RecordMapper> inner) {
  return std::make_unique<SourceHeaderMapper>(std::move(inner));
}

}  // namespace outrider
