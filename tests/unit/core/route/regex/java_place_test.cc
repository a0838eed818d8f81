#include "core/route/regex/java_place.h"

#include <gtest/gtest.h>

namespace outrider {
namespace {

TEST(JavaPlace, CountsCharactersFromOne) {
  EXPECT_EQ(place_in("ab", 0), " at character 1");
  EXPECT_EQ(place_in("é(", 2), " at character 2");
  EXPECT_EQ(place_in("é(", 3), " at its end");
}

TEST(JavaPlace, FindsWhatATranslatedPatternWasMadeFrom) {
  const std::string_view text = R"(.\u0041b++*)";
  const Result<JavaPattern> made = translate_java_pattern(text);
  ASSERT_TRUE(made) << made.error().message;
  const std::size_t star = made->pcre2.rfind('*');
  EXPECT_EQ(place_in_java(*made, text, star), " at character 11");
  EXPECT_EQ(place_in_java(*made, text, made->pcre2.size()), " at its end");
  EXPECT_EQ(place_in_java({}, text, 0), "") << "not known";
}

}  // namespace
}  // namespace outrider
