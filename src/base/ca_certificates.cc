#include "base/ca_certificates.h"

#include <cstdlib>
#include <initializer_list>

#include <unistd.h>

namespace outrider {
namespace {

std::string first_readable(const std::string& root, std::initializer_list<const char*> paths) {
  for (const char* path : paths) {
    std::string candidate = root + path;
    if (::access(candidate.c_str(), R_OK) == 0) return candidate;
  }
  return "";
}

std::string variable_or_empty(const char* name) {
  const char* value = std::getenv(name);
  return value == nullptr ? "" : value;
}

}  // namespace

CaCertificates host_ca_certificates(const std::string& root) {
  const auto files = {
      "/etc/ssl/certs/ca-certificates.crt",                 // Debian, Ubuntu, Arch
      "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",  // RHEL, Fedora, Amazon Linux
      "/etc/pki/tls/certs/ca-bundle.crt",                   // RHEL family without ca-trust
      "/etc/ssl/ca-bundle.pem",                             // SUSE
      "/etc/ssl/cert.pem",
  };
  return {.file = first_readable(root, files),
          .directory = first_readable(root, {"/etc/ssl/certs", "/etc/pki/tls/certs"})};
}

CaCertificates default_ca_certificates() {
  CaCertificates given{.file = variable_or_empty("SSL_CERT_FILE"),
                       .directory = variable_or_empty("SSL_CERT_DIR")};
  if (given.file.empty() && given.directory.empty()) return host_ca_certificates();
  return given;
}

}  // namespace outrider
