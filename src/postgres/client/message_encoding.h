// MessageEncoding: converts event messages from the database's encoding to UTF-8.
//
// pgoutput converts column values, but treats a logical message as raw bytes, so a message emitted
// as text arrives in the database's encoding. Valid UTF-8, which outrider.emit_message() writes, is
// left unchanged. The object owns the converted copy of one message. Thread: loop.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/large_buffers.h"
#include "config/config.h"
#include "core/model/change.h"

namespace outrider {

class MessageEncoding {
 public:
  MessageEncoding() = default;
  /// `encoding` is PostgreSQL's name of the database encoding.
  MessageEncoding(std::string_view encoding, const OutboxConfig& outbox, const RouteConfig& route);

  /// Whether messages may need a conversion that the C library does not support.
  bool unsupported() const { return !prefixes_.empty() && converter_ == nullptr; }

  /// Replaces the message's content with a UTF-8 copy that is valid until the next call, and
  /// invalidates the original. Content that cannot be converted is left unchanged.
  void to_utf8(LogicalMessage& message);
  void release() { release_if_large(converted_); }

 private:
  struct Close {
    void operator()(void* converter) const;
  };

  std::vector<std::string> prefixes_;
  std::unique_ptr<void, Close> converter_;
  std::string converted_;
};

}  // namespace outrider
