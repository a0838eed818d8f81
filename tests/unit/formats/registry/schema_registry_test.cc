#include "formats/registry/schema_registry.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <thread>
#include <tuple>

namespace outrider {
namespace {

using std::chrono::seconds;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Not;
using Kind = SchemaQuestion::Kind;

constexpr SchemaQuestion kRegister{Kind::register_schema, "orders-value", "\"string\""};
constexpr SchemaQuestion kLatest{Kind::version, "a/b", "latest", false, "AVRO"};

class SchemaRegistryTest : public ::testing::Test {
 protected:
  SchemaRegistry& make(SchemaRegistry::Options options = {}) {
    options.connect = [this]() -> Result<RegistryTransport> {
      if (unset_) return fail(ErrorKind::configuration, "variable TOKEN is not set");
      return RegistryTransport([paths = paths_, reply = reply_](const RegistryRequest& request) {
        paths->push_back(request.path);
        return reply;
      });
    };
    registry_.emplace(std::move(options)).drive(now_);
    return *registry_;
  }

  /// Asks, and again once the request is over that this may have started.
  Result<std::uint32_t> settled(const SchemaQuestion& question) {
    std::ignore = registry_->id_of(question);
    while (detached_work_running()) std::this_thread::yield();
    registry_->drive(now_);
    return registry_->id_of(question);
  }

  void pass(seconds time) { registry_->drive(now_ += time); }

  RegistryReply reply_{200, R"({"id":7})"};
  bool unset_ = false;
  std::shared_ptr<std::vector<std::string>> paths_ = std::make_shared<std::vector<std::string>>();
  MonoTime now_{seconds(1)};
  std::optional<SchemaRegistry> registry_;
};

TEST_F(SchemaRegistryTest, WaitsSilentlyForTheFirstAnswerAndThenRemembersIt) {
  const Result<std::uint32_t> first = make().id_of(kRegister);
  ASSERT_FALSE(first);
  EXPECT_EQ(first.error().kind, ErrorKind::transient);
  EXPECT_EQ(first.error().message + first.error().code, "");
  EXPECT_TRUE(registry_->deadline());
  EXPECT_EQ(settled(kRegister), 7U);
  pass(seconds(100'000));
  EXPECT_EQ(settled(kRegister), 7U);
  EXPECT_THAT(*paths_, ElementsAre("/subjects/orders-value/versions"));
  EXPECT_FALSE(registry_->deadline());
}

TEST_F(SchemaRegistryTest, AnOutageIsRetriedAfterAPauseAndOnlyWhileARowAsks) {
  reply_ = {503, "busy"};
  make();
  EXPECT_EQ(settled(kRegister).error().code, "REGISTRY_UNAVAILABLE");
  EXPECT_EQ(settled(kRegister).error().kind, ErrorKind::transient);
  EXPECT_EQ(paths_->size(), 1U);
  EXPECT_GT(registry_->deadline(), now_);
  pass(seconds(5));
  EXPECT_FALSE(registry_->deadline());
  reply_ = {200, R"({"id":8})"};
  EXPECT_EQ(settled(kRegister), 8U);
}

TEST_F(SchemaRegistryTest, AMissingSecretIsAWait) {
  unset_ = true;
  const Error error = make().id_of(kRegister).error();
  EXPECT_EQ(error.kind, ErrorKind::transient);
  EXPECT_THAT(error.message, HasSubstr("TOKEN"));
}

TEST_F(SchemaRegistryTest, ARefusalIsRememberedForAMoment) {
  reply_ = {409, R"({"error_code":409,"message":"no"})"};
  make();
  EXPECT_EQ(settled(kRegister).error().kind, ErrorKind::poison);
  reply_ = {200, R"({"id":9})"};
  EXPECT_EQ(settled(kRegister).error().code, "SCHEMA_INCOMPATIBLE");
  pass(seconds(1));
  EXPECT_EQ(settled(kRegister), 9U);
}

TEST_F(SchemaRegistryTest, TheLatestVersionIsAskedAgainAndOutlastsAnOutage) {
  make();
  EXPECT_EQ(settled(kLatest), 7U);
  EXPECT_THAT(*paths_, ElementsAre("/subjects/a%2Fb/versions/latest"));
  reply_ = {0, "refused"};
  pass(seconds(60));
  EXPECT_EQ(settled(kLatest), 7U);
  reply_ = {200, R"({"id":8})"};
  pass(seconds(5));
  EXPECT_EQ(settled(kLatest), 8U);
}

TEST_F(SchemaRegistryTest, AMissingSchemaIsAWaitOrAFaultOrNewToADryRun) {
  reply_ = {404, R"({"error_code":40401})"};
  make();
  EXPECT_EQ(settled(kLatest).error().kind, ErrorKind::transient);
  make({.connect = {}, .read_only = true, .waits_for_schemas = false});
  EXPECT_EQ(settled(kLatest).error().kind, ErrorKind::poison);
  EXPECT_EQ(settled(kRegister), 0U);
  EXPECT_EQ(paths_->back(), "/subjects/orders-value");
}

TEST_F(SchemaRegistryTest, KeepsToItsLimits) {
  unset_ = true;
  SchemaRegistry& registry = make();
  const auto code_of = [&registry](const std::string& subject, const std::string& schema) {
    return registry.id_of({Kind::look_up, subject, schema}).error().code;
  };
  for (std::size_t i = 0; i <= SchemaRegistry::kEntriesMax; ++i) code_of(std::to_string(i), "s");
  EXPECT_EQ(registry.entries(), 1U);
  const std::string largest(SchemaRegistry::kSchemaBytesMax, 'x');
  for (int i = 0; i < 20; ++i) code_of(std::to_string(i), largest);
  EXPECT_LT(registry.entries(), 16U);
  EXPECT_EQ(code_of("s", largest + "x"), "SCHEMA_INVALID");
  for (const std::string& subject : {std::string(), std::string(".."), std::string(2'000, 's')}) {
    EXPECT_EQ(code_of(subject, "s"), "NO_SUBJECT");
  }
}

TEST(RegistryReplies, OnlyTheRegistrysOwnWordBlamesTheRow) {
  struct Row {
    long status;
    const char* body;
    const char* code;
    ErrorKind kind = ErrorKind::transient;
  };
  for (const Row& row : {
           Row{200, "<html>", "REGISTRY_UNAVAILABLE"},
           Row{200, R"({"id":4294967297})", "REGISTRY_UNAVAILABLE"},
           Row{302, R"({"id":1})", "REGISTRY_UNAVAILABLE"},
           Row{401, R"({"message":"hunter2"})", "REGISTRY_NOT_AUTHORISED"},
           Row{403, "", "REGISTRY_NOT_AUTHORISED"},
           Row{404, R"({"error_code":404})", "REGISTRY_UNAVAILABLE"},
           Row{409, "conflict", "REGISTRY_UNAVAILABLE"},
           Row{422, R"({"error_code":42205})", "REGISTRY_UNAVAILABLE"},
           Row{429, "", "REGISTRY_UNAVAILABLE"},
           Row{400, R"({"message":"of a proxy"})", "REGISTRY_UNAVAILABLE"},
           Row{409, R"({"message":"of a proxy"})", "REGISTRY_UNAVAILABLE"},
           Row{500, R"({"error_code":42209})", "REGISTRY_UNAVAILABLE"},
           Row{400, R"({"error_code":0})", "SCHEMA_INVALID", ErrorKind::poison},
           Row{404, R"({"error_code":40406})", "SCHEMA_NOT_REGISTERED", ErrorKind::poison},
           Row{409, R"({"error_code":40901})", "SCHEMA_INCOMPATIBLE", ErrorKind::poison},
           Row{413, "<html>", "SCHEMA_INVALID", ErrorKind::poison},
           Row{422, R"({"error_code":42209})", "SCHEMA_INVALID", ErrorKind::poison},
           Row{409, R"({"message":"m","error_code":0})", "SCHEMA_INCOMPATIBLE", ErrorKind::poison},
           Row{404, R"({"error_code":40403})", "SCHEMA_NOT_REGISTERED", ErrorKind::poison},
           Row{422, R"({"error_code":42201,"message":"hunter2"})", "SCHEMA_INVALID",
               ErrorKind::poison},
           Row{200, R"({"id":1,"schemaType":"JSON"})", "SCHEMA_MISMATCH", ErrorKind::poison},
       }) {
    const Result<std::uint32_t> id = read_registry_reply({row.status, row.body}, "s", "AVRO");
    ASSERT_FALSE(id) << row.body;
    EXPECT_EQ(id.error().code, row.code) << row.status << row.body;
    EXPECT_EQ(id.error().kind, row.kind) << row.status << row.body;
    EXPECT_THAT(describe(id.error()), Not(HasSubstr("hunter2")));
  }
}

TEST(RegistryRequests, NormalisationIsAskedFor) {
  const RegistryRequest request = registry_request({Kind::look_up, "s", "\"int\"", true});
  EXPECT_EQ(request.path, "/subjects/s?normalize=true");
  EXPECT_EQ(request.body, R"({"schema":"\"int\""})");
}

TEST(RegistryTransports, RefuseWhatIsNoUrlOrHeaderWithoutShowingIt) {
  const auto refusal = [](const char* urls, const char* token) {
    RegistryAccess access;
    access.urls = urls;
    access.token = token;
    const Result<RegistryTransport> made = make_registry_transport(access);
    return made ? "" : describe(made.error());
  };
  EXPECT_EQ(refusal("http://a:1/, HTTPS://u:p@b/path", "t"), "");
  for (const char* urls : {"", "hunter2:8081", "file:///hunter2", "http://a,hunter2"}) {
    EXPECT_THAT(refusal(urls, ""), AllOf(HasSubstr("url"), Not(HasSubstr("hunter2"))));
  }
  EXPECT_THAT(refusal("http://a", "hunter2\r\nX: y"),
              AllOf(HasSubstr("token"), Not(HasSubstr("hunter2"))));
}

}  // namespace
}  // namespace outrider
