#include "service/spans/protobuf_wire.h"

#include <gtest/gtest.h>

#include <string>

#include "base/hex.h"

namespace outrider {
namespace {

TEST(ProtobufWire, WritesEachKindOfField) {
  std::string bytes;
  ProtobufWriter out(bytes);
  out.varint(1, 150);
  out.bytes(2, "ab");
  out.fixed32(16, 0x301);
  out.fixed64(7, 0x0102030405060708);
  EXPECT_EQ(to_hex(bytes),
            std::string("089601") + "12026162" + "850101030000" + "390807060504030201");
}

TEST(ProtobufWire, AnInnerMessageOfAnySizeEqualsItsBytes) {
  for (const std::size_t size : {0U, 125U, 126U, 127U, 16'380U, 16'381U, 3'000'000U}) {
    const std::string text(size, 'x');
    std::string inner;
    ProtobufWriter(inner).bytes(1, text);
    std::string expected;
    ProtobufWriter(expected).bytes(3, inner);
    std::string nested;
    ProtobufWriter out(nested);
    out.message(3, [&] { out.bytes(1, text); });
    EXPECT_TRUE(nested == expected) << size;
  }
}

TEST(ProtobufWire, FindsAFieldBehindOthersButNotInACutMessage) {
  std::string bytes;
  ProtobufWriter out(bytes);
  out.fixed32(4, 1);
  out.fixed64(5, 1);
  out.bytes(1, "same number, other type");
  out.varint(1, 300);
  EXPECT_EQ(find_protobuf_varint(bytes, 1), 300U);
  EXPECT_EQ(find_protobuf_bytes(bytes, 1), "same number, other type");
  EXPECT_FALSE(find_protobuf_varint(bytes, 2));
  for (std::size_t size = 0; size < bytes.size(); ++size) {
    EXPECT_FALSE(find_protobuf_varint(bytes.substr(0, size), 1)) << size;
  }
}

}  // namespace
}  // namespace outrider
