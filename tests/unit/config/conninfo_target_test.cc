#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <string>

#include "base/text.h"
#include "config/secrets.h"

namespace outrider {
namespace {

/// Resolves `text`, in which "<>" is a reference to an empty variable.
Result<std::string> with_empty_reference(const std::string& text) {
  ::setenv("CONNINFO_TEST_EMPTY", "", 1);
  return resolve_conninfo({replace_all(text, "<>", "${env:CONNINFO_TEST_EMPTY}")});
}

TEST(ConninfoTarget, AnEmptyReferenceNeverMeansADefaultOfLibpq) {
  for (const char* text :
       {"<>", " <> <>", "host=<> dbname=d", "host='<>'", "host=h user=<>", "dbname = <>",
        "postgresql://<>/d", "postgresql://u:p@<>:5432/d", "postgresql://<>:p@h/d",
        "postgresql://h/<>", "postgresql://h/<>?sslmode=require", "postgresql://a,<>/d",
        "postgresql:///d?host=<>"}) {
    const Result<std::string> resolved = with_empty_reference(text);
    ASSERT_FALSE(resolved) << text;
    EXPECT_EQ(resolved.error().kind, ErrorKind::configuration);
    EXPECT_THAT(resolved.error().message, ::testing::HasSubstr("\"CONNINFO_TEST_EMPTY\" is empty"));
  }
  EXPECT_FALSE(with_empty_reference(" \t"));
}

TEST(ConninfoTarget, OtherPartsMayBeEmpty) {
  for (const char* text : {"", "postgresql://", "host=h <>", "host=h port=<>", "dbname=shop<>",
                           "postgresql://u:<>@h/d", "postgresql://h:<>/shop<>?options=<>"}) {
    EXPECT_TRUE(with_empty_reference(text)) << text;
  }
}

}  // namespace
}  // namespace outrider
