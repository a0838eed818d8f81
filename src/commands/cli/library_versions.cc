#include "commands/cli/library_versions.h"

#include <string_view>

#include "base/loaded_function.h"

// Looks a function up at run time, because most of these libraries are indirect dependencies that
// may not be loaded.
namespace outrider {
namespace {

std::string version_from(const char* function) {
  auto* version = loaded_function<const char*()>(function);
  return version == nullptr ? "" : version();
}

/// The first word of `text` after `prefix`.
std::string word_after(std::string_view prefix, std::string_view text) {
  if (text.starts_with(prefix)) text.remove_prefix(prefix.size());
  return std::string(text.substr(0, text.find(' ')));
}

std::string libpq_version() {
  auto* version = loaded_function<int()>("PQlibVersion");
  if (version == nullptr) return "";
  return std::to_string(version() / 10'000) + "." + std::to_string(version() % 10'000);
}

std::string openssl_version() {
  auto* version = loaded_function<const char*(int)>("OpenSSL_version");
  return version == nullptr ? "" : word_after("OpenSSL ", version(0));
}

std::string sasl_version() {
  auto* version = loaded_function<void(const char**, int*)>("sasl_version");
  if (version == nullptr) return "";
  int packed = 0;
  version(nullptr, &packed);
  return std::to_string(packed >> 24) + "." + std::to_string((packed >> 16) & 0xff) + "." +
         std::to_string(packed & 0xffff);
}

}  // namespace

std::string library_versions() {
  std::string text;
  const auto add = [&text](const char* name, const std::string& version) {
    if (!version.empty()) text += name + (" " + version) + "\n";
  };
  add("librdkafka", version_from("rd_kafka_version_str"));
  add("libpq", libpq_version());
  add("OpenSSL", openssl_version());
  add("libcurl", word_after("libcurl/", version_from("curl_version")));
  add("cyrus-sasl", sasl_version());
  add("zlib", version_from("zlibVersion"));
  add("zstd", version_from("ZSTD_versionString"));
  add("lz4", version_from("LZ4_versionString"));
  add("libmicrohttpd", version_from("MHD_get_version"));
  add("glibc", version_from("gnu_get_libc_version"));
  return text;
}

}  // namespace outrider
