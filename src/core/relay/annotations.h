// Annotations: the headers that a message has put onto the later events of its transaction.
//
// Owns their text from the message to the end of the transaction. An event's own header of the same
// name counts more; a later annotation replaces an earlier one. Thread: loop. Pure. Errors:
// `poison`, and then nothing was added. Limits: kHeadersMax and kBytesMax in one transaction.
#pragma once

#include <cstddef>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "base/result.h"
#include "core/model/kafka_record.h"

namespace outrider {

class Annotations {
 public:
  static constexpr std::size_t kHeadersMax = 64;
  static constexpr std::size_t kBytesMax = 64 * 1024;

  Result<> add(std::span<const RecordHeader> headers);

  std::span<const RecordHeader> headers() const { return views_; }

 private:
  using Header = std::pair<std::string, std::optional<std::string>>;

  std::vector<Header> owned_;
  std::vector<RecordHeader> views_;  ///< Of `owned_`, in its order.
};

/// Behind the record's own headers, as views of the same text. They replace baggage that yields.
void put_annotations(std::span<const RecordHeader> annotations, Record& record);

}  // namespace outrider
