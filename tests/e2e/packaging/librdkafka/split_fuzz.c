/* split_fuzz SEED ROUNDS: made-up Produce responses through the splitter and librdkafka's parser.
 *
 * A valid response must give each partition exactly what was written for it. One that is cut must
 * give none of them a result, and one that is mutated must not crash. The two sources are included
 * for their static functions, and so that they get this program's sanitizers.
 */
#include "rdkafka_request.c"
#include "rdkafka_produce_merge.c"

#define TOPICS_MAX 4
#define PARTITIONS_MAX 5
#define ERRORS_MAX 3

typedef enum { VALID, CUT, MUTATED, KINDS } kind_t;

typedef struct {
  int answered;
  int16_t code;
  int64_t offset;
  int errors;
  int error_lengths[ERRORS_MAX];
  int text_length;
  int calls;
} expected_t;

static char text[2000];
static kind_t kind;
static int has_tags;
static unsigned seed;
static long round_number, parsed[KINDS], refused[KINDS];

#define CHECK(condition)                                                           \
  do {                                                                             \
    if (!(condition)) {                                                            \
      printf("round %ld, line %d: %s\n", round_number, __LINE__, #condition);      \
      exit(1);                                                                     \
    }                                                                              \
  } while (0)

static int below(int limit) { return rand_r(&seed) % limit; }

static int length_of(const char* string) { return string == NULL ? -1 : (int)strlen(string); }

/* Mutations should mostly hit the structure, so those responses have short texts. */
static int some_length(int longest) { return below((kind == MUTATED ? 6 : longest) + 2) - 1; }

static void write_text(rd_kafka_buf_t* to, int length) {
  rd_kafka_buf_write_str(to, length < 0 ? NULL : text, length < 0 ? (size_t)-1 : (size_t)length);
}

static rd_kafka_buf_t* new_buffer(int version) {
  rd_kafka_buf_t* buffer = rd_kafka_buf_new0(1, 0, version >= 9 ? RD_KAFKA_OP_F_FLEXVER : 0);
  buffer->rkbuf_reqhdr.ApiVersion = (int16_t)version;
  return buffer;
}

/* Writes one tag with this content, which it destroys. */
static void write_tag(rd_kafka_buf_t* to, int type, rd_kafka_buf_t* content) {
  rd_kafka_buf_write_uvarint(to, 1);
  rd_kafka_buf_write_uvarint(to, type);
  rd_kafka_buf_write_uvarint(to, rd_buf_len(&content->rkbuf_buf));
  rd_kafka_buf_write_range(to, content, 0, rd_buf_len(&content->rkbuf_buf));
  rd_kafka_buf_destroy(content);
}

static void write_unknown_tags(rd_kafka_buf_t* to, int version) {
  rd_kafka_buf_t* content;
  if (version < 9) return;
  if (!has_tags || below(3) > 0) {
    rd_kafka_buf_write_tags_empty(to);
    return;
  }
  content = new_buffer(version);
  write_text(content, some_length(300));
  write_tag(to, 7, content);
}

static void write_partition(rd_kafka_buf_t* to, int version, int number, expected_t* expected) {
  const int moved = has_tags && version >= 10 && below(4) == 0;
  expected->answered = 1;
  expected->code = moved      ? RD_KAFKA_RESP_ERR_NOT_LEADER_FOR_PARTITION
                   : below(3) ? RD_KAFKA_RESP_ERR_NO_ERROR
                              : RD_KAFKA_RESP_ERR_INVALID_RECORD;
  expected->offset = below(1000000);
  expected->text_length = -1;
  rd_kafka_buf_write_i32(to, number);
  rd_kafka_buf_write_i16(to, expected->code);
  rd_kafka_buf_write_i64(to, expected->offset);
  rd_kafka_buf_write_i64(to, -1);
  if (version >= 5) rd_kafka_buf_write_i64(to, 0);
  if (version >= 8) {
    expected->errors = expected->code ? below(ERRORS_MAX + 1) : 0;
    rd_kafka_buf_write_arraycnt(to, expected->errors);
    for (int i = 0; i < expected->errors; i++) {
      rd_kafka_buf_write_i32(to, i);
      write_text(to, expected->error_lengths[i] = some_length(600));
      write_unknown_tags(to, version);
    }
    write_text(to, expected->text_length = expected->code ? some_length(1900) : -1);
  }
  if (moved) {
    rd_kafka_buf_t* leader = new_buffer(version);
    rd_kafka_buf_write_i32(leader, 2);
    rd_kafka_buf_write_i32(leader, 9);
    rd_kafka_buf_write_tags_empty(leader);
    write_tag(to, 0, leader);
  } else {
    write_unknown_tags(to, version);
  }
}

static void write_tail(rd_kafka_buf_t* to, int version) {
  rd_kafka_buf_t* nodes;
  rd_kafka_buf_write_i32(to, 0);
  if (!has_tags || version < 10) {
    write_unknown_tags(to, version);
    return;
  }
  nodes = new_buffer(version);
  rd_kafka_buf_write_arraycnt(nodes, 1);
  rd_kafka_buf_write_i32(nodes, 2);
  write_text(nodes, 1 + below(253));
  rd_kafka_buf_write_i32(nodes, 9092);
  write_text(nodes, some_length(100));
  rd_kafka_buf_write_tags_empty(nodes);
  write_tag(to, 0, nodes);
}

static void check_result(const expected_t* expected, rd_kafka_resp_err_t error,
                         const rd_kafka_Produce_result_t* result) {
  CHECK(error == expected->code);
  CHECK(result->offset == expected->offset);
  CHECK(result->record_errors_cnt == expected->errors);
  for (int i = 0; i < expected->errors; i++) {
    CHECK(length_of(result->record_errors[i].errstr) == expected->error_lengths[i]);
  }
  CHECK(length_of(result->errstr) == expected->text_length);
}

static void part_answered(rd_kafka_t* client, rd_kafka_broker_t* broker, rd_kafka_resp_err_t error,
                          rd_kafka_buf_t* reply, rd_kafka_buf_t* request, void* opaque) {
  expected_t* expected = opaque;
  rd_kafka_Produce_result_t* result;
  expected->calls++;
  CHECK(rd_kafka_buf_was_sent(request));
  CHECK((error != 0) != (reply != NULL));
  if (kind == VALID) CHECK(error == (expected->answered ? 0 : RD_KAFKA_RESP_ERR__BAD_MSG));
  if (error) refused[kind]++;
  /* The library's own parser trusts the counts in tags, also in a response that was not merged. */
  if (error || (kind == MUTATED && (reply->rkbuf_flags & RD_KAFKA_OP_F_FLEXVER))) return;
  parsed[kind]++;
  result = rd_kafka_Produce_result_new(-1, -1);
  error = rd_kafka_handle_Produce_parse(broker, NULL, reply, request, result);
  if (kind == VALID) check_result(expected, error, result);
  if (kind == CUT) CHECK(error < 0);
  rd_kafka_Produce_result_destroy(result);
}

/* Returns the response as it comes from the network: in one piece, and perhaps damaged. */
static rd_kafka_buf_t* receive(rd_kafka_broker_t* broker, rd_kafka_buf_t* written) {
  size_t length = rd_buf_len(&written->rkbuf_buf);
  rd_slice_t slice;
  rd_kafka_buf_t* whole;
  char* bytes;
  if (kind == CUT) length -= 1 + below(below(2) ? (int)length - 1 : RD_MIN(6, (int)length - 1));
  bytes = malloc(length);
  rd_slice_init_full(&slice, &written->rkbuf_buf);
  rd_slice_read(&slice, bytes, length);
  for (int i = kind == MUTATED ? 1 + below(3) : 0; i > 0; i--) {
    bytes[below((int)length)] = (char)(below(2) ? below(256) : below(5) - 1);
  }
  whole = rd_kafka_buf_new_shadow(bytes, length, free);
  whole->rkbuf_flags = written->rkbuf_flags;
  whole->rkbuf_reqhdr = written->rkbuf_reqhdr;
  whole->rkbuf_rkb = broker;
  rd_kafka_broker_keep(broker);
  return whole;
}

static void one_round(rd_kafka_t* client, rd_kafka_broker_t* broker) {
  const int version = RD_KAFKA_MERGE_VERSION_MIN +
                      below(RD_KAFKA_MERGE_VERSION_MAX - RD_KAFKA_MERGE_VERSION_MIN + 1);
  const int topics = 1 + below(TOPICS_MAX), each = 1 + below(PARTITIONS_MAX);
  expected_t expected[TOPICS_MAX * PARTITIONS_MAX] = {{0}};
  rd_kafkap_str_t* names[TOPICS_MAX];
  rd_kafka_envelope_t* env = rd_kafka_envelope_new(topics * each);
  rd_kafka_buf_t *written = new_buffer(version), *envelope = new_buffer(version), *whole;
  const int name_length = 1 + below(kind == MUTATED ? 5 : 248);

  rd_kafka_buf_write_arraycnt(written, topics);
  for (int t = 0; t < topics; t++) {
    const int left_out = below(8) == 0; /* Then the first partition has no answer. */
    char name[250];
    const int length = name_length + below(2);
    memset(name, 'n', sizeof(name));
    name[length - 1] = (char)('z' - t);
    names[t] = rd_kafkap_str_new(name, length);
    rd_kafka_buf_write_kstr(written, names[t]);
    rd_kafka_buf_write_arraycnt(written, each - left_out);
    for (int p = each - 1; p >= 0; p--) {
      rd_kafka_part_t* part = &env->parts[t * each + p];
      part->request = new_buffer(version);
      part->request->rkbuf_cb = part_answered;
      part->request->rkbuf_opaque = &expected[t * each + p];
      part->topic = names[t];
      part->partition = p;
      if (p >= left_out) write_partition(written, version, p, &expected[t * each + p]);
    }
    write_unknown_tags(written, version);
  }
  write_tail(written, version);
  qsort(env->parts, env->cnt, sizeof(env->parts[0]), rd_kafka_part_cmp);

  whole = receive(broker, written);
  envelope->rkbuf_flags |= RD_KAFKA_OP_F_SENT;
  rd_kafka_handle_envelope(client, broker, RD_KAFKA_RESP_ERR_NO_ERROR, whole, envelope, env);
  for (int i = 0; i < topics * each; i++) CHECK(expected[i].calls == 1);

  rd_kafka_buf_destroy(whole);
  rd_kafka_buf_destroy(envelope);
  rd_kafka_buf_destroy(written);
  for (int t = 0; t < topics; t++) rd_kafkap_str_destroy(names[t]);
}

static void set_ready(rd_kafka_q_t* queue, int ready) {
  mtx_lock(&queue->rkq_lock);
  queue->rkq_flags = (queue->rkq_flags & ~RD_KAFKA_Q_F_READY) | (ready ? RD_KAFKA_Q_F_READY : 0);
  mtx_unlock(&queue->rkq_lock);
}

int main(int argc, char** argv) {
  rd_kafka_conf_t* conf = rd_kafka_conf_new();
  rd_kafka_t* client;
  rd_kafka_broker_t* broker;
  CHECK(argc == 3);
  seed = (unsigned)atol(argv[1]);
  memset(text, 'x', sizeof(text));
  rd_kafka_conf_set(conf, "log_level", "0", NULL, 0);
  client = rd_kafka_new(RD_KAFKA_PRODUCER, conf, NULL, 0);
  broker = rd_kafka_broker_internal(client);

  /* The client must not learn of the made-up leaders, or it would try to reach them. */
  set_ready(client->rk_ops, 0);
  for (round_number = 0; round_number < atol(argv[2]); round_number++) {
    kind = (kind_t)(round_number % KINDS);
    has_tags = below(2);
    one_round(client, broker);
  }
  set_ready(client->rk_ops, 1);

  printf("parsed %ld %ld %ld refused %ld %ld %ld\n", parsed[VALID], parsed[CUT], parsed[MUTATED],
         refused[VALID], refused[CUT], refused[MUTATED]);
  rd_kafka_broker_destroy(broker);
  rd_kafka_destroy(client);
  return 0;
}
