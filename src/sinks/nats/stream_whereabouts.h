// StreamWhereabouts knows whether a server's "no such stream" can be believed.
//
// A leaf node passes messages on to the streams of its hub, but answers questions only about its
// own, so a lost link looks like a missing stream. While all is well, the server is therefore asked
// whether it knows the streams that acknowledge. Nothing waits for these answers, and a user may
// lack the permission to ask. Thread: loop. Pure. Limits: kStreamsMax streams are asked about.
#pragma once

#include <cstddef>
#include <set>
#include <string>
#include <string_view>

#include "base/json.h"
#include "sinks/nats/nats_message.h"

namespace outrider {

class StreamWhereabouts {
 public:
  static constexpr std::size_t kStreamsMax = 64;

  /// Returns true for the first acknowledgement of a stream, whose subject should be looked up.
  bool is_new_stream(std::string_view acknowledgement) {
    // The first member of an acknowledgement names its stream.
    const std::string_view stream = acknowledgement.substr(0, acknowledgement.find(','));
    if (streams_.size() == kStreamsMax || streams_.contains(stream)) return false;
    streams_.emplace(stream);
    return true;
  }

  /// Takes the answer to such a lookup, or to JetStream's call INFO.
  void take_answer(std::string_view body) {
    const JsonDom answer = JsonDom::parse(body).value_or(JsonDom());
    // INFO counts the streams, and a lookup lists them.
    if (answer["streams"].kind() == JsonKind::number) {
      has_domain_ = answer.has("domain");
    } else if (const Result<std::string> stream = read_nats_stream_name(body)) {
      (stream->empty() ? has_remote_stream_ : has_local_stream_) = true;
    }
  }

  /// Returns the error for a subject of which the server knows no stream.
  Error explain_unknown(std::string_view subject) const {
    // Domains exist only where there are leaf nodes.
    if (!has_remote_stream_ && (has_local_stream_ || !has_domain_)) return no_nats_stream(subject);
    return transient("no stream answers for the subject \"" + std::string(subject) +
                         "\": a leaf node has lost its link, or there is no such stream",
                     "events wait; to tell which, set nats.domain to the JetStream domain of the "
                     "streams",
                     "NO_LEAF_LINK");
  }

 private:
  std::set<std::string, std::less<>> streams_;
  bool has_local_stream_ = false;
  bool has_remote_stream_ = false;
  bool has_domain_ = false;
};

}  // namespace outrider
