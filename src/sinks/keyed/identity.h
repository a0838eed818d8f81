// IdentityMaker: a record's origin as 64 hexadecimal digits, for a broker that removes duplicates.
//
// SHA-256, because rows are written by others and a collision is a lost event. A change of the
// encoding repeats what is replayed across the upgrade, and loses nothing. Thread: loop.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "outrider/ports/sink.h"

namespace outrider {

class IdentityMaker {
 public:
  IdentityMaker();
  ~IdentityMaker();

  /// With the topic, since a row and its dead letter may share a queue. No origin: a new one.
  std::string make(std::string_view topic, const RecordOrigin* origin);

 private:
  struct Digest;
  std::unique_ptr<Digest> digest_;
};

}  // namespace outrider
