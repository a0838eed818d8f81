// The handler's destination: the streams of a Redis server, over hiredis.
#pragma once

#include <hiredis/hiredis.h>
#include <sys/time.h>

#include <cstddef>
#include <memory>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "stream_handler.h"

namespace tracking {

/// One connection, for one thread. It connects when it is first used, and again after a failure.
class RedisStreams final : public Streams {
 public:
  RedisStreams(std::string host, int port) : host_(std::move(host)), port_(port) {}

  void append(const std::vector<StreamEntry>& entries) override {
    try {
      if (!connection_) connect();
      // In a transaction, Redis cannot refuse one entry for lack of memory and take the next, which
      // would put a key's events out of order.
      call({"MULTI"});
      for (const StreamEntry& entry : entries) send(xadd(entry));
      for (std::size_t queued = 0; queued < entries.size(); ++queued) receive();
      const Reply results = call({"EXEC"});
      for (std::size_t each = 0; each < results->elements; ++each) check(*results->element[each]);
    } catch (...) {
      connection_.reset();  // A late reply must not pass for that of the next batch.
      throw;
    }
  }

 private:
  using Command = std::vector<std::string_view>;
  using Reply = std::unique_ptr<redisReply, decltype(&freeReplyObject)>;

  /// The relay cannot cancel a handler, so no call may wait for ever.
  static constexpr timeval kTimeout{2, 0};

  static Command xadd(const StreamEntry& entry) {
    Command command{"XADD", entry.stream, "*"};
    for (const auto& [name, value] : entry.fields) command.insert(command.end(), {name, value});
    return command;
  }

  static void check(const redisReply& reply) {
    if (reply.type == REDIS_REPLY_ERROR) throw std::runtime_error(reply.str);
  }

  void connect() {
    connection_.reset(redisConnectWithTimeout(host_.c_str(), port_, kTimeout));
    if (!connection_) throw std::bad_alloc();
    if (connection_->err != 0 || redisSetTimeout(connection_.get(), kTimeout) != REDIS_OK) fail();
    // With other settings Redis replies before it has written an entry, and a crash loses that.
    require("appendonly", "yes");
    require("appendfsync", "always");
  }

  void require(const std::string& setting, const std::string& value) {
    const Reply reply = call({"CONFIG", "GET", setting});
    if (reply->elements != 2 || reply->element[1]->str != value) {
      throw std::runtime_error("it could lose entries; set its " + setting + " to " + value);
    }
  }

  Reply call(const Command& command) {
    send(command);
    return receive();
  }

  void send(const Command& command) {
    std::vector<const char*> words;
    std::vector<std::size_t> sizes;
    for (const std::string_view word : command) {
      words.push_back(word.data());
      sizes.push_back(word.size());
    }
    const int count = static_cast<int>(words.size());
    if (redisAppendCommandArgv(connection_.get(), count, words.data(), sizes.data()) != REDIS_OK) {
      fail();
    }
  }

  Reply receive() {
    void* raw = nullptr;
    if (redisGetReply(connection_.get(), &raw) != REDIS_OK) fail();
    Reply reply(static_cast<redisReply*>(raw), &freeReplyObject);
    check(*reply);
    return reply;
  }

  [[noreturn]] void fail() const { throw std::runtime_error(connection_->errstr); }

  std::string host_;
  int port_;
  std::unique_ptr<redisContext, decltype(&redisFree)> connection_{nullptr, &redisFree};
};

}  // namespace tracking
