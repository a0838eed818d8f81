#include "commands/verify/fingerprint.h"

#include <algorithm>
#include <optional>
#include <string_view>

#include "core/model/record_headers.h"
#include "core/route/schema_ids.h"

namespace outrider::verify {
namespace {

constexpr std::uint64_t kFnvBasis = 0xcbf29ce484222325;
constexpr std::uint64_t kFnvPrime = 0x100000001b3;

/// Returns true if the header's value comes from the replication stream, so it cannot be rebuilt
/// from the row. That includes tracing headers, which an application can set for a whole
/// transaction. Records of earlier releases lack outrider.event_type.
bool depends_on_stream(std::string_view header) {
  constexpr std::array<std::string_view, 8> kNames = {
      "outrider.xid", "outrider.commit_lsn", "outrider.index", "ce_time",
      "traceparent",  "tracestate",          "baggage",        "outrider.event_type"};
  return header.starts_with("__debezium.") ||
         std::find(kNames.begin(), kNames.end(), header) != kNames.end();
}

std::uint64_t hash_of(std::optional<std::string_view> bytes) {
  return bytes ? std::hash<std::string_view>{}(*bytes) : kFnvBasis;
}

std::uint64_t combine(std::uint64_t seed, std::uint64_t next) { return (seed * kFnvPrime) ^ next; }

/// Returns the FNV-1 hash of `bytes`. Event ids are hashed with two independent functions, this
/// being the second, because a single 64-bit hash would collide among billions of ids.
std::uint64_t fnv_of(std::string_view bytes) {
  std::uint64_t hash = kFnvBasis;
  for (const char byte : bytes) hash = combine(hash, static_cast<unsigned char>(byte));
  return hash;
}

}  // namespace

Fingerprint Fingerprinter::of_row(const KafkaRecord& expected) {
  for (const RecordHeader& header : expected.headers) {
    if (header.yields) continue;  // The record may rightly lack it.
    if (!compared_headers_.contains(header.name) && !depends_on_stream(header.name)) {
      compared_headers_.emplace(header.name);
    }
  }
  return of_record(expected);
}

Fingerprint Fingerprinter::of_record(const KafkaRecord& record) const {
  Fingerprint print;
  print.key = hash_of(record.key);
  const bool skips_id = ignores_ids_ && record.value && record.value->size() >= kFrameBytes &&
                        record.value->front() == '\0';
  print.value = hash_of(skips_id ? record.value->substr(kFrameBytes) : record.value);
  std::optional<std::string_view> id;
  for (const RecordHeader& header : record.headers) {
    // The text "null" counts as no id, since a JSON converter writes a null id that way.
    if (!id && header.name == "id" && header.value != "null") id = header.value;
  }
  // Earlier releases sent a name once for each of its sources.
  std::vector<RecordHeader> headers = record.headers;
  keep_last_headers(headers);
  for (const RecordHeader& header : headers) {
    if (compared_headers_.contains(header.name)) {
      print.headers = combine(combine(print.headers, hash_of(header.name)), hash_of(header.value));
    }
  }
  print.identity = {combine(hash_of(record.topic), id ? hash_of(id) : print.key),
                    id ? fnv_of(*id) : print.value};
  return print;
}

}  // namespace outrider::verify
