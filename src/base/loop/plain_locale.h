// PlainLocale gives the calling thread the "C" locale for as long as it lives.
//
// A service that embeds the relay may set a locale in which numbers have a decimal comma, and
// libpq's messages are translated. A thread does not inherit this setting, so each of ours has one.
#pragma once

#include <clocale>

namespace outrider {

class PlainLocale {
 public:
  PlainLocale() : before_(uselocale(plain())) {}
  ~PlainLocale() { uselocale(before_); }
  PlainLocale(const PlainLocale&) = delete;
  PlainLocale& operator=(const PlainLocale&) = delete;

 private:
  static locale_t plain() {
    static const locale_t kPlain = newlocale(LC_ALL_MASK, "C", nullptr);
    return kPlain;
  }

  locale_t before_;
};

}  // namespace outrider
