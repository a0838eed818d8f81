#include "postgres/client/aws_iam.h"

#include <gmock/gmock.h>

#include <random>

#include "postgres/client/conninfo.h"

namespace outrider {
namespace {

TEST(AwsIam, ParametersAreTakenFromBothFormsAndFromNoValue) {
  ConninfoValues own;
  EXPECT_EQ(split_aws_parameters("host=h aws_iam = on password='a\\' aws_region=x'"
                                 " aws_profile='p q'user=u",
                                 own),
            "host=h  password='a\\' aws_region=x' user=u");
  EXPECT_EQ(own, (ConninfoValues{{"aws_iam", "on"}, {"aws_profile", "p q"}}));

  own.clear();
  EXPECT_EQ(split_aws_parameters("postgres://u:?aws_profile=p@h/d?aws_iam=on&port=1", own),
            "postgres://u:?aws_profile=p@h/d?port=1");
  EXPECT_EQ(own, (ConninfoValues{{"aws_iam", "on"}}));
}

TEST(AwsIam, AParameterChangesNothingElseThatLibpqReads) {
  const std::vector<std::string> pieces = {"user=", "password=", "'", "\\", " ", "=", "a", "\n"};
  std::mt19937 random(20);
  int accepted = 0;
  for (int round = 0; round < 20'000; ++round) {
    std::string dsn = "dbname=";
    for (auto count = random() % 8; count > 0; --count) dsn += pieces[random() % pieces.size()];
    const auto plain = connection_parameters(dsn, {});
    auto with_own = connection_parameters("aws_iam=off " + dsn, {});
    ASSERT_EQ(plain.has_value(), with_own.has_value()) << dsn;
    if (!plain) continue;
    ++accepted;
    ASSERT_TRUE(take_aws_parameters(*with_own, "dsn"));
    ASSERT_EQ(*plain, *with_own) << dsn;
  }
  EXPECT_GT(accepted, 1'000);
}

std::string iam_refusal_of(const std::string& dsn) {
  const auto values = connection_parameters(dsn, {});
  return values ? "" : values.error().message;
}

TEST(AwsIam, SettingsThatCannotWorkAreRefused) {
  using ::testing::HasSubstr;
  EXPECT_THAT(iam_refusal_of("aws_iam=yes"), HasSubstr("neither aws_iam=on"));
  EXPECT_THAT(iam_refusal_of("aws_region=eu-west-1"), HasSubstr("neither aws_iam=on"));
  EXPECT_THAT(iam_refusal_of("host=a,b user=u aws_iam=on"), HasSubstr("one host"));
  EXPECT_THAT(iam_refusal_of("host=h aws_iam=on"), HasSubstr("a user"));
  EXPECT_THAT(iam_refusal_of("host=h user=u password=p aws_iam=on"), HasSubstr("both"));
  EXPECT_THAT(iam_refusal_of("host=h user=u sslmode=prefer aws_iam=on"), HasSubstr("without TLS"));
  const std::string verified = "host=h user=u aws_iam=on sslrootcert=/ca.pem";
  if (aws_library_version().empty()) {
    EXPECT_THAT(iam_refusal_of(verified), HasSubstr("built without aws-c-auth"));
    return;
  }
  EXPECT_EQ(connection_parameters(verified, {})->at("sslmode"), "verify-ca");
  EXPECT_EQ(iam_refusal_of("host=h user=u aws_iam=on sslmode=require"), "");
}

}  // namespace
}  // namespace outrider
