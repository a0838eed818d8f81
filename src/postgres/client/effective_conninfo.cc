#include "postgres/client/effective_conninfo.h"

#include <libpq-fe.h>

#include <array>
#include <cstdlib>
#include <memory>
#include <string_view>
#include <utility>

#include "base/text.h"

namespace outrider {
namespace {

// libpq has no call that only reads a service. It reads one when a connection starts, and the
// invalid parameter then ends that start before any address is looked up.
ConninfoValues values_of_service(const std::string& service) {
  const std::array<const char*, 4> keywords = {"service", "password", "target_session_attrs"};
  const std::array<const char*, 4> texts = {service.c_str(), "unused", "invalid"};
  const std::unique_ptr<PGconn, decltype(&PQfinish)> start(
      PQconnectStartParams(keywords.data(), texts.data(), 0), &PQfinish);
  const std::unique_ptr<PQconninfoOption, decltype(&PQconninfoFree)> all(PQconninfo(start.get()),
                                                                         &PQconninfoFree);
  ConninfoValues values;
  for (const PQconninfoOption* each = all.get(); each != nullptr && each->keyword != nullptr;
       ++each) {
    // A value that equals libpq's default cannot be told from one that was left out.
    if (each->val != nullptr &&
        (each->compiled == nullptr || std::string_view(each->val) != each->compiled)) {
      values[each->keyword] = each->val;
    }
  }
  return values;
}

}  // namespace

// As for libpq, an empty value is none.
EffectiveConninfo::EffectiveConninfo(ConninfoValues values) : given_(std::move(values)) {
  std::erase_if(given_, [](const auto& each) { return each.second.empty(); });
  if (const std::string service = (*this)["service"]; !service.empty()) {
    given_.merge(values_of_service(service));
  }
}

std::string EffectiveConninfo::operator[](const std::string& keyword) const {
  const auto found = given_.find(keyword);
  if (found != given_.end() && !found->second.empty()) return found->second;
  const char* const variable = std::getenv(("PG" + to_upper(keyword)).c_str());
  return variable == nullptr ? "" : variable;
}

}  // namespace outrider
