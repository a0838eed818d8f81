#include "formats/debezium/import/syntax/jaas_line.h"

#include <gtest/gtest.h>

namespace outrider {
namespace {

TEST(JaasLine, ReadsEachSpellingOfAnOption) {
  for (const char* options :
       {"username=\"me\" password=\"a=b\";", "username='me' password='a=b';",
        "username = \"me\"\n\tpassword = 'a=b' ;", "username=me password=a=b;",
        "/* username=old */ username=me // password=old\n password=\"\\141\\=b\"",
        "username=old password='a=b' username=me;"}) {
    const JaasLine line = JaasLine::parse(std::string("a.PlainLoginModule required ") + options);
    EXPECT_EQ(line.module, "a.PlainLoginModule");
    EXPECT_EQ(line.option("username"), "me") << options;
    EXPECT_EQ(line.option("password"), "a=b") << options;
  }
}

TEST(JaasLine, TakesNoOptionFromAValueOrALongerName) {
  const JaasLine line = JaasLine::parse(
      R"(a.M required password="x username='other' // \"\t" proxy.username=p username=me;)");
  EXPECT_EQ(line.option("password"), "x username='other' // \"\t");
  EXPECT_EQ(line.option("username"), "me");
  EXPECT_FALSE(line.has_option_like("other"));
}

}  // namespace
}  // namespace outrider
