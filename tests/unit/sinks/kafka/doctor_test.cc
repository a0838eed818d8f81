#include "sinks/kafka/doctor.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace outrider {
namespace {

using ::testing::HasSubstr;

KafkaDoctorInput healthy_cluster() {
  KafkaDoctorInput in;
  in.pipeline.kafka.topics.create = true;
  in.bootstrap_servers = "k:9092";
  in.kafka.brokers = 3;
  in.kafka.producer_id = true;
  in.kafka.client_message_bytes_max = 1'000'000;
  for (const TopicUse use : {TopicUse::events, TopicUse::positions}) {
    TopicFacts topic;
    topic.name = use == TopicUse::events ? "orders" : "outrider.positions";
    topic.use = use;
    topic.exists = topic.write_asked = topic.settings_known = true;
    topic.partitions = 1;
    topic.replicas = topic.in_sync = 3;
    topic.in_sync_min = 2;
    topic.message_bytes_max = 1'048'588;
    topic.compacts = use == TopicUse::positions;
    in.kafka.topics.push_back(topic);
  }
  return in;
}

Outcome outcome_of(const KafkaDoctorInput& in, int number) {
  for (const Check& check : evaluate_checks(kafka_checks(), in)) {
    if (check.number == number) return check.outcome;
  }
  ADD_FAILURE() << "no check " << number;
  return {};
}

Verdict verdict_of(const KafkaDoctorInput& in, int number) {
  return outcome_of(in, number).verdict;
}

Error refusal_with(const std::string& code) {
  return {ErrorKind::configuration, "refused", "do something", code};
}

TEST(KafkaDoctor, FindsNothingWrongWithAGoodSetUp) {
  for (const Check& check : evaluate_checks(kafka_checks(), healthy_cluster())) {
    EXPECT_THAT(check.outcome.verdict, ::testing::AnyOf(Verdict::pass, Verdict::not_applicable))
        << check.number << " " << check.outcome.found;
    EXPECT_FALSE(check.outcome.found.empty()) << check.number;
  }
}

struct ClusterFault {
  int number;
  Verdict verdict;
  FixKind kind;
  const char* fix;
  void (*make)(KafkaDoctorInput&);
};

const ClusterFault kClusterFaults[] = {
    {60, Verdict::fail, FixKind::none, "",
     [](KafkaDoctorInput& in) { in.kafka.unreachable = refusal_with(""); }},
    {61, Verdict::fail, FixKind::shell, "--operation IdempotentWrite --cluster",
     [](KafkaDoctorInput& in) {
       in.kafka.producer_id_fault = refusal_with("CLUSTER_AUTHORIZATION_FAILED");
     }},
    {62, Verdict::fail, FixKind::shell, "kafka-topics.sh --bootstrap-server k:9092 --create",
     [](KafkaDoctorInput& in) { in.kafka.topics[0].exists = false; }},
    {62, Verdict::fail, FixKind::shell, "--operation Create --topic orders",
     [](KafkaDoctorInput& in) {
       in.kafka.topics[0].exists = false;
       in.kafka.topics[0].creation_asked = true;
       in.kafka.topics[0].creation = refusal_with("TOPIC_AUTHORIZATION_FAILED");
     }},
    {62, Verdict::fail, FixKind::shell,
     "--operation Create --topic outbox.event. --resource-pattern-type prefixed",
     [](KafkaDoctorInput& in) {
       in.kafka.topics[0] = {.name = "outbox.event.outrider-doctor", .sample = true};
       in.kafka.topics[0].fault = refusal_with("TOPIC_AUTHORIZATION_FAILED");
     }},
    {63, Verdict::fail, FixKind::shell,
     "kafka-acls.sh --bootstrap-server k:9092 --command-config admin.properties --add "
     "--allow-principal User:relay --operation Write --operation Describe --operation "
     "DescribeConfigs --topic orders",
     [](KafkaDoctorInput& in) {
       in.kafka_login = true;
       in.kafka_user = "User:relay";
       in.kafka.topics[0].write = refusal_with("TOPIC_AUTHORIZATION_FAILED");
     }},
    {63, Verdict::fail, FixKind::shell, "--topic outbox.event. --resource-pattern-type prefixed",
     [](KafkaDoctorInput& in) {
       in.kafka.topics[0].sample = true;
       in.kafka.topics[0].write = refusal_with("TOPIC_AUTHORIZATION_FAILED");
     }},
    {64, Verdict::warn, FixKind::shell, "max.message.bytes=1000000",
     [](KafkaDoctorInput& in) { in.kafka.topics[0].message_bytes_max = 2000; }},
    {64, Verdict::warn, FixKind::shell, "--operation DescribeConfigs",
     [](KafkaDoctorInput& in) {
       in.kafka.topics[0].settings_fault = refusal_with("TOPIC_AUTHORIZATION_FAILED");
     }},
    {65, Verdict::fail, FixKind::none, "",
     [](KafkaDoctorInput& in) { in.kafka.topics[0].in_sync = 1; }},
    {65, Verdict::warn, FixKind::shell, "min.insync.replicas=2",
     [](KafkaDoctorInput& in) { in.kafka.topics[0].in_sync_min = 1; }},
    {66, Verdict::warn, FixKind::shell, "cleanup.policy=compact",
     [](KafkaDoctorInput& in) { in.kafka.topics[1].compacts = false; }},
    {60, Verdict::warn, FixKind::none, "",
     [](KafkaDoctorInput& in) {
       in.bootstrap_servers = "shop.servicebus.windows.net:9093";
       in.kafka.compression = "lz4";
     }},
    {67, Verdict::fail, FixKind::shell, "--operation Read --operation Write",
     [](KafkaDoctorInput& in) {
       in.kafka.topics[1].read = refusal_with("TOPIC_AUTHORIZATION_FAILED");
     }},
};

TEST(KafkaDoctor, SaysOnceWhatHoldsForSeveralTopics) {
  KafkaDoctorInput in = healthy_cluster();
  for (TopicFacts& topic : in.kafka.topics) topic.in_sync_min = 1;
  const Outcome outcome = outcome_of(in, 65);
  EXPECT_EQ(outcome.found,
            "topic \"orders\" has 3 replica(s), 3 in sync, and min.insync.replicas 1: an "
            "acknowledgement may mean one broker only, and the same holds for "
            "\"outrider.positions\"");
  EXPECT_THAT(outcome.fix.text, HasSubstr("--entity-name orders "));
  EXPECT_THAT(outcome.fix.text, HasSubstr("--entity-name outrider.positions "));
}

TEST(KafkaDoctor, EachFaultIsNamedByItsCheckWithAFix) {
  for (const ClusterFault& fault : kClusterFaults) {
    KafkaDoctorInput in = healthy_cluster();
    fault.make(in);
    const Outcome outcome = outcome_of(in, fault.number);
    EXPECT_EQ(outcome.verdict, fault.verdict) << fault.number << " " << outcome.found;
    EXPECT_EQ(outcome.fix.kind, fault.kind) << fault.number;
    EXPECT_THAT(outcome.fix.text, HasSubstr(fault.fix)) << fault.number;
    EXPECT_FALSE(outcome.fix.text.empty() && outcome.fix.note.empty()) << fault.number;
  }
}

TEST(KafkaDoctor, ATopicThatCanBeMadeIsNotMissed) {
  KafkaDoctorInput in = healthy_cluster();
  in.kafka.topics[0].exists = false;
  in.kafka.topics[0].creation_asked = true;
  EXPECT_EQ(verdict_of(in, 62), Verdict::pass);
  EXPECT_EQ(verdict_of(in, 65), Verdict::pass);
}

TEST(KafkaDoctor, SkipsWhatNeedsABrokerOrASlot) {
  KafkaDoctorInput in = healthy_cluster();
  in.pipeline.source.mode = SourceMode::polling;
  for (const int number : {66, 67, 68}) {
    EXPECT_THAT(outcome_of(in, number).found, HasSubstr("polling")) << number;
  }
  in = healthy_cluster();
  in.kafka.unreachable = refusal_with("");
  for (int number = 61; number <= 68; ++number) {
    EXPECT_EQ(verdict_of(in, number), Verdict::not_applicable) << number;
  }
}

}  // namespace
}  // namespace outrider
