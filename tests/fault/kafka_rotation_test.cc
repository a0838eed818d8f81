// The log tells of a rotated password or certificate, whatever made the sink read it.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "fault/sink_driver.h"

namespace outrider {
namespace {

using test::MockBroker;
using test::SinkDriver;
using ::testing::Contains;
using ::testing::HasSubstr;
using ::testing::Not;

class KafkaRotation : public ::testing::Test {
 protected:
  void SetUp() override { driver_.sink(); }

  void set(const std::string& property, const std::string& value) {
    driver_.settings().properties[property] = value;
  }

  void replace_producer() { driver_.sink().restart(SinkDriver::now()); }

  MockBroker broker_;
  SinkDriver driver_{broker_.bootstrap_servers(),
                     {{"sasl.username", "relay"}, {"sasl.password", "first secret"}}};
};

TEST_F(KafkaRotation, AReplacedProducerTellsOnceOfANewPassword) {
  set("sasl.password", "second secret");
  replace_producer();
  replace_producer();
  EXPECT_THAT(driver_.log_, Contains(HasSubstr("the Kafka login has changed")).Times(1));
  EXPECT_THAT(driver_.log_, Not(Contains(HasSubstr("secret"))));
}

TEST_F(KafkaRotation, AReplacedProducerTellsOnceOfOtherSettings) {
  set("client.id", "another");
  replace_producer();
  replace_producer();
  EXPECT_THAT(driver_.log_, Contains(HasSubstr("certificates have changed")).Times(1));
}

TEST_F(KafkaRotation, AReplacedProducerTellsNothingIfNothingChanged) {
  replace_producer();
  EXPECT_THAT(driver_.log_, Not(Contains(HasSubstr("changed"))));
}

}  // namespace
}  // namespace outrider
