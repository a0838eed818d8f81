#include "postgres/client/message_encoding.h"

#include <algorithm>
#include <cstddef>

#include "base/utf8.h"

// The C library's iconv is declared by hand. Where GNU libiconv is installed, as under conda-forge,
// <iconv.h> would select libiconv, which lacks some of the encodings below.
extern "C" {
void* iconv_open(const char* to, const char* from);
std::size_t iconv(void* converter, char** in, std::size_t* in_left, char** out, std::size_t* room);
int iconv_close(void* converter);
}

namespace outrider {
namespace {

/// One byte of any server encoding becomes at most this many bytes of UTF-8.
constexpr std::size_t kUtf8GrowthMax = 3;

std::string iconv_name(std::string_view encoding) {
  if (encoding.starts_with("WIN")) return "CP" + std::string(encoding.substr(3));
  // PostgreSQL's EUC_JP includes vendor extensions, which iconv has under the name EUC-JP-MS.
  if (encoding == "EUC_JP") return "EUC-JP-MS";
  if (encoding == "EUC_JIS_2004") return "EUC-JISX0213";
  std::string name(encoding);
  std::replace(name.begin(), name.end(), '_', '-');
  return name;
}

}  // namespace

void MessageEncoding::Close::operator()(void* converter) const { iconv_close(converter); }

MessageEncoding::MessageEncoding(std::string_view encoding, const OutboxConfig& outbox,
                                 const RouteConfig& route) {
  // The Debezium-compatible router converts nothing, since Debezium passes message bytes unchanged.
  if (encoding == "UTF8" || route.router == RouterKind::debezium) return;
  prefixes_ = outbox.messages.prefixes;
  void* converter = iconv_open("UTF-8", iconv_name(encoding).c_str());
  if (reinterpret_cast<std::intptr_t>(converter) != -1) converter_.reset(converter);
}

void MessageEncoding::to_utf8(LogicalMessage& message) {
  if (converter_ == nullptr ||
      std::find(prefixes_.begin(), prefixes_.end(), message.prefix) == prefixes_.end() ||
      is_utf8(message.content)) {
    return;
  }
  std::size_t left = message.content.size();
  std::size_t room = left * kUtf8GrowthMax;
  const auto output = std::make_unique_for_overwrite<char[]>(room);
  char* from = const_cast<char*>(message.content.data());  // iconv() does not modify its input.
  char* to = output.get();
  iconv(converter_.get(), &from, &left, &to, &room);
  iconv(converter_.get(), nullptr, nullptr, &to, &room);  // Flush a buffered last character.
  if (left > 0) return;
  discard_if_large(message.content);
  converted_ = move_to_string({output.get(), to});
  message.content = converted_;
}

}  // namespace outrider
