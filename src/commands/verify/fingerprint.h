// A Fingerprint holds hashes of a record's id, key, value and headers. `outrider verify` sorts and
// compares these hashes, so that no payload is written to disk.
//
// The record built from a row and the record read from Kafka are hashed by the same function. It
// leaves out the timestamp, the partition, and headers whose values come from the replication
// stream. It does no I/O.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <set>
#include <string>

#include "core/model/kafka_record.h"

namespace outrider::verify {

struct Fingerprint {
  /// The hash by which rows and records are joined. It covers the topic and `id` header, or the
  /// topic, key and value if that header is null or absent.
  std::array<std::uint64_t, 2> identity{};
  std::uint64_t key = 0;
  std::uint64_t value = 0;
  std::uint64_t headers = 0;

  bool operator==(const Fingerprint&) const = default;
};

class Fingerprinter {
 public:
  /// Hashes the record expected for a row, and adds its header names to the set of compared
  /// headers. So all rows must be hashed before the first record from Kafka.
  Fingerprint of_row(const KafkaRecord& expected);
  Fingerprint of_record(const KafkaRecord& record) const;

  /// Excludes the schema registry prefix (zero byte and schema id) from the hash of a value.
  void ignore_schema_ids() { ignores_ids_ = true; }

 private:
  bool ignores_ids_ = false;
  std::set<std::string, std::less<>> compared_headers_;
};

}  // namespace outrider::verify
