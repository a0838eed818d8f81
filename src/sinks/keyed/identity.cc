#include "sinks/keyed/identity.h"

#include <endian.h>
#include <openssl/evp.h>

#include <array>
#include <cstdint>

#include "base/check.h"
#include "base/hex.h"

namespace outrider {

struct IdentityMaker::Digest {
  std::unique_ptr<EVP_MD_CTX, void (*)(EVP_MD_CTX*)> context{EVP_MD_CTX_new(), EVP_MD_CTX_free};
  /// OpenSSL would look the algorithm up for each id, which costs as much as the hash.
  std::unique_ptr<EVP_MD, void (*)(EVP_MD*)> sha256{EVP_MD_fetch(nullptr, "SHA256", nullptr),
                                                    EVP_MD_free};
};

IdentityMaker::IdentityMaker() : digest_(std::make_unique<Digest>()) {}
IdentityMaker::~IdentityMaker() = default;

std::string IdentityMaker::make(std::string_view topic, const RecordOrigin* origin) {
  constexpr std::size_t kBytes = 32;
  if (origin == nullptr) return random_hex(kBytes);
  EVP_MD_CTX* const context = digest_->context.get();
  bool sound =
      context != nullptr && EVP_DigestInit_ex(context, digest_->sha256.get(), nullptr) == 1;
  // Prefix each hashed field with its length, so that different fields never give the same input.
  const auto add = [context, &sound](std::string_view part) {
    const std::uint64_t size = htobe64(part.size());
    sound = sound && EVP_DigestUpdate(context, &size, sizeof(size)) == 1 &&
            EVP_DigestUpdate(context, part.data(), part.size()) == 1;
  };
  add(topic);
  origin->describe(add);
  std::array<unsigned char, kBytes> sum{};
  sound = sound && EVP_DigestFinal_ex(context, sum.data(), nullptr) == 1;
  OUTRIDER_CHECK(sound, "OpenSSL computes SHA-256");
  return to_hex({reinterpret_cast<const char*>(sum.data()), sum.size()});
}

}  // namespace outrider
