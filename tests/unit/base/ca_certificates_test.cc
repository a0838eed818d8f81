#include "base/ca_certificates.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>

namespace outrider {
namespace {

class HostCaCertificates : public ::testing::Test {
 protected:
  void SetUp() override { ASSERT_NE(::mkdtemp(root_.data()), nullptr); }
  void TearDown() override { std::filesystem::remove_all(root_); }

  void add(const std::string& file) const {
    const std::filesystem::path path = root_ + file;
    std::filesystem::create_directories(path.parent_path());
    std::ofstream(path) << "certificates\n";
  }

  std::string root_ = ::testing::TempDir() + "outrider-ca-" + std::string(6, 'X');
};

TEST_F(HostCaCertificates, AreFoundWhereEachDistributionKeepsThem) {
  for (const std::string file :
       {"/etc/ssl/certs/ca-certificates.crt", "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
        "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem", "/etc/ssl/cert.pem"}) {
    add(file);
    EXPECT_EQ(host_ca_certificates(root_).file, root_ + file);
    std::filesystem::remove_all(root_ + "/etc");
  }
}

TEST_F(HostCaCertificates, AreEmptyOnAHostWithoutAny) {
  EXPECT_EQ(host_ca_certificates(root_).file, "");
  EXPECT_EQ(host_ca_certificates(root_).directory, "");
}

TEST_F(HostCaCertificates, MayBeADirectoryAlone) {
  add("/etc/ssl/certs/0a1b2c3d.0");
  EXPECT_EQ(host_ca_certificates(root_).file, "");
  EXPECT_EQ(host_ca_certificates(root_).directory, root_ + "/etc/ssl/certs");
}

TEST_F(HostCaCertificates, AreNotABrokenLink) {
  add("/etc/ssl/ca-bundle.pem");
  std::filesystem::create_directories(root_ + "/etc/ssl/certs");
  std::filesystem::create_symlink("gone", root_ + "/etc/ssl/certs/ca-certificates.crt");
  EXPECT_EQ(host_ca_certificates(root_).file, root_ + "/etc/ssl/ca-bundle.pem");
}

}  // namespace
}  // namespace outrider
