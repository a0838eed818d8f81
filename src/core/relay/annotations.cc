#include "core/relay/annotations.h"

#include <algorithm>

#include "core/model/record_headers.h"

namespace outrider {

Result<> Annotations::add(std::span<const RecordHeader> headers) {
  std::vector<Header> all = owned_;
  for (const RecordHeader& header : headers) {
    auto known = std::find_if(all.begin(), all.end(),
                              [&](const Header& other) { return other.first == header.name; });
    if (known == all.end()) {
      known = all.insert(all.end(), Header{header.name, std::nullopt});
    }
    known->second = header.value ? std::optional(std::string(*header.value)) : std::nullopt;
    if (all.size() > kHeadersMax) {
      break;  // Each further name would be looked for among ever more.
    }
  }
  std::size_t bytes = 0;
  for (const Header& header : all) {
    bytes += header.first.size() + header.second.value_or("").size();
  }
  if (all.size() > kHeadersMax || bytes > kBytesMax) {
    return fail(ErrorKind::poison,
                "a transaction is annotated with at least " + std::to_string(all.size()) +
                    " headers of " + std::to_string(bytes) + " bytes, more than " +
                    std::to_string(kHeadersMax) + " or " + std::to_string(kBytesMax),
                "annotate with less, and put the rest into the events' payloads");
  }
  owned_ = std::move(all);
  views_.clear();
  for (const Header& header : owned_) {
    views_.push_back({header.first, header.second ? std::optional<std::string_view>(*header.second)
                                                  : std::nullopt});
  }
  return {};
}

void put_annotations(std::span<const RecordHeader> annotations, Record& record) {
  std::vector<RecordHeader>& headers = record.headers;
  if (record.baggage_yields &&
      std::ranges::count(annotations, kBaggageHeader, &RecordHeader::name) > 0) {
    remove_header(headers, kBaggageHeader);
    record.baggage_yields = false;
  }
  const std::size_t own = headers.size();
  for (const RecordHeader& added : annotations) {
    const auto end = headers.begin() + static_cast<std::ptrdiff_t>(own);
    if (std::none_of(headers.begin(), end,
                     [&](const RecordHeader& header) { return header.name == added.name; })) {
      headers.push_back(added);
    }
  }
}

}  // namespace outrider
