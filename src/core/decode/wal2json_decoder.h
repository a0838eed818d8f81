// Wal2jsonDecoder: wal2json 2.x, one JSON object a change (format-version 2).
//
// Expects the options include-lsn, include-timestamp and include-type-oids; a field that one of
// them brings and that is missing is an error naming the option. Unknown keys are ignored. Owns
// the layouts of the tables seen and the values of the last row. Thread: loop. Errors: poison with
// the byte position or the field. Limits: LayoutCache's and kJsonDepthMax. NaN and Infinity
// arrive as null from the plugin, and the content of a message ends at its first zero byte.
#pragma once

#include <string>
#include <vector>

#include "core/decode/decoder.h"
#include "core/decode/layout_cache.h"

namespace outrider {

class Wal2jsonDecoder final : public Decoder {
 public:
  Result<Change> decode(Lsn wal_start, std::span<char> payload) override;
  void release_change() override;
  void reset() override;

 private:
  struct Message;
  class Handler;

  Result<Change> to_change(const Message& message);
  Result<Change> to_insert(const Message& message);

  LayoutCache layouts_;
  std::string scratch_;  ///< Parsed in situ; the payload stays intact for a dead letter.
  std::vector<IncomingColumn> columns_;
  std::vector<ColumnValue> values_;
};

}  // namespace outrider
