// Finds the host's CA certificates, for libraries that were built without their paths.
#pragma once

#include <string>

namespace outrider {

/// The paths of a CA bundle and a CA directory. A path is empty if it was not found.
struct CaCertificates {
  std::string file;
  std::string directory;
};

/// Searches the certificate paths of common distributions, below `root`.
CaCertificates host_ca_certificates(const std::string& root = "");

/// Returns SSL_CERT_FILE and SSL_CERT_DIR if either is set, or else the host's CA paths.
CaCertificates default_ca_certificates();

}  // namespace outrider
