#include "config/options.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <fstream>
#include <set>
#include <sstream>
#include <string>

#include "base/text.h"
#include "config/docs.h"
#include "config/sink_options.h"
#include "config/values.h"
#include "config_samples.h"

namespace outrider {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

// A value other than the default, as --set takes it.
std::string other_value(const Option& option) {
  Field field = option.default_field();
  if (auto* number = std::get_if<std::int64_t*>(&field)) {
    // One above -1 is zero, no number of replicas.
    const std::int64_t higher = std::max(**number, option.rule.min) + 2;
    return std::to_string(higher <= option.rule.max ? higher : **number - 1);
  }
  if (auto* flag = std::get_if<bool*>(&field)) {
    return **flag ? "false" : "true";
  }
  if (!option.rule.words.empty()) {
    return std::string(option.rule.words.back());
  }
  if (option.rule.hidden) {  // Only references are printed.
    return is_map(field) ? "{a.b: \"${env:TOKEN}\"}" : "${env:TOKEN}";
  }
  if (is_map(field)) {
    return "{a.b: \"# yes: 'no' \\\\ \\\" \\t\", c: \"07\"}";
  }
  if (option.key() == "prefixes") {
    return "[outrider, 'a:b/c']";
  }
  if (option.key() == "other_slots") {
    return "[one, two]";
  }
  if (option.key().ends_with("_statuses")) {
    return "[404, 500]";
  }
  if (is_list(field)) {
    return "['public.\"a, b\"', \"c:d # e\"]";
  }
  if (option.key() == "bootstrap_servers") {
    return "a:1, [::1]:2";
  }
  if (option.path == "http.listen") {
    return "localhost:1";
  }
  if (option.path == "control.socket") {
    return "/a folder/other.sock";
  }
  if (option.path.ends_with("letters.topic") || option.key() == "position_topic") {
    return "Other.topic_1-x";
  }
  if (option.rule.conninfo) {
    return "host=a password='${env:X}' user=\"u\"";
  }
  return option.key() == "name" || option.key() == "slot" ? "other" : "it's \"#1\": ünï\n\\x";
}

// With a sink that reads the option.
std::string file_for(const Option& option) {
  if (option.applies_to(SinkKind::kafka)) {
    return minimal_file();
  }
  if (option.applies_to(SinkKind::rabbitmq)) {
    return sinkless_file("    rabbitmq: {hosts: h, tls: true}\n");
  }
  std::string section = std::string("    ") + words_of(*option.sink()).section + ":\n";
  for (const Option& row : options_of(*option.sink()).rows) {
    const char* const value = row.rule.hidden ? ": ${env:Q}\n" : ": q\n";
    if (row.rule.required) section += "      " + std::string(row.key()) + value;
  }
  if (option.sink() == SinkKind::handler) section += "      {}\n";
  if (option.sink() == SinkKind::webhook) {
    section += "      certificate_file: c\n      oauth: {token_url: '${env:T}', client_id: i}\n";
  }
  return sinkless_file(section);
}

TEST(Options, HavePathHelpAndSection) {
  std::set<std::string_view> paths;
  for (const Option& option : options()) {
    EXPECT_TRUE(paths.insert(option.path).second) << option.path;
    EXPECT_GE(option.help.size(), 20U) << option.path;
    EXPECT_TRUE(option.help.ends_with('.')) << option.path;
    EXPECT_TRUE(std::any_of(sections().begin(), sections().end(), [&](const Section& section) {
      return section.path == option.section();
    })) << option.path;
  }
}

TEST(Options, ReachFieldsOfTheirOwn) {
  std::set<const void*> fields;
  for (const Option& option : options()) {
    const void* address =
        std::visit([](auto* field) -> const void* { return field; }, option.default_field());
    EXPECT_TRUE(fields.insert(address).second) << option.path;
  }
}

TEST(Options, TakeTheirOwnDefaults) {
  for (const Option& option : options()) {
    Field field = option.default_field();
    if (auto* number = std::get_if<std::int64_t*>(&field)) {
      const bool automatic = option.rule.automatic && **number == kAutomatic;
      EXPECT_TRUE(automatic || **number >= option.rule.min) << option.path;
      EXPECT_LE(**number, option.rule.max) << option.path;
    }
    EXPECT_EQ(option.rule.words.empty(), type_name(field) != "word") << option.path;
  }
}

TEST(Options, AreAllInHelpAndDocumentation) {
  std::string help = options_help(true);
  std::string docs = configuration_markdown();
  for (const Option& option : options()) {
    EXPECT_THAT(help, HasSubstr(std::string(option.path) + "  (")) << option.path;
    if (option.rule.advanced) continue;
    std::string title = option.section().empty() ? "### The file\n"
                                                 : "### `" + std::string(option.section()) + "`\n";
    std::size_t begin = docs.find(title);
    ASSERT_NE(begin, std::string::npos) << title;
    std::string section = docs.substr(begin, docs.find("\n### ", begin) - begin);
    EXPECT_THAT(section, HasSubstr("\n| `" + std::string(option.key()) + "` | "));
  }
}

TEST(Options, RoundTripThroughTheEffectiveText) {
  for (const Option& option : options()) {
    if (option.rule.file_only) {
      continue;
    }
    std::string path = option.concrete_path(0);
    LoadRequest request;
    request.sets = {path + "=" + other_value(option)};
    if (option.key() == "evict_holder_after_ms") {
      request.sets = {path + "=10000"};
    }
    if (option.sink() == SinkKind::kafka && option.key().starts_with("aws_") &&
        option.key() != "aws_iam") {
      request.sets.push_back("pipelines.0.kafka.aws_iam=true");
    }
    if (option.key() == "sent_time_column") {
      request.sets.push_back("pipelines.0.source.polling.sent_column=flag");
    }
    if (option.key() == "due_zone") {
      request.sets.push_back("pipelines.0.source.polling.due_column=due");
    }
    const std::vector<std::string> status = {"status_column=a", "waiting_values=[b]",
                                             "sent_value=c"};
    const auto is_own = [&](const std::string& set) {
      return set.starts_with(std::string(option.key()) + "=");
    };
    for (const std::string& set : status) {
      if (is_own(set) || std::ranges::none_of(status, is_own)) continue;
      request.sets.push_back("pipelines.0.source.polling." + set);
    }
    if (option.section() == "pipelines[].debezium") {
      request.sets.push_back("pipelines.0.route.router=debezium");
    }
    Result<LoadedConfig> first = load_config_text("o.yaml", file_for(option), request);
    ASSERT_TRUE(first) << first.error().message;
    std::string text = effective_config_text(*first);
    EXPECT_THAT(text, HasSubstr("  # --set " + path)) << text;
    Result<LoadedConfig> second = load_config_text("p.yaml", text);
    ASSERT_TRUE(second) << second.error().message << "\n" << text;
    for (const Option& each : options()) {
      auto text_of = [&](LoadedConfig& loaded) {
        Field field = each.field({&loaded.config, &loaded.config.pipelines[0]});
        std::string value = value_text(each, field);
        if (auto* texts = std::get_if<std::map<std::string, std::string>*>(&field)) {
          for (const auto& [key, entry] : **texts) {
            value += "\n" + key + "=" + entry;
          }
        }
        if (auto* texts = std::get_if<std::map<std::string, SecretText>*>(&field)) {
          for (const auto& [key, entry] : **texts) {
            value += "\n" + key + "=" + entry.raw;
          }
        }
        return value;
      };
      EXPECT_EQ(text_of(*first), text_of(*second)) << each.path << " after setting " << path;
      if (const auto written = each.rule.written) {
        EXPECT_EQ(written(first->config.pipelines[0]), written(second->config.pipelines[0]))
            << each.path << " after setting " << path;
      }
    }
  }
}

TEST(EffectiveText, ShowsOriginsAndHidesWrittenPasswords) {
  LoadRequest request;
  request.environment = {{"OUTRIDER_LOG__LEVEL", "warn"}};
  request.sets = {"pipelines.0.source.dsn=host=h password=hunter2",
                  "pipelines.0.kafka.properties.sasl.password=hunter2",
                  "pipelines.0.kafka.properties.ssl.key.password=${env:KEY_PW}",
                  "pipelines.0.kafka.properties.linger.ms=5", "http.token=hunter2"};
  Result<LoadedConfig> loaded = load_config_text("o.yaml", minimal_file(), request);
  ASSERT_TRUE(loaded) << loaded.error().message;
  std::string text = effective_config_text(*loaded);
  EXPECT_THAT(text, Not(HasSubstr("hunter2")));
  EXPECT_THAT(text, HasSubstr("version: 1  # "));
  EXPECT_THAT(text, HasSubstr("  level: warn  # environment OUTRIDER_LOG__LEVEL\n"));
  EXPECT_THAT(text, HasSubstr("  - name: orders  # file o.yaml:3\n"));
  EXPECT_THAT(text, HasSubstr("      dsn: \"host=h password=***\"  # --set "));
  EXPECT_THAT(text, HasSubstr("        sasl.password: \"***\"  # --set "));
  EXPECT_THAT(text, HasSubstr("        ssl.key.password: \"${env:KEY_PW}\"  # --set "));
  EXPECT_THAT(text, HasSubstr("  token: \"***\"  # --set "));
  EXPECT_THAT(text, HasSubstr("        linger.ms: \"5\"  # --set "));
  EXPECT_THAT(text, HasSubstr("      replication_factor: -1  # default\n"));
  EXPECT_TRUE(load_config_text("p.yaml", text));
}

TEST(Documentation, ListsAdvancedOptionsApart) {
  const std::string help = options_help(false);
  const std::string all = options_help(true);
  const std::string docs = configuration_markdown();
  const std::string help_apart = all.substr(all.find("\nAdvanced options"));
  const std::string docs_apart = docs.substr(docs.find("\n## Advanced options\n"));
  EXPECT_THAT(help, HasSubstr("outrider options --all"));
  EXPECT_TRUE(find_option("pipelines[].delivery.witness")->rule.advanced);
  for (const Option& option : options()) {
    const std::string line = std::string(option.path) + "  (";
    const std::string row = "| `" + replace_all(option.path, "pipelines[].", "") + "` |";
    const bool advanced = option.rule.advanced;
    EXPECT_EQ(help.find(line) == std::string::npos, advanced) << option.path;
    EXPECT_EQ(help_apart.find(line) != std::string::npos, advanced) << option.path;
    EXPECT_EQ(docs_apart.find(row) != std::string::npos, advanced) << option.path;
    // The page says that they belong to a pipeline, and nobody should have to look for one.
    EXPECT_TRUE(!advanced || (option.in_pipeline() && !option.rule.required)) << option.path;
  }
}

TEST(Documentation, CommittedFileIsTheGeneratedOne) {
  std::ifstream file("../docs/reference/configuration.md");
  ASSERT_TRUE(file) << "run: outrider config-docs > docs/reference/configuration.md";
  std::stringstream committed;
  committed << file.rdbuf();
  EXPECT_EQ(committed.str(), configuration_markdown())
      << "the table of options has changed; run: outrider config-docs > "
         "docs/reference/configuration.md";
}

// The example of the documentation is one that works.
TEST(Documentation, ExampleLoads) {
  std::string docs = configuration_markdown();
  std::size_t begin = docs.find("```yaml\n") + 8;
  Result<LoadedConfig> loaded =
      load_config_text("example", docs.substr(begin, docs.find("```", begin) - begin));
  EXPECT_TRUE(loaded) << loaded.error().message;
}

}  // namespace
}  // namespace outrider
