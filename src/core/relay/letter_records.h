// LetterRecords makes the record of a dead letter that holds only its raw row.
//
// It uses the stream's mapper, so the letter is routed by the present configuration. The record is
// copied into the letter, because rows use the mapper's memory again before it is sent. Thread:
// loop. Pure. Errors: the mapper's. Limits: it remembers 256 layouts of rows.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "core/model/dead_letter.h"
#include "core/route/record_mapper.h"

namespace outrider {

/// Returns views into a letter that is mapped.
Record record_of(const StoredLetter& letter);

class LetterRecords {
 public:
  explicit LetterRecords(RecordMapper& mapper) : mapper_(mapper) {}

  /// Makes the letter a mapped one.
  Result<> complete(StoredLetter& letter);
  /// Returns the letter's topic, which it may have without a record; empty if it has none.
  std::string_view topic_of(StoredLetter& letter);

 private:
  std::uint64_t layout_of(const Relation& relation);

  RecordMapper& mapper_;
  std::map<std::string, std::uint64_t> layouts_;  ///< By columns.
  std::uint64_t next_layout_ = 1;                 ///< An id is never used for other columns.
};

}  // namespace outrider
