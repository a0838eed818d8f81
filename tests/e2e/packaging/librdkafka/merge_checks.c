/* merge_checks NAME [SEED]: one check of the merging librdkafka, against its mock cluster. */
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "rdkafka.h"
#include "rdkafka_mock.h"

#define TOPICS 3
#define PARTITIONS 12
#define PRODUCE 0
#define WAIT_MS 60000

#define CHECK(condition)                             \
  do {                                               \
    if (!(condition)) {                              \
      printf("line %d: %s\n", __LINE__, #condition); \
      exit(1);                                       \
    }                                                \
  } while (0)

static char topics[TOPICS][250];
static rd_kafka_mock_cluster_t* cluster;
static rd_kafka_t *cluster_owner, *producer;
static rd_kafka_queue_t* events;
static atomic_int requests, failed_requests, in_flight, in_flight_max;
static int produced[TOPICS][PARTITIONS], delivered[TOPICS][PARTITIONS], open_records;
static unsigned seed = 1;
static void (*debug_log)(const rd_kafka_t*, int, const char*, const char*);

static int below(int limit) { return rand_r(&seed) % limit; }

static rd_kafka_resp_err_t request_sent(rd_kafka_t* client, int socket, const char* broker,
                                        int32_t id, int16_t key, int16_t version, int32_t number,
                                        size_t size, void* opaque) {
  if (key == PRODUCE) {
    const int now = ++in_flight;
    if (now > in_flight_max) in_flight_max = now;
    requests++;
  }
  return 0;
}

static rd_kafka_resp_err_t request_ended(rd_kafka_t* client, int socket, const char* broker,
                                         int32_t id, int16_t key, int16_t version, int32_t number,
                                         size_t size, int64_t took, rd_kafka_resp_err_t error,
                                         void* opaque) {
  if (key == PRODUCE) {
    in_flight--;
    failed_requests += error != 0;
  }
  return 0;
}

static rd_kafka_resp_err_t intercept(rd_kafka_t* client, const rd_kafka_conf_t* conf, void* opaque,
                                     char* error, size_t size) {
  rd_kafka_interceptor_add_on_request_sent(client, "count", request_sent, NULL);
  return rd_kafka_interceptor_add_on_response_received(client, "count", request_ended, NULL);
}

static void set(rd_kafka_conf_t* conf, const char* name, const char* value) {
  CHECK(rd_kafka_conf_set(conf, name, value, NULL, 0) == RD_KAFKA_CONF_OK);
}

static rd_kafka_conf_t* new_conf(void) {
  rd_kafka_conf_t* conf = rd_kafka_conf_new();
  set(conf, "log_level", "2");
  if (cluster) set(conf, "bootstrap.servers", rd_kafka_mock_cluster_bootstraps(cluster));
  return conf;
}

static void start_cluster(int brokers) {
  cluster_owner = rd_kafka_new(RD_KAFKA_PRODUCER, new_conf(), NULL, 0);
  cluster = rd_kafka_mock_cluster_new(cluster_owner, brokers);
  for (int t = 0; t < TOPICS; t++) {
    memset(topics[t], 'a' + t, t == 0 ? 1 : 249);
    CHECK(rd_kafka_mock_topic_create(cluster, topics[t], PARTITIONS, brokers) == 0);
  }
}

static void produce(int topic, int partition, size_t bytes) {
  char* value = calloc(1, bytes + sizeof(int));
  memcpy(value, &produced[topic][partition], sizeof(int));
  produced[topic][partition]++;
  open_records++;
  CHECK(rd_kafka_producev(producer, RD_KAFKA_V_TOPIC(topics[topic]),
                          RD_KAFKA_V_PARTITION(partition), RD_KAFKA_V_MSGFLAGS(RD_KAFKA_MSG_F_FREE),
                          RD_KAFKA_V_VALUE(value, bytes + sizeof(int)), RD_KAFKA_V_END) == 0);
}

static void produce_everywhere(size_t bytes) {
  for (int i = 0; i < TOPICS * PARTITIONS; i++) produce(i % TOPICS, i / TOPICS, bytes);
}

static int topic_of(const rd_kafka_message_t* message) {
  return rd_kafka_topic_name(message->rkt)[0] - 'a';
}

static int number_of(const rd_kafka_message_t* message) {
  int number;
  memcpy(&number, message->payload, sizeof(number));
  return number;
}

/* Takes reports until so many records are open, and returns the number of their batches. */
static int await_reports(int left) {
  int batches = 0;
  while (open_records > left) {
    rd_kafka_event_t* event = rd_kafka_queue_poll(events, WAIT_MS);
    const rd_kafka_message_t* message;
    CHECK(event != NULL);
    if (rd_kafka_event_type(event) == RD_KAFKA_EVENT_DR) {
      batches++;
      while ((message = rd_kafka_event_message_next(event))) {
        CHECK(message->err == 0);
        CHECK(message->offset >= 0);
        CHECK(number_of(message) == delivered[topic_of(message)][message->partition]++);
        open_records--;
      }
    }
    rd_kafka_event_destroy(event);
  }
  return batches;
}

/* The producer then knows all partitions, and the counters are at 0. */
static void start_producer(const char* codec, const char* timeout_ms) {
  rd_kafka_conf_t* conf = new_conf();
  set(conf, "enable.idempotence", "true");
  set(conf, "linger.ms", "0");
  set(conf, "retry.backoff.ms", "10");
  set(conf, "reconnect.backoff.max.ms", "100");
  set(conf, "produce.request.max.partitions", "10000");
  set(conf, "compression.codec", codec);
  set(conf, "socket.timeout.ms", timeout_ms);
  if (debug_log) {
    set(conf, "debug", "msg,topic");
    rd_kafka_conf_set_log_cb(conf, debug_log);
  }
  rd_kafka_conf_set_events(conf, RD_KAFKA_EVENT_DR | RD_KAFKA_EVENT_ERROR);
  rd_kafka_conf_interceptor_add_on_new(conf, "count", intercept, NULL);
  producer = rd_kafka_new(RD_KAFKA_PRODUCER, conf, NULL, 0);
  events = rd_kafka_queue_get_main(producer);
  produce_everywhere(0);
  await_reports(0);
  requests = failed_requests = in_flight_max = 0;
}

/* The mock repeats a batch whose answer was lost, so only first appearances are compared. */
static void check_stored(void) {
  rd_kafka_t* consumer = rd_kafka_new(RD_KAFKA_CONSUMER, new_conf(), NULL, 0);
  rd_kafka_queue_t* queue = rd_kafka_queue_new(consumer);
  rd_kafka_topic_t* handles[TOPICS];
  int next[TOPICS][PARTITIONS] = {{0}}, missing = 0;
  for (int t = 0; t < TOPICS; t++) {
    handles[t] = rd_kafka_topic_new(consumer, topics[t], NULL);
    for (int p = 0; p < PARTITIONS; p++) {
      rd_kafka_consume_start_queue(handles[t], p, 0, queue);
      missing += produced[t][p];
    }
  }
  while (missing > 0) {
    rd_kafka_message_t* message = rd_kafka_consume_queue(queue, WAIT_MS);
    CHECK(message != NULL && message->err == 0);
    int* expected = &next[topic_of(message)][message->partition];
    CHECK(number_of(message) <= *expected);
    if (number_of(message) == *expected) {
      ++*expected;
      missing--;
    }
    rd_kafka_message_destroy(message);
  }
  for (int t = 0; t < TOPICS; t++) {
    for (int p = 0; p < PARTITIONS; p++) rd_kafka_consume_stop(handles[t], p);
    rd_kafka_topic_destroy(handles[t]);
  }
  rd_kafka_queue_destroy(queue);
  rd_kafka_destroy(consumer);
}

/* Each hold begins while the broker's thread may still be in the round after its last response. */
static void hold(void) {
  const int holds = 200;
  start_cluster(1);
  start_producer("none", "60000");
  for (int i = 0; i < holds; i++) {
    rd_kafka_produce_hold(producer);
    produce_everywhere(10);
    usleep(i % 10 == 0 ? 3000 : 0);
    produce_everywhere(10);
    rd_kafka_produce_release(producer);
    CHECK(await_reports(0) == TOPICS * PARTITIONS);
  }
  CHECK(requests == holds);
  check_stored();
}

static void one_batch(void) {
  start_cluster(1);
  start_producer("none", "60000");
  rd_kafka_mock_broker_set_rtt(cluster, 1, 200);
  for (int i = 0; i < 4; i++) {
    produce(0, 0, 10);
    usleep(20000);
  }
  await_reports(0);
  CHECK(in_flight_max == 1);
}

static atomic_int has_moved, is_settling, may_settle;

/* The broker's thread logs an error after the batch has left the count of those in flight, and
 * before it is queued again. */
static void stall_at_the_error(const rd_kafka_t* client, int level, const char* facility,
                               const char* line) {
  if (strstr(line, "/2: Topic a [0]: joining broker")) has_moved = 1;
  if (!strstr(line, "encountered error")) return;
  is_settling = 1;
  while (!may_settle) usleep(1000);
}

/* A batch fails at the old leader, while the new leader's thread has the records that follow it. */
static void new_leader(void) {
  alarm(3 * WAIT_MS / 1000); /* Its waits have no deadline of their own. */
  start_cluster(2);
  rd_kafka_mock_partition_set_leader(cluster, topics[0], 0, 1);
  debug_log = stall_at_the_error;
  start_producer("none", "60000");
  rd_kafka_mock_broker_push_request_error_rtts(cluster, 1, PRODUCE, 1,
                                               RD_KAFKA_RESP_ERR_NOT_LEADER_FOR_PARTITION, WAIT_MS);
  produce(0, 0, 10);
  while (requests < 1) usleep(1000);
  rd_kafka_mock_partition_set_leader(cluster, topics[0], 0, 2);
  while (!has_moved) { /* A request to the old leader waits behind the batch. */
    const rd_kafka_metadata_t* metadata;
    if (!rd_kafka_metadata(producer, 0, NULL, &metadata, 200)) rd_kafka_metadata_destroy(metadata);
  }
  rd_kafka_mock_broker_set_down(cluster, 1);
  while (!is_settling) usleep(1000);
  produce(0, 0, 10);
  usleep(1500000); /* An idle broker's thread looks at its partitions every second. */
  CHECK(requests == 1);
  may_settle = 1;
  rd_kafka_mock_broker_set_up(cluster, 1);
  await_reports(0);
  check_stored();
}

static void produce_in_requests_of(int64_t bytes) {
  rd_kafka_produce_merge_limit(producer, bytes);
  rd_kafka_produce_hold(producer);
  produce_everywhere(10000);
  rd_kafka_produce_release(producer);
}

/* The values are zeros, so all of them would fit into one request after compression. */
static void limit(void) {
  start_cluster(1);
  start_producer("lz4", "60000");
  produce_in_requests_of(35000);
  await_reports(0);
  CHECK(requests == TOPICS * PARTITIONS / 3);
  check_stored();
}

/* Five requests are in flight at a time, so the last of the round wait longer than the timeout. */
static void slow_round(void) {
  start_cluster(1);
  start_producer("none", "3000");
  rd_kafka_mock_broker_set_rtt(cluster, 1, 800);
  produce_in_requests_of(1);
  await_reports(0);
  CHECK(failed_requests == 0);
}

static void faults(void) {
  static const char* const codecs[] = {"none", "gzip", "snappy", "lz4", "zstd"};
  static const rd_kafka_resp_err_t errors[] = {
      RD_KAFKA_RESP_ERR__TRANSPORT, RD_KAFKA_RESP_ERR_NOT_ENOUGH_REPLICAS,
      RD_KAFKA_RESP_ERR_NOT_LEADER_FOR_PARTITION, RD_KAFKA_RESP_ERR_REQUEST_TIMED_OUT};
  /* The mock's response of version 5 lacks a field. */
  static const int16_t versions[] = {3, 4, 6, 7, 8, 9, 10};
  const int16_t version = versions[seed % 7];
  const char* const codec = codecs[seed % 5];
  start_cluster(3);
  rd_kafka_mock_set_apiversion(cluster, PRODUCE, 0, version);
  start_producer(codec, "60000");
  for (int i = 0; i < 150; i++) {
    const int held = below(4);
    if (held) rd_kafka_produce_hold(producer);
    for (int n = below(60); n > 0; n--) produce(below(TOPICS), below(PARTITIONS), below(300));
    if (held) rd_kafka_produce_release(producer);
    if (below(6) == 0) {
      rd_kafka_mock_partition_set_leader(cluster, topics[below(TOPICS)], below(PARTITIONS),
                                         1 + below(3));
    }
    if (below(15) == 0) rd_kafka_mock_push_request_errors(cluster, PRODUCE, 1, errors[below(4)]);
    await_reports(100);
  }
  await_reports(0);
  check_stored();
}

/* The producer ends while merged requests are in flight, and others wait in its queue. */
static void purge(void) {
  int purged = 0;
  start_cluster(1);
  start_producer("none", "60000");
  rd_kafka_mock_broker_set_rtt(cluster, 1, WAIT_MS);
  produce_in_requests_of(35000);
  while (requests < 5) usleep(1000);
  rd_kafka_purge(producer, RD_KAFKA_PURGE_F_QUEUE | RD_KAFKA_PURGE_F_INFLIGHT);
  while (open_records > 0) {
    rd_kafka_event_t* event = rd_kafka_queue_poll(events, WAIT_MS);
    const rd_kafka_message_t* message;
    CHECK(event != NULL);
    while ((message = rd_kafka_event_message_next(event))) {
      CHECK(message->err != 0);
      purged += rd_kafka_message_status(message) == RD_KAFKA_MSG_STATUS_POSSIBLY_PERSISTED;
      open_records--;
    }
    rd_kafka_event_destroy(event);
  }
  CHECK(purged == 5 * 3);
}

static void all_brokers_down(void) {
  rd_kafka_resp_err_t error = 0;
  start_cluster(1);
  start_producer("none", "60000");
  rd_kafka_mock_broker_set_down(cluster, 1);
  produce(0, 0, 10);
  for (int i = 0; i < 100 && error != RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN; i++) {
    rd_kafka_event_t* event = rd_kafka_queue_poll(events, 200);
    if (event == NULL) continue;
    error = rd_kafka_event_error(event);
    rd_kafka_event_destroy(event);
  }
  CHECK(error == RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN);
}

int main(int argc, char** argv) {
  static const struct {
    const char* name;
    void (*run)(void);
  } checks[] = {{"hold", hold},       {"one-batch", one_batch},
                {"limit", limit},     {"slow-round", slow_round},
                {"faults", faults},   {"all-brokers-down", all_brokers_down},
                {"purge", purge},     {"new-leader", new_leader}};
  size_t i = 0;
  CHECK(argc > 1);
  if (argc > 2) seed = (unsigned)atol(argv[2]);
  while (strcmp(checks[i].name, argv[1]) != 0) CHECK(++i < sizeof(checks) / sizeof(checks[0]));
  checks[i].run();
  if (producer) {
    rd_kafka_queue_destroy(events);
    rd_kafka_destroy(producer);
    rd_kafka_mock_cluster_destroy(cluster);
    rd_kafka_destroy(cluster_owner);
  }
  return 0;
}
