#include "commands/cli/library_defaults.h"

#include <cstdlib>
#include <string>

#include <unistd.h>

#include "base/ca_certificates.h"
#include "base/private_libraries.h"

namespace outrider {
namespace {

void set_default_variable(const char* name, const std::string& value) {
  const char* given = std::getenv(name);
  if (!value.empty() && (given == nullptr || *given == '\0')) ::setenv(name, value.c_str(), 1);
}

// Returns the directory of the distribution's pg_service.conf. Our bundled libpq would look in
// /etc.
std::string service_file_directory() {
  for (std::string directory : {"/etc/postgresql-common", "/etc/sysconfig/pgsql"}) {
    if (::access((directory + "/pg_service.conf").c_str(), F_OK) == 0) return directory;
  }
  return "";
}

}  // namespace

void set_library_defaults() {
  const CaCertificates certificates = default_ca_certificates();
  set_default_variable("SSL_CERT_FILE", certificates.file);
  set_default_variable("SSL_CERT_DIR", certificates.directory);
  if (const std::string sasl = private_library_directory("sasl_client_init"); !sasl.empty()) {
    set_default_variable("SASL_PATH", sasl + "/sasl2");
  }
  if (!private_library_directory("PQlibVersion").empty()) {
    set_default_variable("PGSYSCONFDIR", service_file_directory());
  }
}

}  // namespace outrider
