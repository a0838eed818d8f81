// The payload of a benchmark event: an order as JSON, which compresses as such documents do.
//
// Names repeat, some values come from short lists, and identifiers and amounts are random. It has
// at least `bytes` bytes besides its number, which comes first. stage.py writes the same shape in
// SQL.
#pragma once

#include <array>
#include <cstdint>
#include <cstdio>
#include <random>
#include <string>

namespace outrider::bench {

inline std::string make_payload(std::uint64_t number, std::size_t bytes) {
  constexpr std::array<const char*, 4> kStates = {"created", "reserved", "paid", "shipped"};
  std::minstd_rand random(static_cast<std::uint32_t>(number * 2'654'435'761U));
  const auto draw = [&random] { return static_cast<unsigned>(random()); };
  std::string text = "{\"n\": " + std::to_string(number) + ", \"lines\": [";
  std::array<char, 192> line{};
  for (std::size_t done = 0; done < bytes; done += 160) {
    std::snprintf(line.data(), line.size(),
                  R"(%s{"sku": "SKU-%05u", "price": %u.%02u, "state": "%s", "currency": "EUR", )"
                  R"("quantity": %u, "customerId": "%08x-%04x-%04x-%04x-%08x%04x"})",
                  done == 0 ? "" : ", ", draw() % 50'000, draw() % 500, draw() % 100,
                  kStates.at(draw() % kStates.size()), 1 + draw() % 4, draw(), draw() % 65'536,
                  draw() % 65'536, draw() % 65'536, draw(), draw() % 65'536);
    text += line.data();
  }
  return text + "]}";
}

}  // namespace outrider::bench
