#include "sinks/nats/nats_message.h"

#include <gtest/gtest.h>

namespace outrider {
namespace {

using NatsKind = SendOutcome::Kind;

TEST(NatsAck, OnlyAStreamWithASequenceHasStored) {
  EXPECT_EQ(read_nats_ack(R"({"stream":"S", "seq":3})", "s")->kind, NatsKind::delivered);
  EXPECT_EQ(read_nats_ack(R"({"stream":"S","seq":3,"duplicate":true})", "s")->kind,
            NatsKind::delivered);
  EXPECT_EQ(read_nats_ack(R"({"stream":"S","seq":0,"duplicate":true})", "s")->kind,
            NatsKind::again);
  for (const char* other :
       {"", "+OK", "{}", R"({"seq":3})", R"({"stream":"S"})", R"({"stream":"S","seq":"3"})",
        R"({"stream":"S","seq":-1})", R"({"error":"no"})", R"({"stream":"S","seq":3)"}) {
    EXPECT_FALSE(read_nats_ack(other, "s")) << other;
  }
}

TEST(NatsAck, AnErrorIsWaitedOutUnlessItsCodeIsFinal) {
  const auto kind_of = [](int code) {
    const std::string body =
        R"({"stream":"S","seq":3,"error":{"err_code":)" + std::to_string(code) + "}}";
    const SendOutcome outcome = read_nats_ack(body, "s").value();
    EXPECT_EQ(outcome.kind,
              outcome.error.kind == ErrorKind::transient ? NatsKind::again : NatsKind::refused);
    return outcome.error.kind;
  };
  for (const int code : {10077, 10158, 10167, 10008, 1})
    EXPECT_EQ(kind_of(code), ErrorKind::transient);
  for (const int code : {10054, 10097}) EXPECT_EQ(kind_of(code), ErrorKind::poison);
  EXPECT_EQ(kind_of(10109), ErrorKind::configuration);
}

TEST(NatsStreamName, OnlyAListProvesThatThereIsNone) {
  EXPECT_EQ(read_nats_stream_name(R"({"streams":["S"]})").value(), "S");
  EXPECT_EQ(read_nats_stream_name(R"({"streams":null})").value(), "");
  EXPECT_FALSE(read_nats_stream_name(R"({"error":{"err_code":10008},"streams":null})"));
  EXPECT_FALSE(read_nats_stream_name(""));
}

TEST(NatsSubject, IsWordsBetweenDots) {
  for (const char* good : {"a", "a.b-c_d", "é.$"}) EXPECT_TRUE(is_nats_subject(good)) << good;
  for (const char* bad : {"", ".", "a.", ".a", "a..b", "a b", "a\tb", "*", "a.>", "$SYS.x"}) {
    EXPECT_FALSE(is_nats_subject(bad)) << bad;
  }
}

TEST(NatsDenial, NamesOneSubject) {
  EXPECT_TRUE(nats_denial_names(R"(any words "a.b")", "a.b"));
  EXPECT_FALSE(nats_denial_names(R"(any words "a.b")", "a"));
  EXPECT_FALSE(nats_denial_names(R"(any words "a")", "a.b"));
  EXPECT_FALSE(nats_denial_names("no name", "a"));
}

}  // namespace
}  // namespace outrider
