#include <gtest/gtest.h>

#include <chrono>

#include "sinks/kafka/client/errors.h"
#include "sinks/kafka/client/link_watch.h"

namespace outrider {
namespace {

TEST(ConnectionError, AHandshakeThatIsMerelyClosedIsTransient) {
  for (const char* text :
       {"SSL handshake failed: error:0A000126:SSL routines::unexpected eof while reading",
        "SSL handshake failed: SSL transport error: Broken pipe"}) {
    EXPECT_EQ(connection_error_code(RD_KAFKA_RESP_ERR__SSL, text), RD_KAFKA_RESP_ERR__TRANSPORT);
    EXPECT_EQ(connection_error(RD_KAFKA_RESP_ERR__SSL, text).summary,
              "Kafka is unreachable (connection closed during the SSL handshake)");
  }
  EXPECT_EQ(connection_error_code(
                RD_KAFKA_RESP_ERR__AUTHENTICATION,
                "SASL PLAIN mechanism handshake failed: Local: Broker transport failure"),
            RD_KAFKA_RESP_ERR__TRANSPORT);
}

TEST(ConnectionError, ARefusalStaysOne) {
  EXPECT_EQ(connection_error_code(RD_KAFKA_RESP_ERR__SSL, "certificate verify failed"),
            RD_KAFKA_RESP_ERR__SSL);
  EXPECT_EQ(
      connection_error_code(RD_KAFKA_RESP_ERR__AUTHENTICATION, "Invalid username or password"),
      RD_KAFKA_RESP_ERR__AUTHENTICATION);
}

TEST(ConnectionError, OpenSslsReasonComesWithoutItsSourceLocation) {
  for (const std::string place :
       {"../ssl/record/rec_layer_s3.c:1601:ssl3_read_bytes error:0A000416:SSL routines::",
        "error:14094416:SSL routines:ssl3_read_bytes:", ""}) {
    const std::string reason = "sslv3 alert certificate unknown: SSL alert number 46";
    const std::string text = "ssl://k:9093/1: Receive failed: " + place + reason;
    EXPECT_EQ(connection_error(RD_KAFKA_RESP_ERR__TRANSPORT, text).message,
              "k:9093: Receive failed: " + reason);
  }
}

TEST(ConnectionError, NamesTheBrokerAndTheFailureInAFewWords) {
  const Error error = connection_error(
      RD_KAFKA_RESP_ERR__RESOLVE,
      "[thrd:ssl://k:9093/bootstrap]: ssl://k:9093/bootstrap: Failed to resolve 'k:9093'");
  EXPECT_EQ(error.cause, ErrorCause::unreachable);
  EXPECT_EQ(error.summary, "Kafka is unreachable (k:9093: unknown host name)");
}

TEST(ConnectionError, TheBrokersNameDecidesNothing) {
  const Error error = connection_error(
      RD_KAFKA_RESP_ERR__SSL, "ssl://Disconnected:9093/1: SSL handshake failed: bad certificate");
  EXPECT_EQ(error.kind, ErrorKind::configuration);
  EXPECT_EQ(error.cause, ErrorCause::tls);
}

TEST(ConnectionError, OnlyALoginThatNeverWorkedStopsAtAnyTime) {
  const std::chrono::seconds timeout(10);
  for (const bool worked : {false, true}) {
    LinkWatch link([](LogLevel, const auto&) {});
    if (worked) link.note_life();
    link.reset(MonoTime{});
    link.take_client_error(RD_KAFKA_RESP_ERR__AUTHENTICATION, "wrong password", MonoTime{});
    const std::optional<Error> refused = link.refused(timeout, MonoTime{} + timeout);
    ASSERT_TRUE(refused);
    EXPECT_EQ(refused->stops, !worked);
  }
}

}  // namespace
}  // namespace outrider
