// DeadLetterSender: copies a record to the inbox's dead-letter topic, with what went wrong.
//
// The producer is made for the first dead letter. Thread: the inbox's; send() blocks until the
// broker has answered, or for ten seconds. A failure is logged and returned.
#pragma once

#include <iterator>
#include <string>
#include <utility>

#include "outrider/client/detail/kafka.h"
#include "outrider/client/inbox_options.h"

namespace outrider::client_detail {

class DeadLetterSender {
 public:
  explicit DeadLetterSender(const InboxOptions& options) : options_(options) {}

  /// Returns whether the broker has acknowledged the dead letter.
  bool send(const InboxEvent& event, const std::string& error, int attempts) {
    if (!producer_) open();
    EventHeaderList notes = {{"consumer", options_.consumer},
                             {"message", error.substr(0, kNoteBytesMax)},
                             {"attempts", std::to_string(attempts)},
                             {"topic", std::string(event.topic)},
                             {"partition", std::to_string(event.partition)},
                             {"offset", std::to_string(event.offset)}};
    rd_kafka_resp_err_t outcome = deliver(event, notes);
    if (outcome == RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE) {
      options_.log(place_of(event) + " is too large for " + options_.dead_letter_topic +
                   ", so its dead letter only points to it: copy the record before it expires");
      // Without a header "id", nobody can take it for the event's tombstone.
      notes.emplace_back("omitted", event.id.substr(0, kNoteBytesMax));
      open();
      outcome = deliver(InboxEvent(), notes);
    }
    if (outcome == RD_KAFKA_RESP_ERR_NO_ERROR) return true;
    producer_.reset();  // It may have given up for good.
    options_.log("the dead letter of " + place_of(event) + " was not acknowledged: " +
                 rd_kafka_err2str(outcome) + "; its partition waits, so check that topic " +
                 options_.dead_letter_topic + " exists and may be written");
    return false;
  }

  KafkaHandle release_producer() { return std::move(producer_); }

 private:
  static constexpr std::size_t kNoteBytesMax = 4096;

  void open() {
    KafkaConf conf(rd_kafka_conf_new());
    // The relay compresses too, so a record may fit its topic only in that form.
    set_properties(conf.get(), {{"compression.codec", "gzip"}});
    set_properties(conf.get(), options_.kafka);
    set_properties(conf.get(), {{"enable.idempotence", "true"},
                                {"message.timeout.ms", "10000"},
                                {"message.max.bytes", "1000000000"}});  // The broker decides.
    rd_kafka_conf_set_log_cb(conf.get(), nullptr);  // It would warn of a consumer's properties.
    rd_kafka_conf_set_dr_msg_cb(
        conf.get(), [](rd_kafka_t*, const rd_kafka_message_t* report, void*) {
          // Success without an offset is the client's guess, not the broker's word.
          const bool guessed = report->err == RD_KAFKA_RESP_ERR_NO_ERROR && report->offset < 0;
          *static_cast<rd_kafka_resp_err_t*>(report->_private) =
              guessed ? RD_KAFKA_RESP_ERR__INCONSISTENT : report->err;
        });
    if (options_.kafka_token) {
      rd_kafka_conf_set_opaque(conf.get(), this);
      rd_kafka_conf_set_oauthbearer_token_refresh_cb(
          conf.get(), [](rd_kafka_t* client, const char*, void* sender) {
            supply_token(client, static_cast<DeadLetterSender*>(sender)->options_.kafka_token);
          });
    }
    producer_ = make_client(RD_KAFKA_PRODUCER, std::move(conf));
  }

  static rd_kafka_headers_t* headers_of(const InboxEvent& event, const EventHeaderList& notes) {
    rd_kafka_headers_t* headers = nullptr;
    if (event.message != nullptr) rd_kafka_message_headers(event.message, &headers);
    headers = headers ? rd_kafka_headers_copy(headers) : rd_kafka_headers_new(notes.size());
    for (const auto& [name, value] : notes) {
      const std::string header = "outrider.dead_letter." + name;
      rd_kafka_header_remove(headers, header.c_str());  // The event may be a dead letter already.
      rd_kafka_header_add(headers, header.c_str(), -1, value.data(),
                          static_cast<ssize_t>(value.size()));
    }
    return headers;
  }

  rd_kafka_resp_err_t deliver(const InboxEvent& event, const EventHeaderList& notes) {
    const rd_kafka_message_t message = event.message ? *event.message : rd_kafka_message_t{};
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
    parts[3].u.headers = headers_of(event, notes);
    parts[4].vtype = RD_KAFKA_VTYPE_OPAQUE;
    parts[4].u.ptr = &outcome;
    parts[5].vtype = RD_KAFKA_VTYPE_MSGFLAGS;
    parts[5].u.i = RD_KAFKA_MSG_F_COPY;
    if (rd_kafka_error_t* error = rd_kafka_produceva(producer_.get(), parts, std::size(parts))) {
      outcome = rd_kafka_error_code(error);
      rd_kafka_error_destroy(error);
      rd_kafka_headers_destroy(parts[3].u.headers);
    }
    while (outcome == RD_KAFKA_RESP_ERR__IN_PROGRESS) rd_kafka_poll(producer_.get(), 100);
    return outcome;
  }

  const InboxOptions& options_;
  KafkaHandle producer_;
};

}  // namespace outrider::client_detail
