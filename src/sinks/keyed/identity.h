// IdentityMaker hashes a record's source row into a deduplication id of 64 hexadecimal digits.
//
// It uses SHA-256, because row contents are untrusted and a collision loses an event. If a release
// changes the hash input, rows replayed across the upgrade are duplicated, but none is lost.
// Thread: loop.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "core/ports/sink.h"

namespace outrider {

class IdentityMaker {
 public:
  IdentityMaker();
  ~IdentityMaker();

  /// Returns a record's deduplication id. The hash includes the topic, since a row and its dead
  /// letter may share a queue. A null `origin` gives a random id.
  std::string make(std::string_view topic, const RecordOrigin* origin);

 private:
  struct Digest;
  std::unique_ptr<Digest> digest_;
};

}  // namespace outrider
