#include "commands/cli/arguments.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/text.h"
#include "config/options.h"

namespace outrider {
namespace {

using testing::ElementsAre;

std::string shown(std::string word, std::string_view before = "") {
  const std::size_t tail = secret_tail(word, before);
  return word.replace(word.size() - tail, tail, tail > 0 ? "*" : "");
}

TEST(Arguments, HideWhatMayBeSecret) {
  EXPECT_EQ(shown("pipelines.0.source.dsn=host=h password=p", "--set"), "pipelines.0.source.dsn=*");
  EXPECT_EQ(shown("--set=pipelines.0.dead_letters.dsn=x"), "--set=pipelines.0.dead_letters.dsn=*");
  EXPECT_EQ(shown("pipelines.0.kafka.properties.sasl.password=p"),
            "pipelines.0.kafka.properties.sasl.password=*");
  EXPECT_EQ(shown("pipelines.0.rabbitmq.password=secret"), "pipelines.0.rabbitmq.password=*");
  EXPECT_EQ(shown("pipelines.0.kafka={properties: {a: b}}"), "pipelines.0.kafka=*");
  EXPECT_EQ(shown("host=h password=p", "--dsn"), "*");
  EXPECT_EQ(shown("--dsn=postgresql://u:p@h/d"), "--dsn=*");
}

TEST(Arguments, HideEverySecretOfTheOptionTable) {
  for (const Option& option : options()) {
    const Field field = option.default_field();
    const bool secret = std::holds_alternative<SecretText*>(field) || is_map(field);
    EXPECT_TRUE(secret || !(option.rule.hidden || option.rule.conninfo)) << option.path;
    for (const char* pipeline : {".0", "[0]", ".orders"}) {
      const std::string path = replace_all(std::string(option.path), "[]", pipeline);
      EXPECT_EQ(shown(path + "=v", "--set"), path + (secret ? "=*" : "=v"));
      EXPECT_EQ(shown("--set=" + path + "=v"), "--set=" + path + (secret ? "=*" : "=v"));
    }
  }
}

TEST(Arguments, HideWhatTheOptionTableDoesNotVouchFor) {
  for (const std::string path : {"http", "http.tokn", "pipelines.0.schema_registry", "pipelines.0",
                                 "pipelines.0.schema_registry.headers.authorization", "password"}) {
    EXPECT_EQ(shown(path + "=v"), path + "=*");
  }
  EXPECT_EQ(shown("k:9092", "--bootstrap-servers"), "*");
  EXPECT_EQ(shown("--bootstrap-servers=k:9092"), "--bootstrap-servers=*");
  EXPECT_EQ(shown("--config=/etc/shop.yaml"), "--config=/etc/shop.yaml");
  EXPECT_EQ(shown("shop.yaml", "--config"), "shop.yaml");
}

TEST(Arguments, LeaveTheRestToBeSeen) {
  for (const char* word : {"run", "-c", "/etc/outrider/shop.yaml", "log.level=debug",
                           "pipelines.0.source.slot=orders", "--dsn", "--set"}) {
    EXPECT_EQ(shown(word, "--set"), word);
  }
}

TEST(Arguments, ComeWholeAndLeaveAsterisksBehind) {
  std::string program = "outrider";
  std::string command = "init";
  std::string flag = "--dsn";
  std::string value = "host=h password=p";
  char* argv[] = {program.data(), command.data(), flag.data(), value.data(), nullptr};
  EXPECT_THAT(take_arguments(4, argv), ElementsAre("init", "--dsn", "host=h password=p"));
  EXPECT_EQ(command, "init");
  EXPECT_EQ(value, std::string(17, '*'));
}

}  // namespace
}  // namespace outrider
