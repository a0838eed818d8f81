#include "formats/debezium/connector_import.h"
#include "formats/debezium/import/connector_keys.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fstream>
#include <sstream>
#include <string>

namespace outrider {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::Not;

/// The smallest connector with the router; `more` goes in front, "\"key\": \"value\", …".
std::string connector(const std::string& more = {}) {
  return "{" + more +
         "\"connector.class\": \"io.debezium.connector.postgresql.PostgresConnector\","
         "\"database.hostname\": \"db\", \"database.user\": \"u\", \"database.dbname\": \"shop\","
         "\"database.password\": \"it's \\\\ ${x\", \"topic.prefix\": \"srv\","
         "\"table.include.list\": \"public\\\\.outbox\", \"transforms\": \"route\","
         "\"transforms.route.type\": \"io.debezium.transforms.outbox.EventRouter\"}";
}

ImportRequest request() {
  ImportRequest request;
  request.bootstrap_servers = "k:9092";
  return request;
}

ConnectorImport imported(const std::string& text, const ImportRequest& how = request()) {
  Result<ConnectorImport> result = import_connector(text, how);
  EXPECT_TRUE(result) << (result ? "" : result.error().message);
  return result ? *result : ConnectorImport{};
}

std::string refused(const std::string& text, const ImportRequest& how = request()) {
  Result<ConnectorImport> result = import_connector(text, how);
  if (!result) {
    return result.error().message;
  }
  const Result<> checked = result->check();
  return checked ? "" : checked.error().message;
}

std::string bin_of(const ConnectorImport& import, const std::string& key) {
  for (const ImportedKey& each : import.keys) {
    if (each.key == key) {
      return std::string(to_string(each.bin)) + ": " + each.note;
    }
  }
  return "not told";
}

TEST(ConnectorImport, TakesDebeziumsDefaultsWhereTheFileIsSilent) {
  const ConnectorImport import = imported(connector());
  for (const char* line :
       {"  - name: \"debezium\"", "slot: \"debezium\"", "publication: \"dbz_publication\"",
        "plugin: \"pgoutput\"", "snapshot: \"initial\"", "router: \"debezium\"",
        "on_poison: \"stop\"", "tables: [\"public.outbox\"]", "bootstrap_servers: \"k:9092\"",
        "topic.prefix: \"srv\""}) {
    EXPECT_THAT(import.yaml, HasSubstr(line));
  }
  EXPECT_EQ(import.notices.size(), 3U) << "the plugin and the converters are not in the file";
}

TEST(ConnectorImport, ReadsBothJsonFormsAndServerProperties) {
  const std::string flat = imported(connector()).yaml;
  EXPECT_EQ(imported("{\"name\": \"debezium\", \"config\": " + connector() + "}").yaml, flat);
  const std::string server =
      "debezium.sink.type=kafka\n"
      "debezium.sink.kafka.producer.bootstrap.servers=k:9092\n"
      "debezium.sink.kafka.producer.linger.ms=7\n"
      "debezium.source.connector.class=io.debezium.connector.postgresql.PostgresConnector\n"
      "debezium.source.database.hostname=db\ndebezium.source.database.user=u\n"
      "debezium.source.database.dbname=shop\ndebezium.source.table.include.list=public.outbox\n"
      "debezium.transforms=outbox\n"
      "debezium.transforms.outbox.type=io.debezium.transforms.outbox.EventRouter\n"
      "debezium.format.value=simplestring\nquarkus.log.level=INFO\n";
  const ConnectorImport import = imported(server, {});
  EXPECT_THAT(import.yaml, HasSubstr("linger.ms: \"7\""));
  EXPECT_THAT(import.yaml, HasSubstr("compression.codec: \"none\""));
  EXPECT_THAT(import.yaml, HasSubstr("client.id: \"producer-1\""));
  EXPECT_THAT(import.yaml,
              HasSubstr("value.converter: \"org.apache.kafka.connect.storage.StringConverter\""));
  EXPECT_THAT(bin_of(import, "quarkus.log.level"), HasSubstr("ignored"));
  EXPECT_THAT(bin_of(import, "debezium.source.database.user"), HasSubstr("honoured"));
}

TEST(ConnectorImport, RefusesWhatIsNoConnectorWithTheRouter) {
  EXPECT_THAT(refused("[]"), HasSubstr("no \"connector.class\""));
  EXPECT_THAT(refused("{\"a\": "), HasSubstr("not a connector configuration"));
  EXPECT_THAT(refused("{\n \"é\\n\": 1,\n  \"é\": x}"), HasSubstr("at line 3, column 8"));
  EXPECT_THAT(refused(connector("\"a\": {},")), HasSubstr("\"a\" is not a text"));
  EXPECT_THAT(refused("{\"connector.class\": \"x\"}"), HasSubstr("no transform"));
  std::string mysql = connector();
  mysql.replace(mysql.find("postgresql.P"), 12, "mysql.P");
  EXPECT_THAT(refused(mysql), HasSubstr("connector.class: is not Debezium's PostgreSQL"));
  EXPECT_THAT(refused(connector(), {}), HasSubstr("name the Kafka brokers"));
}

TEST(ConnectorImport, ShowsNoSecretAndLoadsEachOne) {
  const ConnectorImport import = imported(connector(
      "\"producer.override.sasl.jaas.config\": \"a.PlainLoginModule required username=\\\"me\\\" "
      "password=\\\"hun\\\\\\\"ter2\\\";\", \"producer.override.ssl.key.password\": "
      "\"topsecret\","));
  EXPECT_THAT(import.yaml, HasSubstr("password='it\\\\'s \\\\\\\\ $${x'"));
  EXPECT_THAT(import.yaml, HasSubstr("sasl.password: \"hun\\\"ter2\""));
  EXPECT_THAT(import.yaml, HasSubstr("ssl.key.password: \"topsecret\""));
  for (const char* secret : {"it's", "it\\\\'s", "ter2", "topsecret"}) {
    EXPECT_THAT(import.shown_yaml, Not(HasSubstr(secret)));
  }
  EXPECT_THAT(import.shown_yaml, HasSubstr("password='${env:DATABASE_PASSWORD}'"));
  EXPECT_THAT(import.shown_yaml, HasSubstr("sasl.password: \"${env:KAFKA_PASSWORD}\""));
  EXPECT_THAT(import.shown_yaml, HasSubstr("sasl.username: \"me\""));
}

TEST(ConnectorImport, BringsReferencesIntoOurForm) {
  ImportRequest how = request();
  std::string text = connector("\"slot.name\": \"${env:SLOT}\",");
  const std::string literal = "it's \\\\ ${x";
  text.replace(text.find(literal), literal.size(), "${file:/run/s:pw}${dir:/run:p}");
  text.replace(text.find("public\\\\.outbox"), 15, "${env:TABLE}");
  how.resolve = [](const SecretText& reference) -> Result<std::string> {
    return reference.raw == "${env:TABLE}" ? "shop.events" : "<" + reference.raw + ">";
  };
  const ConnectorImport import = imported(text, how);
  EXPECT_THAT(import.yaml, HasSubstr("tables: [\"shop.events\"]"));
  EXPECT_THAT(import.yaml, HasSubstr("slot: \"<${env:SLOT}>\""));
  EXPECT_THAT(import.shown_yaml, HasSubstr("password='${file:/run/s:pw}${file:/run/p}'"));
  text.replace(text.find("${dir:"), 6, "${secrets:");
  EXPECT_THAT(imported(text, how).shown_yaml,
              AllOf(HasSubstr("password='${file:/run/s:pw}${env:DATABASE_PASSWORD}'"),
                    Not(HasSubstr("secrets"))));
}

TEST(ConnectorImport, FindsTheRouterByItsClassAndRefusesOtherTransforms) {
  const ConnectorImport import = imported(
      connector("\"transforms.route.table.field.event.id\": \"event_id\", "
                "\"transforms.route.route.topic.replacement\": \"${routedByValue}.events\","));
  EXPECT_THAT(import.yaml, HasSubstr("transforms.route.table.field.event.id: \"event_id\""));
  EXPECT_THAT(import.yaml, HasSubstr("\"${routedByValue}.events\""));
  std::string chain = connector("\"transforms.unwrap.type\": \"x.ExtractNewRecordState\",");
  chain.replace(chain.find("\"route\""), 7, "\"route,unwrap\"");
  EXPECT_THAT(refused(chain), HasSubstr("transforms.unwrap.type: is an unsupported transform"));
  chain.replace(chain.find("x.Extract"), 23, "org.apache.kafka.connect.transforms.RegexRouter");
  EXPECT_THAT(imported(chain).yaml, HasSubstr("transforms: \"route,unwrap\""));
}

TEST(ConnectorImport, WarnsThatTracesEndUnlessTheFileSaysWhetherTheyRan) {
  const auto warns = [](const std::string& keys) {
    const ConnectorImport import = imported(connector(keys));
    return std::ranges::any_of(import.keys, [](const ImportedKey& each) {
      return each.matters && each.key.find(".tracing.") != std::string::npos;
    });
  };
  const std::string telemetry = "\"otel.java.global-autoconfigure.enabled\": ";
  for (const char* name : {"span.context.field", "operation.name", "with.context.field.only"}) {
    const std::string key = std::string("\"transforms.route.tracing.") + name + "\": \"true\", ";
    EXPECT_TRUE(warns(key)) << name;
    EXPECT_FALSE(warns(key + telemetry + "\"true\", ")) << name;
    EXPECT_FALSE(warns(key + telemetry + "\"false\", ")) << name;
  }
}

TEST(ConnectorImport, NamesMisspeltKeysOfTheRouter) {
  for (const char* name : {"route.by.feild", "table.expand.json.paylod", "tracing.span.field"}) {
    const std::string key = std::string("transforms.route.") + name;
    const ConnectorImport import = imported(connector("\"" + key + "\": \"x\", "));
    EXPECT_THAT(bin_of(import, key), HasSubstr("ignored: is unknown")) << key;
    EXPECT_THAT(import.yaml, Not(HasSubstr(name)));
  }
  const std::string known = "transforms.route.table.expand.json.payload";
  const ConnectorImport import = imported(connector("\"" + known + "\": \"true\", "));
  EXPECT_EQ(bin_of(import, known), "honoured: debezium.properties");
  EXPECT_THAT(import.yaml, HasSubstr(known + ": \"true\""));
}

TEST(ConnectorImport, AdvisesToRemoveOnlyWhatCanBeMissed) {
  const auto hint = [](const std::string& text) {
    const Result<> checked = imported(text).check();
    return checked ? std::string() : checked.error().hint;
  };
  const std::string avro = "\"value.converter\": \"x.AvroConverter\", ";
  const std::string java = "\"converters\": \"x\", ";
  EXPECT_THAT(hint(connector(java)), HasSubstr("remove these keys"));
  EXPECT_THAT(hint(connector(avro)),
              AllOf(HasSubstr("stay with Debezium"), Not(HasSubstr("remove"))));
  EXPECT_THAT(hint(connector(java + avro)), HasSubstr("remove the other keys"));
  std::string mysql = connector(avro);
  mysql.replace(mysql.find("postgresql.P"), 12, "mysql.P");
  EXPECT_EQ(hint(mysql), "leave this connector to Debezium");
}

/// With a chain, and a predicate "p" of this class: "\"key\": \"value\"," in front.
std::string with_predicate(const std::string& chain, const std::string& type,
                           const std::string& more) {
  std::string text = connector(more + "\"predicates\": \"p\", \"predicates.p.type\": \"" + type +
                               "\", \"predicates.p.pattern\": \"srv.public.outbox\",");
  text.replace(text.find("\"transforms\": \"route\""), 21, "\"transforms\": \"" + chain + "\"");
  return text;
}

TEST(ConnectorImport, FollowsAPredicateOrRefusesIt) {
  const std::string decoder =
      "\"transforms.d.type\": "
      "\"io.debezium.connector.postgresql.transforms.DecodeLogicalDecodingMessageContent\",";
  const std::string regex =
      "\"transforms.route.route.topic.replacement\": \"${routedByValue}\","
      "\"transforms.rr.type\": \"org.apache.kafka.connect.transforms.RegexRouter\",";
  struct Row {
    const char* chain;
    const char* type;
    std::string more;
    const char* key;
    const char* expected;
  };
  const std::string on = "\"transforms.route.predicate\": \"p\",";
  const std::string negate = "\"transforms.route.negate\": \"true\",";
  for (const Row& row : std::vector<Row>{
           {"route", "x.TopicNameMatches", on, "transforms.route.predicate", "mapped: outbox"},
           {"route", "x.TopicNameMatches", on, "predicates.p.pattern", "mapped: see transforms.r"},
           {"route", "x.RecordIsTombstone", on, "transforms.route.predicate", "rejected: lets"},
           {"route", "x.RecordIsTombstone", on + negate, "transforms.route.predicate", "ignored"},
           {"route", "x.HasHeaderKey", on, "transforms.route.predicate", "rejected: is a x.Has"},
           {"route", "", on, "transforms.route.predicate", "rejected: names \"p\""},
           {"route", "x.HasHeaderKey", "", "predicates.p.type", "ignored: no transform"},
           {"route", "", negate, "transforms.route.negate", "rejected: there is no predicate"},
           {"d,route", "x.TopicNameMatches", decoder + on, "transforms.route.predicate",
            "rejected: keeps the topic of decoded messages, srv.message"},
           {"d,route", "x.TopicNameMatches", decoder + "\"transforms.d.predicate\": \"p\",",
            "transforms.d.predicate", "rejected: keeps the topic of messages"},
           {"d,route", "x.TopicNameMatches",
            decoder + "\"transforms.d.predicate\": \"p\",\"transforms.d.negate\": \"true\",",
            "transforms.d.predicate", "ignored: the transform sees srv.message"},
           {"route,rr", "x.TopicNameMatches", regex + "\"transforms.rr.predicate\": \"p\",",
            "transforms.rr.predicate", "rejected: only the"},
           {"route,rr", "", regex + "\"transforms.rr.regexp\": \"p\",", "transforms.rr.regexp",
            "ignored: is not a key that this transform knows"},
           {"route,no", "", "", "transforms", "rejected: names \"no\""},
           {"route", "", "\"transforms.x.type\": \"Mask\",", "transforms.x.type",
            "ignored: `transforms` does not list it"},
       }) {
    const std::string text = with_predicate(row.chain, row.type, row.more);
    EXPECT_THAT(bin_of(imported(text), row.key), HasSubstr(row.expected)) << row.key;
  }
}

TEST(ConnectorImport, NamesKeyPatternAndPlaceOfABadPattern) {
  const std::string on = "\"transforms.route.predicate\": \"p\",";
  std::string predicate = with_predicate("route", "x.TopicNameMatches", on);
  predicate.replace(predicate.find("srv.public.outbox"), 17, "srv.(public");
  EXPECT_THAT(refused(predicate), AllOf(HasSubstr("predicates.p.pattern \"srv.(public\": missing"),
                                        HasSubstr("at its end")));
  for (const char* key :
       {"table.include.list", "table.exclude.list", "schema.include.list", "schema.exclude.list"}) {
    std::string text = connector();
    const std::string setting = std::string("\"") + key + "\": \"a, b*+*c\"";
    const std::string old = "\"table.include.list\": \"public\\\\.outbox\"";
    text.replace(text.find(old), old.size(), setting);
    EXPECT_THAT(refused(text), AllOf(HasSubstr(std::string(key) + " \"b*+*c\": quantifier"),
                                     HasSubstr("at character 4")));
  }
}

TEST(ConnectorImport, FindsTheTablesThatDebeziumsPatternsMatch) {
  ImportRequest how = request();
  int asked = 0;
  how.find_tables = [&asked](const TableSearch& search) -> Result<std::vector<FoundTable>> {
    ++asked;
    EXPECT_EQ(search.columns.size(), 4U);
    const QualifiedName root{"shop", "outbox"};
    return std::vector<FoundTable>{{{"other", "outbox"}, {}},
                                   {{"shop", "Out Box"}, {}},
                                   {root, {}},
                                   {{"shop", "outbox_1"}, {root}}};
  };
  const std::string old = "\"table.include.list\": \"public\\\\.outbox\"";
  const auto tables = [&](const std::string& settings) {
    std::string text = connector();
    text.replace(text.find(old), old.size(), settings);
    const std::string yaml = imported(text, how).yaml;
    const std::size_t begin = yaml.find("tables: ") + 8;
    return yaml.substr(begin, yaml.find('\n', begin) - begin);
  };
  EXPECT_EQ(tables("\"table.include.list\": \"SHOP.out.*\""), "[\"/SHOP.out.*/\"]");
  EXPECT_EQ(tables("\"table.include.list\": \"SHOP.out.*+\""),
            "[\"shop.\\\"Out Box\\\"\", \"shop.outbox\"]");
  EXPECT_EQ(tables("\"schema.exclude.list\": \"\\\\w{4}+\""), "[\"other.outbox\"]");
  EXPECT_EQ(tables("\"table.include.list\": \"shop.outbox_\\\\d\""),
            "[\"shop.outbox_1\", \"/shop.outbox_\\\\d/\"]");
  EXPECT_EQ(asked, 4);
  EXPECT_EQ(tables("\"table.include.list\": \"a.b, c.d\", \"schema.exclude.list\": \"c\""),
            "[\"a.b\"]");
  EXPECT_EQ(tables("\"table.include.list\": \"shop.outbox, other.outbox\""),
            "[\"shop.outbox\", \"other.outbox\"]");
  how.find_tables = [](const TableSearch&) -> Result<std::vector<FoundTable>> {
    return fail(ErrorKind::transient, "no answer");
  };
  EXPECT_EQ(tables("\"table.include.list\": \"a.b\""), "[\"a.b\"]") << "names need no database";
  how.tables = {"x.y"};
  EXPECT_EQ(tables("\"table.include.list\": \".*\""), "[\"x.y\"]");
  std::string text = connector();
  text.replace(text.find(old), old.size(), "\"table.include.list\": \".*\"");
  EXPECT_THAT(refused(text), HasSubstr("selects tables by patterns"));
}

TEST(ConnectorImport, PutsEachValueInItsBin) {
  struct Row {
    const char* key;
    const char* value;
    const char* expected;
  };
  for (const Row& row : {
           Row{"errors.tolerance", "all", "mapped: dead_letters.on_poison: dead_letter"},
           Row{"tasks.max", "1", "ignored: a slot has only one reader"},
           Row{"plugin.name", "decoderbufs", "mapped: Debezium's slot is a decoderbufs slot"},
           Row{"plugin.name", "pgoutput", "honoured"},
           Row{"snapshot.mode", "custom", "rejected"},
           Row{"snapshot.mode", "no_data", "honoured: source.snapshot"},
           Row{"slot.drop.on.stop", "true", "rejected: a relay without its slot"},
           Row{"slot.drop.on.stop", "false", "ignored"},
           Row{"lsn.flush.mode", "manual", "rejected"},
           Row{"skipped.operations", "c", "rejected"},
           Row{"converters", "x", "rejected"},
           Row{"column.mask.with.3.chars", "public\\\\.outbox\\\\.type", "rejected"},
           Row{"column.mask.with.3.chars", "public\\\\.other\\\\.type", "ignored"},
           Row{"value.converter", "io.confluent.connect.avro.AvroConverter", "honoured"},
           Row{"value.converter", "io.confluent.connect.protobuf.ProtobufConverter", "rejected"},
           Row{"value.converter", "StringConverter", "honoured"},
           Row{"exactly.once.support", "required", "mapped"},
           Row{"status.update.interval.ms", "x", "rejected: is not a whole number"},
           Row{"producer.override.acks", "1", "ignored"},
           Row{"producer.override.max.in.flight.requests.per.connection", "9", "mapped: 5"},
           Row{"producer.override.ssl.truststore.type", "JKS", "rejected: only PEM"},
           Row{"topic.creation.default.cleanup.policy", "compact", "honoured"},
           Row{"internal.whatever", "1", "ignored"},
           Row{"heartbeat.interval.ms", "5000", "ignored: no record goes to the heartbeat topic"},
           Row{"heartbeat.interval.ms", "0", "ignored: is off"},
           Row{"heartbeat.action.query", "SELECT 1", "ignored: heartbeat.interval.ms is 0"},
           Row{"otel.java.global-autoconfigure.enabled", "true", "honoured"},
           Row{"slot.nmae", "x", "ignored: is unknown"},
       }) {
    const std::string setting = std::string("\"") + row.key + "\": \"" + row.value + "\", ";
    EXPECT_THAT(bin_of(imported(connector(setting)), row.key), HasSubstr(row.expected)) << row.key;
  }
}

TEST(ConnectorImport, HasEveryKeyOnItsPage) {
  const std::string page = debezium_markdown();
  EXPECT_EQ(page.find("{{"), std::string::npos);
  for (const KeySection& section : key_sections()) {
    for (const KeyRule& rule : section.rules) {
      EXPECT_THAT(page, HasSubstr("`" + std::string(section.prefix) + std::string(rule.key) + "`"));
    }
  }
}

TEST(ConnectorImport, IsDocumented) {
  std::ifstream file("../docs/reference/debezium.md");
  ASSERT_TRUE(file) << "see docs/internals/contributing.md, Generated files";
  std::stringstream text;
  text << file.rdbuf();
  // What follows is made from the recorded cases (tests/support/debezium/debezium_cases.py).
  EXPECT_TRUE(text.str().starts_with(debezium_markdown()))
      << "the table of keys has changed; see docs/internals/contributing.md, Generated files";
}

}  // namespace
}  // namespace outrider
