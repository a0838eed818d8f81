#include "core/relay/annotations.h"

#include <gtest/gtest.h>

namespace outrider {
namespace {

std::string text_of(std::span<const RecordHeader> headers) {
  std::string text;
  for (const RecordHeader& header : headers) {
    text.append(header.name).append("=").append(header.value.value_or("null")).append(" ");
  }
  return text;
}

TEST(Annotations, LaterOnesReplaceEarlierOnesOfTheSameName) {
  Annotations annotations;
  ASSERT_TRUE(annotations.add(std::vector<RecordHeader>{{"a", "1"}, {"b", std::nullopt}}));
  ASSERT_TRUE(annotations.add(std::vector<RecordHeader>{{"a", "2"}, {"c", ""}}));
  EXPECT_EQ(text_of(annotations.headers()), "a=2 b=null c= ");
}

TEST(Annotations, AnEventsOwnHeaderCountsMore) {
  Record record;
  record.headers = {{"id", "7"}, {"a", "own"}};
  put_annotations(std::vector<RecordHeader>{{"a", "1"}, {"b", "2"}}, record);
  EXPECT_EQ(text_of(record.headers), "id=7 a=own b=2 ");
}

TEST(Annotations, AreBoundedAndKeepWhatTheyHadWhenTheyRefuse) {
  std::vector<std::string> names;
  for (std::size_t i = 0; i <= Annotations::kHeadersMax; ++i) {
    names.push_back("h" + std::to_string(i));
  }
  std::vector<RecordHeader> headers;
  for (std::size_t i = 0; i < Annotations::kHeadersMax; ++i) {
    headers.push_back({names[i], std::nullopt});
  }
  Annotations annotations;
  ASSERT_TRUE(annotations.add(headers));
  const Result<> many = annotations.add(std::vector<RecordHeader>{{names.back(), std::nullopt}});
  EXPECT_EQ(many.error().kind, ErrorKind::poison);
  EXPECT_EQ(annotations.headers().size(), Annotations::kHeadersMax);

  const Result<> more = annotations.add(std::vector<RecordHeader>{{"x", {}}, {"y", {}}});
  EXPECT_NE(more.error().message.find("at least 65 "), std::string::npos) << "looked no further";

  annotations = Annotations();
  const std::string value(Annotations::kBytesMax - 1, 'x');
  ASSERT_TRUE(annotations.add(std::vector<RecordHeader>{{"a", value}}));
  EXPECT_FALSE(annotations.add(std::vector<RecordHeader>{{"b", std::nullopt}}));
  EXPECT_EQ(annotations.headers().size(), 1U);
}

}  // namespace
}  // namespace outrider
