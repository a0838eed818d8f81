#include "config/secrets.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <memory>
#include <span>
#include <utility>
#include <vector>

#include "base/java_properties.h"
#include "base/percent_encoding.h"
#include "base/text.h"
#include "base/utf8.h"
#include "config/conninfo_target.h"
#include "config/references.h"
#include "config/text_file.h"

namespace outrider {
namespace {

tl::unexpected<Error> unreadable(const std::string& path, const std::string& why) {
  return fail(ErrorKind::configuration, "cannot read the secret file \"" + path + "\": " + why,
              "put the secret there, and let the user of this process read it");
}

/// One entry of a Java properties file, as Kafka's own file provider reads it.
Result<std::string> read_entry(const std::string& path, const std::string& key) {
  OUTRIDER_TRY(const std::string bytes, read_secret_file(path));
  OUTRIDER_TRY(const std::string content, utf8_file_text(path, bytes));
  const auto entries = parse_java_properties(content);
  if (!entries)
    return unreadable(path, "a \\u in it has no four digits; write \\\\ for a backslash");
  const auto found = std::find_if(entries->rbegin(), entries->rend(),
                                  [&key](const auto& each) { return each.first == key; });
  if (found == entries->rend()) {
    return fail(
        ErrorKind::configuration, "the secret file \"" + path + "\" has no entry \"" + key + "\"",
        "write \"" + key + "=…\" there, or refer to the whole file as ${file:" + path + "}");
  }
  return found->second;
}

Result<std::string> read_reference(const Glyph& glyph) {
  std::string name(glyph.name);
  if (glyph.kind == ReferenceKind::file) {
    const std::size_t colon = name.find(':');
    return colon == std::string::npos ? read_secret_file(name)
                                      : read_entry(name.substr(0, colon), name.substr(colon + 1));
  }
  const char* value = std::getenv(name.c_str());
  if (value == nullptr) {
    return fail(ErrorKind::configuration, "the environment variable \"" + name + "\" is not set",
                "set it where this command runs (export " + name +
                    "=…); each terminal and each service has variables of its own");
  }
  return std::string(value);
}

std::string escape(const std::string& value, ConninfoForm form) {
  if (form == ConninfoForm::percent) return percent_encoded(value);
  std::string out;
  for (char c : value) {
    if (c == '\'' || c == '\\' || (is_space(c) && form == ConninfoForm::unquoted)) {
      out += '\\';
    }
    out += c;
  }
  return out;
}

/// In a conninfo, what a reference within a value stands for is escaped for that place.
Result<std::string> resolve_glyphs(const Glyphs& glyphs, bool is_conninfo) {
  const auto values = is_conninfo ? conninfo_values(glyphs) : std::vector<ConninfoValue>{};
  std::string out;
  for (std::size_t i = 0; i < glyphs.size(); ++i) {
    if (glyphs[i].kind == ReferenceKind::none) {
      out += glyphs[i].literal;
      continue;
    }
    OUTRIDER_TRY(std::string value, read_reference(glyphs[i]));
    if (is_conninfo && value.empty() && is_connection_target(glyphs, values, i)) {
      return fail(empty_target_error(glyphs[i]));
    }
    auto inside = std::find_if(values.begin(), values.end(), [i](const ConninfoValue& each) {
      return each.begin <= i && i < each.end;
    });
    if (inside == values.end()) {
      out += value;
    } else if (value.empty() && inside->form == ConninfoForm::unquoted &&
               inside->end - inside->begin == 1) {
      // libpq would take the next word for the value of "key= ".
      out += "''";
    } else {
      out += escape(value, inside->form);
    }
  }
  return out;
}

bool all_references(const Glyphs& glyphs, std::size_t begin, std::size_t end) {
  return begin < end && std::ranges::count(std::span(glyphs).subspan(begin, end - begin),
                                           ReferenceKind::none, &Glyph::kind) == 0;
}

bool is_secret_parameter(std::string_view key) {
  std::string name = to_lower(key);
  // A percent sign may hide the name's letters; such a value is hidden too.
  return name.find("password") != std::string::npos || name.find("secret") != std::string::npos ||
         name.starts_with("scram_") || name.find('%') != std::string::npos;
}

using Range = std::pair<std::size_t, std::size_t>;

// After an unquoted password, words without "=" are rather its rest than parameters.
std::size_t with_stray_words(const Glyphs& glyphs, std::size_t end) {
  std::size_t i = end;
  while (i < glyphs.size()) {
    std::size_t word = i;
    while (word < glyphs.size() && glyphs[word].is_space()) {
      ++word;
    }
    std::size_t word_end = word;
    bool has_equals = false;
    while (word_end < glyphs.size() && !glyphs[word_end].is_space()) {
      has_equals = has_equals || glyphs[word_end].is('=');
      ++word_end;
    }
    if (has_equals || word == word_end) {
      break;
    }
    i = word_end;
  }
  return i;
}

// In URI form: from the first colon to the last "@" of all, because a password with an unescaped
// "/" or "@" must not be shown either.
void add_user_part(const Glyphs& glyphs, std::size_t begin, std::vector<Range>& ranges) {
  std::size_t last_at = glyphs.size();
  for (std::size_t i = begin; i < glyphs.size(); ++i) {
    last_at = glyphs[i].is('@') ? i : last_at;
  }
  for (std::size_t i = begin; last_at < glyphs.size() && i < last_at; ++i) {
    if (glyphs[i].is(':')) {
      ranges.emplace_back(i + 1, last_at);
      return;
    }
  }
}

std::vector<Range> secret_ranges(const Glyphs& glyphs) {
  std::vector<Range> ranges;
  std::vector<ConninfoValue> values = conninfo_values(glyphs);
  std::size_t uri = uri_begin(glyphs);
  if (uri > 0) {
    add_user_part(glyphs, uri, ranges);
  } else if (values.empty()) {
    ranges.emplace_back(0, glyphs.size());
  }
  for (const ConninfoValue& value : values) {
    if (!is_secret_parameter(value.key)) {
      continue;
    }
    bool spills = value.form == ConninfoForm::unquoted && uri == 0;
    ranges.emplace_back(value.begin, spills ? with_stray_words(glyphs, value.end) : value.end);
  }
  std::sort(ranges.begin(), ranges.end());
  return ranges;
}

}  // namespace

Result<std::string> read_secret_file(const std::string& path) {
  // O_NONBLOCK: a pipe put there by mistake must not hang the relay.
  const int fd = ::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK);
  const std::unique_ptr<std::FILE, int (*)(std::FILE*)> file(fd < 0 ? nullptr : ::fdopen(fd, "r"),
                                                             std::fclose);
  struct stat info {};
  if (!file || ::fstat(fd, &info) != 0) {
    return unreadable(path, std::strerror(errno));
  }
  if (!S_ISREG(info.st_mode)) {
    return unreadable(path, "not a regular file");
  }
  std::string content(kSecretBytesMax + 1, '\0');
  const std::size_t size = std::fread(content.data(), 1, content.size(), file.get());
  if (std::ferror(file.get()) != 0) return unreadable(path, std::strerror(errno));
  if (size > kSecretBytesMax) {
    return unreadable(path, "larger than " + std::to_string(kSecretBytesMax) + " bytes");
  }
  content = without_byte_order_mark(std::string_view(content).substr(0, size));
  // Blank lines at the end go, but spaces that end the last line may be part of a password.
  const std::size_t blank = content.find_first_of("\r\n", content.find_last_not_of(" \t\r\n") + 1);
  content.resize(std::min(blank, content.size()));
  // A password is bytes in any encoding, but no library takes one with a zero byte.
  if (content.find('\0') != std::string::npos) return utf8_file_text(path, content);
  return content;
}

Result<std::string> resolve_secret(const SecretText& secret) {
  OUTRIDER_TRY(Glyphs glyphs, split_references(secret.raw));
  return resolve_glyphs(glyphs, /*is_conninfo=*/false);
}

Result<std::string> resolve_conninfo(const SecretText& conninfo) {
  OUTRIDER_TRY(Glyphs glyphs, split_references(conninfo.raw));
  OUTRIDER_TRY(std::string text, resolve_glyphs(glyphs, /*is_conninfo=*/true));
  if (!conninfo.empty() && std::ranges::all_of(text, is_space)) {
    return fail(blank_conninfo_error(glyphs));
  }
  return text;
}

Result<std::string> resolve_with_stand_ins(const SecretText& secret) {
  OUTRIDER_TRY(Glyphs glyphs, split_references(secret.raw));
  std::string out;
  for (const Glyph& glyph : glyphs) {
    out += glyph.kind == ReferenceKind::none ? glyph.literal : '1';  // It may be a port.
  }
  return out;
}

Result<void> check_references(const SecretText& secret) {
  OUTRIDER_TRY(split_references(secret.raw));
  return {};
}

bool only_references(std::string_view text) {
  Glyphs glyphs = split_leniently(text);
  return all_references(glyphs, 0, glyphs.size());
}

std::string mask_conninfo(std::string_view conninfo) {
  Glyphs glyphs = split_leniently(conninfo);
  std::string out;
  std::size_t shown = 0;  // Bytes of `conninfo` that are done with.
  auto byte_at = [&](std::size_t i) { return i < glyphs.size() ? glyphs[i].at : conninfo.size(); };
  for (const Range& range : secret_ranges(glyphs)) {
    std::size_t begin = byte_at(range.first);
    std::size_t end = byte_at(range.second);
    if (begin == end || all_references(glyphs, range.first, range.second) || end <= shown) {
      continue;
    }
    // Ranges may overlap; what one of them hides stays hidden.
    if (begin >= shown) {
      out += conninfo.substr(shown, begin - shown);
      out += kMask;
    }
    shown = end;
  }
  return out + std::string(conninfo.substr(shown));
}

bool is_secret_property(std::string_view name) {
  std::string key = to_lower(name);
  auto has = [&](std::string_view part) { return key.find(part) != std::string::npos; };
  return has("password") || has("secret") || has("passphrase") || has("jaas.config") ||
         has("oauthbearer.config") || has("key.pem") || has("user.info") || key.ends_with(".token");
}

}  // namespace outrider
