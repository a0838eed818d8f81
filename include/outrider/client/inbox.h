// outrider::Inbox: takes events from Kafka and lets each have its effect in PostgreSQL exactly
// once.
//
// For applications, not for the relay: C++17, libpq and librdkafka, all of it in these headers. For
// each record it opens a transaction, notes the event's id in outrider.processed_events
// (sql/inbox.sql), skips an id that is known, else runs the handler in that transaction, commits,
// and only then stores the record's offset. So a repeated record, a crash at any point and a
// partition that moves to another process change nothing. Events of one partition are processed in
// their order; one that fails holds up its partition, not the others, until it succeeds or is a
// dead letter.
//
// Thread: the one that calls work(); the handler runs in it. Errors: the constructor throws for bad
// options, work() when going on makes no sense. Limits: docs/guides/applications.md.
#pragma once

#include <librdkafka/rdkafka.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <cstring>
#include <deque>
#include <functional>
#include <iterator>
#include <map>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "outrider/client/emit.h"

namespace outrider {

struct InboxOptions {
  std::string dsn;                  ///< Of the database with outrider.processed_events.
  std::string consumer;             ///< Name of the service, the same for all its processes; also
                                    ///< the consumer group unless `kafka` names one.
  std::vector<std::string> topics;  ///< Names, or patterns that begin with "^".
  /// librdkafka's properties; "bootstrap.servers" has to be there. With a "group.instance.id" of
  /// its own a process that was killed gets its partitions back as soon as it is started again.
  std::map<std::string, std::string> kafka;
  /// Where an event goes that has failed `attempts_max` times. Empty: work() throws instead, and
  /// nothing after the event is processed.
  std::string dead_letter_topic = {};
  int attempts_max = 5;
  std::chrono::milliseconds retry_first{1'000};  ///< Pause before a retry; it doubles each time.
  std::chrono::milliseconds retry_max{60'000};
  /// What went wrong, one line each, in the handler's own words where it threw.
  std::function<void(const std::string&)> log = [](const std::string& line) {
    std::fprintf(stderr, "inbox: %s\n", line.c_str());
  };
};

/// One event; the views are valid while the handler runs.
struct InboxEvent {
  std::string id;
  std::string_view topic;
  std::optional<std::string_view> key;
  std::optional<std::string_view> payload;  ///< Nothing: a tombstone.
  std::int32_t partition = 0;
  std::int64_t offset = 0;
  const rd_kafka_message_t* message = nullptr;

  /// The last header of that name.
  std::optional<std::string_view> header(const char* name) const {
    rd_kafka_headers_t* headers = nullptr;
    const void* value = nullptr;
    std::size_t size = 0;
    if (rd_kafka_message_headers(message, &headers) != RD_KAFKA_RESP_ERR_NO_ERROR ||
        rd_kafka_header_get_last(headers, name, &value, &size) != RD_KAFKA_RESP_ERR_NO_ERROR ||
        value == nullptr) {
      return std::nullopt;
    }
    return std::string_view(static_cast<const char*>(value), size);
  }
};

/// Does the work through the connection, and leaves BEGIN, COMMIT and ROLLBACK alone. An exception
/// is a failed attempt: what was done is rolled back.
using InboxHandler = std::function<void(PGconn* transaction, const InboxEvent& event)>;

class Inbox {
 public:
  Inbox(InboxOptions options, InboxHandler handler)
      : options_(std::move(options)), handler_(std::move(handler)) {
    if (options_.dsn.empty() || options_.consumer.empty() || options_.topics.empty() ||
        options_.kafka.count("bootstrap.servers") == 0 || !handler_) {
      throw std::invalid_argument(
          "an inbox needs dsn, consumer, topics, kafka[\"bootstrap.servers\"] and a handler");
    }
    reject_nul("dsn", options_.dsn);
    reject_nul("consumer", options_.consumer);
    reject_nul("dead_letter_topic", options_.dead_letter_topic);
    for (const std::string& topic : options_.topics) reject_nul("topics", topic);
    for (const auto& [name, value] : options_.kafka) reject_nul("kafka", name + value);
    open_consumer();
  }
  Inbox(const Inbox&) = delete;
  Inbox& operator=(const Inbox&) = delete;
  ~Inbox() { close(); }

  /// Process the next event, and one whose retry is due; wait at most that long for one. Call it
  /// again and again: a process that does not for max.poll.interval.ms loses its partitions. True
  /// if a record came.
  bool work(std::chrono::milliseconds wait) {
    if (!consumer_) throw std::logic_error("the inbox is closed");
    const Time now = Clock::now();
    // One a call: each may take seconds, and Kafka waits for our poll.
    const auto first = std::min_element(
        partitions_.begin(), partitions_.end(),
        [](const auto& one, const auto& other) { return one.second.due < other.second.due; });
    if (first != partitions_.end() && first->second.due <= now) serve(first);
    for (const auto& [place, partition] : partitions_) {
      wait = std::min(wait, std::chrono::ceil<std::chrono::milliseconds>(partition.due - now));
    }
    const auto wait_ms = std::max<std::chrono::milliseconds::rep>(wait.count(), 0);
    Message message(rd_kafka_consumer_poll(consumer_.get(), static_cast<int>(wait_ms)));
    if (!message) return false;
    if (message->err != RD_KAFKA_RESP_ERR_NO_ERROR) {
      look_at_error(*message);
      return false;
    }
    const auto partition =
        partitions_.try_emplace({rd_kafka_topic_name(message->rkt), message->partition}).first;
    partition->second.messages.push_back(std::move(message));
    if (partition->second.due <= Clock::now()) serve(partition);
    return true;
  }

  /// Commit the offsets of what is done, leave the group, and disconnect. The destructor does it
  /// too.
  void close() {
    if (consumer_) rd_kafka_consumer_close(consumer_.get());
    partitions_.clear();
    consumer_.reset();
    producer_.reset();
    database_.reset();
  }

 private:
  using Clock = std::chrono::steady_clock;
  using Time = Clock::time_point;

  template <auto kRelease>
  struct Release {
    template <typename T>
    void operator()(T* object) const {
      kRelease(object);
    }
  };
  using Message = std::unique_ptr<rd_kafka_message_t, Release<&rd_kafka_message_destroy>>;
  using Client = std::unique_ptr<rd_kafka_t, Release<&rd_kafka_destroy>>;
  using List = std::unique_ptr<rd_kafka_topic_partition_list_t,
                               Release<&rd_kafka_topic_partition_list_destroy>>;

  /// Records that wait, the first one for its next attempt.
  struct Partition {
    std::deque<Message> messages;
    int attempts = 0;  ///< Of the first one.
    int pauses = 0;    ///< Since something last went well.
    Time due{};
    bool paused = false;
  };
  using Partitions = std::map<std::pair<std::string, std::int32_t>, Partition>;

  /// libpq and librdkafka would cut the text there, and use another name than was given.
  static void reject_nul(const std::string& option, const std::string& text) {
    if (text.find('\0') != std::string::npos) {
      throw std::invalid_argument("inbox option \"" + option + "\" contains a NUL byte: remove it");
    }
  }

  // One partition ------------------------------------------------------------------------------

  void serve(Partitions::iterator at) {
    Partition& partition = at->second;
    while (!partition.messages.empty() && settle(partition)) {
      partition.messages.pop_front();
      partition.attempts = 0;
      partition.pauses = 0;
    }
    // Without a pause the records behind the one that waits would fill our memory.
    const List list = list_of(at->first.first, at->first.second);
    if (!partition.messages.empty()) {
      if (!partition.paused) rd_kafka_pause_partitions(consumer_.get(), list.get());
      partition.paused = true;
      return;
    }
    if (partition.paused) rd_kafka_resume_partitions(consumer_.get(), list.get());
    partitions_.erase(at);
  }

  /// Whether the first record needs nothing more; else `due` says when to try again.
  bool settle(Partition& partition) {
    const InboxEvent event = event_of(*partition.messages.front());
    try {
      process(event);
    } catch (const std::exception& error) {
      const bool outage = is_outage(error);
      if (!outage) ++partition.attempts;
      const std::string what = place_of(event) + ": " + error.what();
      if (outage || partition.attempts < options_.attempts_max) {
        options_.log(what + (outage ? " (not the event's fault)" : ""));
        return wait(partition);
      }
      if (options_.dead_letter_topic.empty()) {
        throw std::runtime_error("event failed " + std::to_string(partition.attempts) +
                                 " times, and there is no dead_letter_topic: " + what);
      }
      if (!send_dead_letter(event, error.what(), partition.attempts)) return wait(partition);
      options_.log("dead letter: " + what);
    }
    store_offset(event);
    return true;
  }

  bool wait(Partition& partition) {
    auto pause = options_.retry_first;
    for (int i = 0; i < partition.pauses && pause < options_.retry_max; ++i) pause *= 2;
    ++partition.pauses;
    partition.due = Clock::now() + std::min(pause, options_.retry_max);
    return false;
  }

  /// Not the event's fault, so it uses up no attempt: the database is away or full, two
  /// transactions met, a table or a right is missing.
  bool is_outage(const std::exception& error) const {
    if (!database_ || PQstatus(database_.get()) != CONNECTION_OK) return true;
    const auto* sql = dynamic_cast<const SqlError*>(&error);
    if (sql == nullptr) return false;
    const std::string& state = sql->sqlstate();
    for (const char* kind : {"08", "25006", "40", "42", "53", "55000", "55P03", "57P", "58"}) {
      if (state.compare(0, std::strlen(kind), kind) == 0) return true;
    }
    return false;
  }

  // The transaction ----------------------------------------------------------------------------

  /// Whatever is thrown, the next event begins without the last one's transaction and locks.
  struct Rollback {
    PGconn* database;
    ~Rollback() {
      const auto status = PQtransactionStatus(database);
      if (status == PQTRANS_IDLE || status == PQTRANS_UNKNOWN) return;
      PQclear(PQexec(database, "ROLLBACK"));
    }
  };

  void process(const InboxEvent& event) {
    connect();
    PGconn* database = database_.get();
    const Rollback unless_committed{database};
    if (event.id.empty()) throw std::runtime_error("the record has no header \"id\"");
    if (event.id.find('\0') != std::string::npos) {
      throw std::runtime_error("the record's header \"id\" contains a NUL byte");
    }
    run_sql(database, "BEGIN");
    const SqlResult noted = run_sql(database,
                                    "INSERT INTO outrider.processed_events (event_id, consumer) "
                                    "VALUES ($1, $2) ON CONFLICT DO NOTHING",
                                    {identity_of(event), options_.consumer});
    if (std::strcmp(PQcmdTuples(noted.get()), "0") == 0) return;  // Known.
    handler_(database, event);
    if (PQtransactionStatus(database) == PQTRANS_IDLE) {
      throw std::runtime_error("the handler ended the transaction, which is the inbox's");
    }
    // The server answers ROLLBACK if a statement had failed and the handler went on.
    const SqlResult done = run_sql(database, "COMMIT");
    if (std::strcmp(PQcmdStatus(done.get()), "COMMIT") != 0) {
      throw std::runtime_error("a statement of the handler failed, and it did not say so");
    }
  }

  void connect() {
    if (database_ && PQstatus(database_.get()) == CONNECTION_OK) return;
    // Each partition would wait for the timeout by itself, and Kafka for our next poll.
    if (Clock::now() < next_connect_) throw SqlError("the database is still away", "");
    // What the dsn says itself counts more than what stands before it.
    const char* const names[] = {"connect_timeout",
                                 "keepalives_idle",
                                 "tcp_user_timeout",
                                 "fallback_application_name",
                                 "dbname",
                                 "client_encoding",
                                 nullptr};
    const char* const values[] = {
        "10", "30", "30000", options_.consumer.c_str(), options_.dsn.c_str(), "UTF8", nullptr};
    database_.reset(PQconnectdbParams(names, values, 1));
    if (PQstatus(database_.get()) != CONNECTION_OK) {
      next_connect_ = Clock::now() + options_.retry_first;
      throw SqlError(PQerrorMessage(database_.get()), "");
    }
    // Else a crash of the server could take back what Kafka believes to be done.
    auto unready = std::move(database_);  // Not kept if this fails.
    run_sql(unready.get(),
            "SELECT set_config('synchronous_commit', 'on', false) "
            "WHERE current_setting('synchronous_commit') = 'off'");
    database_ = std::move(unready);
  }

  // Kafka --------------------------------------------------------------------------------------

  using Conf = std::unique_ptr<rd_kafka_conf_t, Release<&rd_kafka_conf_destroy>>;

  static void set(rd_kafka_conf_t* conf, const std::string& name, const std::string& value) {
    char error[512];
    if (rd_kafka_conf_set(conf, name.c_str(), value.c_str(), error, sizeof error) !=
        RD_KAFKA_CONF_OK) {
      throw std::invalid_argument(error);
    }
  }

  Client make_client(rd_kafka_type_t type, Conf conf) {
    char error[512];
    Client client(rd_kafka_new(type, conf.get(), error, sizeof error));
    if (!client) throw std::invalid_argument(error);
    conf.release();  // The client's now.
    return client;
  }

  void open_consumer() {
    Conf conf(rd_kafka_conf_new());
    // Without a stored offset from the first record on: the default would pass over events.
    set(conf.get(), "auto.offset.reset", "earliest");
    set(conf.get(), "group.id", options_.consumer);
    for (const auto& [name, value] : options_.kafka) {
      if (name == "enable.auto.commit" || name == "enable.auto.offset.store") {
        throw std::invalid_argument("\"" + name + "\" is the inbox's own: leave it out");
      }
      set(conf.get(), name, value);
    }
    set(conf.get(), "enable.auto.offset.store", "false");
    rd_kafka_conf_set_opaque(conf.get(), this);
    rd_kafka_conf_set_rebalance_cb(conf.get(), &Inbox::rebalance);
    consumer_ = make_client(RD_KAFKA_CONSUMER, std::move(conf));
    rd_kafka_poll_set_consumer(consumer_.get());
    const List topics(rd_kafka_topic_partition_list_new(1));
    for (const std::string& topic : options_.topics) {
      rd_kafka_topic_partition_list_add(topics.get(), topic.c_str(), RD_KAFKA_PARTITION_UA);
    }
    if (const auto error = rd_kafka_subscribe(consumer_.get(), topics.get());
        error != RD_KAFKA_RESP_ERR_NO_ERROR) {
      throw std::invalid_argument(std::string("cannot subscribe: ") + rd_kafka_err2str(error));
    }
  }

  /// Runs within rd_kafka_consumer_poll(), so never while an event is processed.
  static void rebalance(rd_kafka_t* client, rd_kafka_resp_err_t what,
                        rd_kafka_topic_partition_list_t* list, void* opaque) {
    auto& inbox = *static_cast<Inbox*>(opaque);
    const bool all = std::strcmp(rd_kafka_rebalance_protocol(client), "COOPERATIVE") != 0;
    const bool assigned = what == RD_KAFKA_RESP_ERR__ASSIGN_PARTITIONS;
    // Whoever has the partition next begins with the record that was waiting here.
    for (int i = 0; i < list->cnt; ++i) {
      inbox.partitions_.erase({list->elems[i].topic, list->elems[i].partition});
    }
    if (all) {
      rd_kafka_assign(client, assigned ? list : nullptr);
    } else if (rd_kafka_error_t* error = assigned ? rd_kafka_incremental_assign(client, list)
                                                  : rd_kafka_incremental_unassign(client, list)) {
      inbox.options_.log(std::string("rebalance: ") + rd_kafka_error_string(error));
      rd_kafka_error_destroy(error);
    }
    if (assigned) rd_kafka_resume_partitions(client, list);
  }

  void look_at_error(const rd_kafka_message_t& message) {
    char text[512];
    if (rd_kafka_fatal_error(consumer_.get(), text, sizeof text) != RD_KAFKA_RESP_ERR_NO_ERROR) {
      throw std::runtime_error(std::string("the Kafka client has given up: ") + text);
    }
    if (message.err != RD_KAFKA_RESP_ERR__PARTITION_EOF) {
      options_.log(std::string("Kafka: ") + rd_kafka_message_errstr(&message));
    }
  }

  /// It goes to the broker within auto.commit.interval.ms. Refused if the partition is no longer
  /// ours; then its new owner finds the id.
  void store_offset(const InboxEvent& event) {
    const List list = list_of(std::string(event.topic), event.partition);
    list->elems[0].offset = event.offset + 1;
    rd_kafka_offsets_store(consumer_.get(), list.get());
  }

  static List list_of(const std::string& topic, std::int32_t partition) {
    List list(rd_kafka_topic_partition_list_new(1));
    rd_kafka_topic_partition_list_add(list.get(), topic.c_str(), partition);
    return list;
  }

  /// What is noted of an event. Ids of different outboxes may be equal, so the outbox is a part of
  /// it where the relay names one (outbox.source_headers).
  static std::string identity_of(const InboxEvent& event) {
    const auto schema = event.header("outrider.schema");
    const auto table = event.header("outrider.table");
    if (!schema || !table) return event.id;
    return std::string(*schema) + "." + std::string(*table) + "/" + event.id;
  }

  static std::string place_of(const InboxEvent& event) {
    return std::string(event.topic) + "/" + std::to_string(event.partition) + "/" +
           std::to_string(event.offset) + " (event " + event.id.substr(0, event.id.find('\0')) +
           ")";
  }

  static InboxEvent event_of(const rd_kafka_message_t& message) {
    const auto view = [](const void* bytes, std::size_t size) {
      return bytes == nullptr
                 ? std::nullopt
                 : std::optional(std::string_view(static_cast<const char*>(bytes), size));
    };
    InboxEvent event;
    event.message = &message;
    event.id = event.header("id").value_or("");
    event.topic = rd_kafka_topic_name(message.rkt);
    event.key = view(message.key, message.key_len);
    event.payload = view(message.payload, message.len);
    event.partition = message.partition;
    event.offset = message.offset;
    return event;
  }

  // Dead letters -------------------------------------------------------------------------------

  /// The record with its key, value and headers, and what went wrong in further headers. False if
  /// it was not acknowledged. Its id is not noted, so that it is processed when it is sent again.
  bool send_dead_letter(const InboxEvent& event, const std::string& error, int attempts) {
    if (!producer_) {
      Conf conf(rd_kafka_conf_new());
      for (const auto& [name, value] : options_.kafka) set(conf.get(), name, value);
      rd_kafka_conf_set_log_cb(conf.get(), nullptr);  // It would warn of a consumer's properties.
      set(conf.get(), "enable.idempotence", "true");
      set(conf.get(), "message.timeout.ms", "10000");
      rd_kafka_conf_set_dr_msg_cb(
          conf.get(), [](rd_kafka_t*, const rd_kafka_message_t* report, void*) {
            // Success without an offset is the client's guess, not the broker's word.
            const bool guessed = report->err == RD_KAFKA_RESP_ERR_NO_ERROR && report->offset < 0;
            *static_cast<rd_kafka_resp_err_t*>(report->_private) =
                guessed ? RD_KAFKA_RESP_ERR__INCONSISTENT : report->err;
          });
      producer_ = make_client(RD_KAFKA_PRODUCER, std::move(conf));
    }
    rd_kafka_headers_t* headers = nullptr;
    if (rd_kafka_message_headers(event.message, &headers) == RD_KAFKA_RESP_ERR_NO_ERROR) {
      headers = rd_kafka_headers_copy(headers);
    } else {
      headers = rd_kafka_headers_new(6);
    }
    const std::pair<const char*, std::string> more[] = {
        {"consumer", options_.consumer},
        {"message", error},
        {"attempts", std::to_string(attempts)},
        {"topic", std::string(event.topic)},
        {"partition", std::to_string(event.partition)},
        {"offset", std::to_string(event.offset)}};
    for (const auto& [name, value] : more) {
      const std::string header = std::string("outrider.dead_letter.") + name;
      rd_kafka_header_remove(headers, header.c_str());  // The event may be a dead letter already.
      rd_kafka_header_add(headers, header.c_str(), -1, value.data(),
                          static_cast<ssize_t>(value.size()));
    }
    return deliver(event, headers);
  }

  bool deliver(const InboxEvent& event, rd_kafka_headers_t* headers) {
    const auto& message = *event.message;
    // Reports come from poll alone, and the loop ends with the one for this record.
    rd_kafka_resp_err_t outcome = RD_KAFKA_RESP_ERR__IN_PROGRESS;
    rd_kafka_vu_t parts[6] = {};
    parts[0].vtype = RD_KAFKA_VTYPE_TOPIC;
    parts[0].u.cstr = options_.dead_letter_topic.c_str();
    parts[1].vtype = RD_KAFKA_VTYPE_KEY;
    parts[1].u.mem = {message.key, message.key_len};
    parts[2].vtype = RD_KAFKA_VTYPE_VALUE;
    parts[2].u.mem = {message.payload, message.len};
    parts[3].vtype = RD_KAFKA_VTYPE_HEADERS;
    parts[3].u.headers = headers;
    parts[4].vtype = RD_KAFKA_VTYPE_OPAQUE;
    parts[4].u.ptr = &outcome;
    parts[5].vtype = RD_KAFKA_VTYPE_MSGFLAGS;
    parts[5].u.i = RD_KAFKA_MSG_F_COPY;
    if (rd_kafka_error_t* error = rd_kafka_produceva(producer_.get(), parts, std::size(parts))) {
      outcome = rd_kafka_error_code(error);
      rd_kafka_error_destroy(error);
      rd_kafka_headers_destroy(headers);
    }
    while (outcome == RD_KAFKA_RESP_ERR__IN_PROGRESS) rd_kafka_poll(producer_.get(), 100);
    if (outcome == RD_KAFKA_RESP_ERR_NO_ERROR) return true;
    producer_.reset();  // It may have given up for good.
    options_.log("the dead letter of " + place_of(event) +
                 " was not acknowledged: " + rd_kafka_err2str(outcome));
    return false;
  }

  InboxOptions options_;
  InboxHandler handler_;
  std::unique_ptr<PGconn, Release<&PQfinish>> database_;
  Time next_connect_{};
  Client producer_;
  Client consumer_;
  Partitions partitions_;  // Behind the client, so that its messages go first.
};

}  // namespace outrider
