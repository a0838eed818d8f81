#include "sinks/kafka/client/credentials.h"

#include <sys/stat.h>

#include <algorithm>
#include <string_view>

namespace outrider {
namespace {

constexpr std::string_view kFileProperties[] = {
    "ssl.ca.location",       "ssl.certificate.location", "ssl.key.location",
    "ssl.keystore.location", "ssl.crl.location",         "sasl.kerberos.keytab",
};

std::map<std::string, std::string> without_login(std::map<std::string, std::string> properties) {
  properties.erase("sasl.username");
  properties.erase("sasl.password");
  return properties;
}

}  // namespace

Credentials::Credentials(const ProducerSettings& settings)
    : servers_(settings.bootstrap_servers), properties_(settings.properties) {
  for (const auto& [name, value] : properties_) {
    if (std::ranges::count(kFileProperties, name) > 0) files_[value] = stamp_of(value);
  }
}

Credentials::Change Credentials::compare(const ProducerSettings& fresh) const {
  const Credentials now(fresh);
  if (now.servers_ != servers_ || now.files_ != files_) return Change::other;
  if (now.properties_ == properties_) return Change::none;
  return without_login(now.properties_) == without_login(properties_) ? Change::password
                                                                      : Change::other;
}

Credentials::Stamp Credentials::stamp_of(const std::string& path) {
  struct stat info {};
  if (::stat(path.c_str(), &info) != 0) return {};
  return {info.st_dev, info.st_ino, info.st_size, info.st_mtim.tv_sec, info.st_mtim.tv_nsec};
}

}  // namespace outrider
