#include "service/spans/export_settings.h"

#include <gmock/gmock.h>

#include <map>
#include <string>

namespace outrider {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Not;
using Environment = std::map<std::string, std::string>;

const std::string kOtlp = "OTEL_EXPORTER_OTLP_";

Result<ExportChoice> choose(Environment environment, const std::string& endpoint = "") {
  return choose_export({.enabled = true, .endpoint = {endpoint}},
                       [&](const std::string& name) { return environment[name]; });
}

ExportSettings settings_of(const Environment& environment, const std::string& endpoint = "") {
  return choose(environment, endpoint).value().settings.value();
}

TEST(ExportSettings, ACertificateTurnsTlsOnUnlessAnEndpointIsWritten) {
  for (const char* name : {"CERTIFICATE", "TRACES_CLIENT_CERTIFICATE"}) {
    const Environment named = {{kOtlp + name, "/dev/null"}};
    EXPECT_EQ(settings_of(named).url, "https://localhost:4318/v1/traces");
    EXPECT_EQ(settings_of(named, "http://collector/").url, "http://collector/");
  }
}

TEST(ExportSettings, NoVariableIsReadWhileSpansAreOff) {
  const auto choice = choose_export({}, [](const std::string& name) {
    ADD_FAILURE() << name;
    return "";
  });
  EXPECT_FALSE(choice.value().settings);
}

TEST(ExportSettings, TheEnvironmentCanSwitchSpansOffWhateverElseItSays) {
  for (Environment environment : {Environment{{"OTEL_SDK_DISABLED", "TRUE"}},
                                  Environment{{"OTEL_TRACES_SAMPLER", "always_off"}},
                                  Environment{{"OTEL_TRACES_EXPORTER", "none"}}}) {
    const std::string name = environment.begin()->first;
    environment[kOtlp + "PROTOCOL"] = "grpc";
    const ExportChoice choice = choose(environment).value();
    EXPECT_FALSE(choice.settings);
    EXPECT_THAT(choice.warnings, ElementsAre(HasSubstr(name)));
  }
  EXPECT_TRUE(choose({{"OTEL_SDK_DISABLED", "false"}, {"OTEL_TRACES_EXPORTER", "console, otlp"}})
                  .value()
                  .settings);
}

TEST(ExportSettings, OnlyTheEndpointOfAllSignalsGetsAPath) {
  EXPECT_EQ(settings_of({}).url, "http://localhost:4318/v1/traces");
  for (const char* base : {"https://c/otlp", "https://c/otlp/"}) {
    EXPECT_EQ(settings_of({{kOtlp + "ENDPOINT", base}}).url, "https://c/otlp/v1/traces");
  }
  EXPECT_EQ(settings_of({{kOtlp + "ENDPOINT", "http://c?t=1"}}).url, "http://c/v1/traces?t=1");
  const Environment both = {{kOtlp + "ENDPOINT", "http://all"},
                            {kOtlp + "TRACES_ENDPOINT", "http://u:p@own:1/x"}};
  EXPECT_EQ(settings_of(both).url, "http://u:p@own:1/x");
  EXPECT_EQ(settings_of(both).origin, "http://own:1");
}

TEST(ExportSettings, TheOptionReplacesTheEndpointAndProtocolOfAServicesOwnSdk) {
  const Environment host = {{kOtlp + "TRACES_ENDPOINT", "c:4317"}, {kOtlp + "PROTOCOL", "grpc"}};
  EXPECT_EQ(settings_of(host, "http://c:4318/v1/traces").url, "http://c:4318/v1/traces");
}

TEST(ExportSettings, HeadersAreDecodedAndThoseForTracesReplaceTheOthers) {
  const std::string headers = settings_of({{kOtlp + "HEADERS", "all=1"},
                                           {kOtlp + "TRACES_HEADERS", "a = Basic%20x==,b=1%2C2+,"}})
                                  .headers;
  EXPECT_THAT(headers, HasSubstr("\na: Basic x==\nb: 1,2+\n"));
  EXPECT_THAT(headers, Not(HasSubstr("all")));
}

TEST(ExportSettings, WhatLetsNoSpanArriveIsRefusedWithoutItsValue) {
  const std::multimap<std::string, std::string> refused = {
      {kOtlp + "PROTOCOL", "grpc"},
      {kOtlp + "TRACES_PROTOCOL", "http/json"},
      {kOtlp + "ENDPOINT", "secret:4318"},
      {kOtlp + "HEADERS", "Bearer secret"},
      {kOtlp + "HEADERS", "a=secret%0D%0AHost:x"},
      {kOtlp + "HEADERS", "a=secret%2"},
      {kOtlp + "HEADERS", "a secret=1"},
      {kOtlp + "HEADERS", "Content-Length=secret"},
      {kOtlp + "CLIENT_KEY", "secret"},
      {kOtlp + "CERTIFICATE", "/missing/secret.pem"},
      {kOtlp + "TRACES_CLIENT_CERTIFICATE", "/missing/secret.pem"},
      {"OTEL_TRACES_EXPORTER", "zipkin"}};
  for (const auto& [name, value] : refused) {
    const Result<ExportChoice> choice = choose({{name, value}});
    ASSERT_FALSE(choice) << value;
    EXPECT_EQ(choice.error().kind, ErrorKind::configuration);
    EXPECT_THAT(choice.error().message, HasSubstr(name));
    EXPECT_THAT(choice.error().message + choice.error().hint, Not(HasSubstr("secret")));
  }
}

TEST(ExportSettings, OtherUnusableValuesGiveAWarningAndTheDefault) {
  const Environment unusable = {{kOtlp + "TIMEOUT", "10s"},
                                {kOtlp + "COMPRESSION", "gzip"},
                                {"OTEL_BSP_MAX_QUEUE_SIZE", "0"},
                                {"OTEL_TRACES_SAMPLER", "jaeger_remote"},
                                {"OTEL_RESOURCE_ATTRIBUTES", "a=1,b=%FF"},
                                {"OTEL_SERVICE_NAME", "\xFF"}};
  const ExportSettings usual = settings_of({});
  for (const auto& variable : unusable) {
    const ExportChoice choice = choose({variable}).value();
    EXPECT_THAT(choice.warnings, ElementsAre(HasSubstr(variable.first)));
    EXPECT_EQ(choice.settings.value().batch_timeout, usual.batch_timeout);
    EXPECT_EQ(choice.settings.value().queue_spans_max, usual.queue_spans_max);
    EXPECT_EQ(choice.settings.value().resource, usual.resource);
  }
}

TEST(ExportSettings, ASamplerThatFollowsTheParentDecidesOnlyAboutLateSends) {
  const auto ratios = [](const char* sampler, const char* argument) {
    const ExportSettings settings =
        settings_of({{"OTEL_TRACES_SAMPLER", sampler}, {"OTEL_TRACES_SAMPLER_ARG", argument}});
    return std::pair(settings.child_ratio, settings.root_ratio);
  };
  EXPECT_EQ(ratios("parentbased_always_off", ""), std::pair(1.0, 0.0));
  EXPECT_EQ(ratios("parentbased_traceidratio", "0.25"), std::pair(1.0, 0.25));
  EXPECT_EQ(ratios("traceidratio", "0.25"), std::pair(0.25, 0.25));
  EXPECT_EQ(ratios("traceidratio", "nan"), std::pair(1.0, 1.0));
}

TEST(ExportSettings, LimitsAndTheResourceAreRead) {
  const ExportSettings settings =
      settings_of({{kOtlp + "TRACES_TIMEOUT", "1"},
                   {"OTEL_BSP_EXPORT_TIMEOUT", "2"},
                   {"OTEL_BSP_SCHEDULE_DELAY", "3"},
                   {"OTEL_BSP_MAX_QUEUE_SIZE", "4"},
                   {"OTEL_BSP_MAX_EXPORT_BATCH_SIZE", "5"},
                   {"OTEL_SERVICE_NAME", "shop"},
                   {"OTEL_RESOURCE_ATTRIBUTES", "service.name=other,zone=%C3%BC"}});
  EXPECT_EQ(settings.batch_timeout.count(), 1);
  EXPECT_EQ(settings_of({{"OTEL_BSP_EXPORT_TIMEOUT", "2"}}).batch_timeout.count(), 2);
  EXPECT_EQ(settings.batch_delay.count(), 3);
  EXPECT_EQ(settings.queue_spans_max, 4U);
  EXPECT_EQ(settings.batch_spans_max, 4U) << "a larger batch would never fill";
  EXPECT_EQ(settings.resource, (ResourceAttributes{{"service.name", "shop"}, {"zone", "ü"}}));
}

}  // namespace
}  // namespace outrider
