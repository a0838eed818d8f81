#include "sinks/keyed/message_parts.h"

#include <fmt/format.h>

#include <utility>

#include "core/model/record_headers.h"

namespace outrider {
namespace {

/// The hash input for the deduplication id of one part of a split record. It includes the part's
/// size, so that a part cut differently in a replay is not dropped as a duplicate.
class PartOrigin final : public RecordOrigin {
 public:
  PartOrigin(std::string_view whole, std::size_t offset, std::size_t size)
      : name_(fmt::format("part {} {} {}", whole, offset, size)) {}

  void describe(const Part& part) const override { part(name_); }

 private:
  std::string name_;
};

bool continues_character(char byte) { return (static_cast<unsigned char>(byte) & 0xC0U) == 0x80U; }

}  // namespace

MessageParts::MessageParts(MessagePtr whole)
    : whole_(std::move(whole)),
      value_(whole_->record.value.value_or("")),
      part_bytes_(value_.size()) {}

/// Returns the current slice of the value, cut at a UTF-8 boundary so that text stays valid.
std::string_view MessageParts::piece() const {
  constexpr std::size_t kContinuationBytesMax = 3;
  const std::string_view rest = value_.substr(offset_);
  if (rest.size() <= part_bytes_) return rest;
  std::size_t size = part_bytes_;
  while (part_bytes_ - size < kContinuationBytesMax && continues_character(rest[size])) --size;
  return rest.substr(0, size);
}

MessagePtr MessageParts::current(IdentityMaker* identities) const {
  if (part_bytes_ == value_.size()) return whole_;
  const std::string place = fmt::format("{}/{}", offset_, value_.size());
  Record part = whole_->record;
  part.value = piece();
  remove_header(part.headers, kPartHeader);
  // Insert the part header near the front, so that it gets its own SQS message attribute. SQS
  // allows few attributes, and the headers beyond that limit are packed into a single one.
  part.headers.insert(part.headers.begin() + (part.headers.empty() ? 0 : 1), {kPartHeader, place});
  if (identities == nullptr) return make_message(part, {}, whole_->row);
  const PartOrigin origin(whole_->identity, offset_, piece().size());
  return make_message(part, identities->make(part.topic, &origin), whole_->row);
}

bool MessageParts::halve() {
  const std::size_t size = piece().size();
  if (size <= kPartBytesMin) return false;
  part_bytes_ = (size + 1) / 2;
  return true;
}

bool MessageParts::advance() {
  offset_ += piece().size();
  return offset_ < value_.size();
}

}  // namespace outrider
