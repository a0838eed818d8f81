#include "postgres/client/login_patience.h"

#include <gtest/gtest.h>

namespace outrider {
namespace {

using std::chrono::seconds;

MonoTime at(seconds since) { return MonoTime(seconds(100)) + since; }

Error refused() {
  return Error{ErrorKind::configuration, "password authentication failed", "check it", "28P01"};
}

TEST(LoginPatienceTest, AProcessThatWasNeverLetInHasAWrongConfiguration) {
  LoginPatience patience;
  EXPECT_EQ(patience.judge(refused(), at(seconds(0))).kind, ErrorKind::configuration);
  EXPECT_EQ(patience.judge(refused(), at(seconds(0))).message, refused().message);
}

TEST(LoginPatienceTest, OneThatWasIsTriedAgainForAWhile) {
  LoginPatience patience;
  patience.let_in();
  EXPECT_EQ(patience.judge(refused(), at(seconds(0))).kind, ErrorKind::transient);
  const Error last = patience.judge(refused(), at(seconds(59)));
  EXPECT_EQ(last.kind, ErrorKind::transient);
  EXPECT_EQ(last.code, "28P01");
  EXPECT_EQ(last.hint, "check it");
  const Error end = patience.judge(refused(), at(seconds(60)));
  EXPECT_EQ(end.kind, ErrorKind::configuration);
  EXPECT_NE(end.message.find("refused for 60 s"), std::string::npos) << end.message;
}

TEST(LoginPatienceTest, ALoginInBetweenBeginsAnew) {
  LoginPatience patience;
  patience.let_in();
  EXPECT_EQ(patience.judge(refused(), at(seconds(0))).kind, ErrorKind::transient);
  patience.let_in();
  EXPECT_EQ(patience.judge(refused(), at(seconds(500))).kind, ErrorKind::transient);
}

TEST(LoginPatienceTest, WhatIsNoRefusalStaysAsItIs) {
  LoginPatience patience;
  patience.let_in();
  for (const ErrorKind kind : {ErrorKind::transient, ErrorKind::fatal}) {
    const Error given = patience.judge(Error{kind, "gone", "", ""}, at(seconds(0)));
    EXPECT_EQ(given.kind, kind);
    EXPECT_EQ(given.message, "gone");
  }
}

}  // namespace
}  // namespace outrider
