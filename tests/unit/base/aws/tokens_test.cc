// Signatures are compared with those of AWS's signers in tests/e2e/security/test_aws_tokens.py.
#include "base/aws/tokens.h"

#include <gmock/gmock.h>

#include <cstdlib>
#include <utility>

namespace outrider {
namespace {

std::string region_of(const std::string& configured, const char* host) {
  const Result<std::string> region = find_aws_region(configured, host, "the.setting");
  return region ? *region : describe(region.error());
}

TEST(AwsRegion, ComesFromTheSettingThenTheHostThenTheEnvironment) {
  setenv("AWS_REGION", "ap-south-1", 1);
  EXPECT_EQ(region_of("us-east-2", "db.abc.eu-west-1.rds.amazonaws.com"), "us-east-2");
  EXPECT_EQ(region_of("", "db.cluster-abc.EU-WEST-1.rds.amazonaws.com"), "eu-west-1");
  EXPECT_EQ(region_of("", "db.abc.rds.cn-north-1.amazonaws.com.cn"), "cn-north-1");
  EXPECT_EQ(region_of("", "b-1.c.x.c2.kafka.us-gov-west-1.amazonaws.com:9098"), "us-gov-west-1");
  EXPECT_EQ(region_of("", "boot-x.c1.kafka-serverless.eu-north-1.amazonaws.com"), "eu-north-1");
  for (const char* host : {"db.internal", ".amazonaws.com", "rds.amazonaws.com", "",
                           "db.eu-west-1.example", "..api.aws"}) {
    EXPECT_EQ(region_of("", host), "ap-south-1") << host;
  }
  unsetenv("AWS_REGION");
}

TEST(AwsRegion, IsFoundInEachFormOfAwsHostNames) {
  for (const auto& [host, region] : {std::pair{"sqs.eu-west-1.api.aws", "eu-west-1"},
                                     {"sqs-fips.us-east-2.amazonaws.com.", "us-east-2"},
                                     {"eu-west-2.queue.amazonaws.com", "eu-west-2"},
                                     {"queue.amazonaws.com", "us-east-1"},
                                     {"vpce-1-a-b2.sqs.sa-east-1.vpce.amazonaws.com", "sa-east-1"},
                                     {"sqs.cn-north-1.api.amazonwebservices.com.cn", "cn-north-1"},
                                     {"sqs.eusc-de-east-1.amazonaws.eu", "eusc-de-east-1"},
                                     {"sqs.us-iso-east-1.c2s.ic.gov", "us-iso-east-1"},
                                     {"sqs.us-isob-east-1.sc2s.sgov.gov", "us-isob-east-1"},
                                     {"sqs.eu-isoe-west-1.cloud.adc-e.uk", "eu-isoe-west-1"},
                                     {"sqs.us-isof-east-1.api.aws.hci.ic.gov", "us-isof-east-1"}}) {
    EXPECT_EQ(region_of("", host), region) << host;
  }
}

TEST(AwsRegion, ThatIsUnknownOrMalformedNamesTheSetting) {
  unsetenv("AWS_REGION");
  unsetenv("AWS_DEFAULT_REGION");
  EXPECT_THAT(region_of("", "db.internal"), ::testing::HasSubstr("set the.setting, or AWS_REGION"));
  EXPECT_THAT(region_of("eu/west", "db.internal"), ::testing::HasSubstr("is no AWS region"));
}

}  // namespace
}  // namespace outrider
