// SchemaRegistry caches schema ids and runs at most one request at a time.
//
// A cache miss starts a request on another thread. A failed request is retried only while the id is
// still asked for, and cached ids survive an outage. Call drive() in each event loop iteration,
// before mapping rows. Thread: loop. Errors: route/schema_ids.h. Limits: a schema has at most
// kSchemaBytesMax; beyond kEntriesMax or kCacheBytesMax refusals are forgotten, and if need be all.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <unordered_map>

#include "base/clock.h"
#include "base/loop/polled_call.h"
#include "core/route/schema_ids.h"
#include "formats/registry/registry_http.h"

namespace outrider {

class SchemaRegistry final : public SchemaIds {
 public:
  static constexpr std::size_t kSchemaBytesMax = std::size_t{1} << 20U;
  static constexpr std::size_t kSubjectBytesMax = 1'024;
  static constexpr std::size_t kEntriesMax = 10'000;
  static constexpr std::size_t kCacheBytesMax = std::size_t{16} << 20U;

  struct Options {
    /// Creates the HTTP transport. It is called for each request, to pick up rotated secrets.
    std::function<Result<RegistryTransport>()> connect;
    /// If true, schemas are looked up instead of registered, and an unknown schema gets id 0.
    bool read_only = false;
    /// If true, a row whose schema the registry lacks waits for it; otherwise it fails permanently.
    bool waits_for_schemas = true;
    std::chrono::milliseconds latest_ttl{60'000};
  };

  explicit SchemaRegistry(Options options) : options_(std::move(options)) {}

  Result<std::uint32_t> id_of(const SchemaQuestion& question) override;

  void drive(MonoTime now);
  std::optional<MonoTime> deadline() const;
  std::size_t entries() const { return entries_.size(); }

 private:
  struct Entry {
    std::optional<std::uint32_t> id;
    Error fault;
    unsigned failures = 0;
    MonoTime ask_at{};
  };
  /// Describes the registry request in flight, so that its reply can be validated and cached.
  struct Asked {
    std::string key;
    std::string subject;
    std::string type;
    bool expires = false;
    bool may_be_new = false;
  };

  Entry& entry_of(const std::string& key);
  void make_room();
  void ask(SchemaQuestion question);
  void settle(Result<std::uint32_t> answer);
  Error pending(const Entry& entry) const;

  Options options_;
  std::unordered_map<std::string, Entry> entries_;
  std::size_t bytes_ = 0;
  std::string key_;  ///< The cache key of the last id_of() call.
  Asked asked_;
  std::optional<DetachedCall<RegistryReply>> call_;
  std::size_t server_ = 0;
  MonoTime now_{};
  /// The earliest retry of a failed schema request that a row is waiting for.
  std::optional<MonoTime> wake_at_;
};

}  // namespace outrider
