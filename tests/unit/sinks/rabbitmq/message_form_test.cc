#include "sinks/rabbitmq/message_form.h"

#include <gmock/gmock.h>

#include <functional>
#include <string>
#include <vector>

namespace outrider {
namespace {

std::string fault_of(MessageForm& form, const Record& record) {
  const auto taken = form.take(record, kAmqpFrameBytesMax);
  EXPECT_TRUE(taken || taken.error().kind == ErrorKind::poison);
  return taken ? "" : taken.error().code;
}

TEST(MessageForm, NamesComeFromTopicKeyAndHeaders) {
  PipelineConfig pipeline;
  pipeline.rabbitmq.exchange = "x.${header:tenant}${header:none}";
  pipeline.rabbitmq.routing_key = "${topic}.${key}";
  MessageForm form = MessageForm::make(pipeline).value();
  Record record;
  record.topic = "t";
  record.key = "${topic}";
  record.headers = {{"tenant", "a"}, {"id", "\"7\""}};
  ASSERT_EQ(fault_of(form, record), "");
  EXPECT_EQ(form.exchange() + " " + form.routing_key(), "x.a t.${topic}");
  EXPECT_EQ(form.message_id(), "\"7\"");

  pipeline.route.router = RouterKind::debezium;
  pipeline.rabbitmq.null_body = "default";
  form = MessageForm::make(pipeline).value();
  ASSERT_EQ(fault_of(form, record), "");
  EXPECT_EQ(form.message_id(), "7");
  EXPECT_EQ(form.body_bytes(), 7U);
}

TEST(MessageForm, NoNameIsCut) {
  PipelineConfig pipeline;
  pipeline.rabbitmq.exchange = "${header:to}";
  pipeline.rabbitmq.routing_key = "${key}";
  MessageForm form = MessageForm::make(pipeline).value();
  for (const std::size_t size : {255U, 256U}) {
    const std::string name(size, 'n');
    std::vector<Record> records(4);
    records[0].key = name;
    records[1].headers = {{"to", name}};
    records[2].headers = {{"id", name}};
    records[3].headers = {{name, "v"}};
    for (const Record& record : records) {
      EXPECT_EQ(fault_of(form, record), size == 255 ? "" : "NAME_TOO_LONG");
    }
  }
}

TEST(MessageForm, TheWidestHeadersFillAFrameExactly) {
  PipelineConfig pipeline;
  pipeline.rabbitmq.content_type = "text/plain";
  MessageForm form = MessageForm::make(pipeline).value();
  std::string wide(kAmqpFrameBytesMax - 120, 'w');
  Record record;
  record.key = "k";
  record.timestamp_ms = 1;
  do {
    wide.pop_back();
    record.headers = {{"id", "1"}, {"CC", std::nullopt}, {"bytes", "\xff"}, {"wide", wide}};
  } while (fault_of(form, record) == "HEADERS_TOO_LARGE");
  std::string frames;
  form.append_publish(frames, 1, UINT64_MAX);
  constexpr std::size_t kMethodFrameBytes = 17;
  EXPECT_EQ(frames.size(), kMethodFrameBytes + kAmqpFrameBytesMax);
}

TEST(MessageForm, RefusesSettingsThatCannotWork) {
  const auto refusal = [](const std::function<void(PipelineConfig&)>& change) {
    PipelineConfig pipeline;
    change(pipeline);
    const auto made = MessageForm::make(pipeline);
    return made ? "" : made.error().message;
  };
  using ::testing::HasSubstr;
  for (const std::string& text : {std::string("${kye}"), std::string("${key"),
                                  std::string("${header:}"), std::string(256, 'x')}) {
    EXPECT_THAT(refusal([&](auto& p) { p.rabbitmq.exchange = text; }), HasSubstr(".exchange"));
  }
  EXPECT_THAT(refusal([](auto& p) { p.rabbitmq.vhost.resize(256); }), HasSubstr(".vhost"));
  EXPECT_THAT(refusal([](auto& p) {
                p.dead_letters.topic = "letters";
                p.rabbitmq.exchange = p.rabbitmq.routing_key = "fixed";
              }),
              HasSubstr("dead_letters.topic"));
}

}  // namespace
}  // namespace outrider
