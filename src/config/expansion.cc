#include "config/expansion.h"

#include <algorithm>

#include "base/text.h"
#include "config/secrets.h"

namespace outrider {
namespace {

bool begins_reference(const Option& option, std::string_view text) {
  if (!text.starts_with("${")) {
    return false;
  }
  text.remove_prefix(2);
  if (text.starts_with("env:") || text.starts_with("file:")) {
    return true;
  }
  const auto end =
      std::ranges::find_if_not(text, [](char c) { return is_upper(c) || is_digit(c) || c == '_'; });
  return !option.rule.has_placeholders && end != text.end() && is_upper(text.front()) &&
         (*end == '}' || *end == ':');
}

Result<std::string> read_one(const Option& option, std::string_view reference,
                             std::size_t& bytes_read) {
  // Reject ${file:…} in a *_file option: the file's content, possibly a secret, would be used as a
  // path and printed in a "file not found" error.
  if (option.key().ends_with("_file") && reference.starts_with("${file:")) {
    return fail(ErrorKind::configuration, "is the path of a file and takes no ${file:…}",
                "write the path itself");
  }
  OUTRIDER_TRY(std::string value, resolve_secret({std::string(reference)}));
  bytes_read += std::max<std::size_t>(value.size(), 1024);
  if (bytes_read > kExpandedBytesMax) {
    return fail(ErrorKind::configuration,
                "has too many references, or they stand for more than " +
                    std::to_string(kExpandedBytesMax) + " bytes",
                "write the value itself");
  }
  return value;
}

}  // namespace

Result<std::string> expand_references(const Option& option, std::string_view text,
                                      std::size_t& bytes_read) {
  std::string out;
  while (!text.empty()) {
    std::size_t taken = 1;
    if (text.front() == '$' && begins_reference(option, text.substr(1))) {
      out += '$';
      taken = 2;
    } else if (begins_reference(option, text)) {
      taken = std::min(text.find('}'), text.size() - 1) + 1;
      OUTRIDER_TRY(const std::string value, read_one(option, text.substr(0, taken), bytes_read));
      out += value;
    } else {
      out += text.front();
    }
    text.remove_prefix(taken);
  }
  return out;
}

std::string escape_references(const Option& option, std::string_view value) {
  std::string out;
  for (; !value.empty(); value.remove_prefix(1)) {
    out.append(begins_reference(option, value) ? 2 : 1, value.front());
  }
  return out;
}

}  // namespace outrider
