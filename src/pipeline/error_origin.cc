#include "pipeline/error_origin.h"

#include <algorithm>
#include <span>

#include <librdkafka/rdkafka.h>

namespace outrider {
namespace {

constexpr std::size_t kSqlstateLength = 5;

}  // namespace

std::string error_name_in(std::string_view text) {
  for (std::size_t at = text.find('('); at != text.npos; at = text.find('(', at + 1)) {
    const std::size_t end = text.find_first_not_of("ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_", at + 1);
    if (end != text.npos && text[end] == ')' && end - at > kSqlstateLength) {
      return std::string(text.substr(at + 1, end - at - 1));
    }
  }
  return {};
}

bool is_sqlstate(std::string_view code) {
  return code.size() == kSqlstateLength && std::all_of(code.begin(), code.end(), [](char c) {
           return (c >= '0' && c <= '9') || (c >= 'A' && c <= 'Z');
         });
}

const char* side_of_code(std::string_view code) {
  const rd_kafka_err_desc* errors = nullptr;
  std::size_t count = 0;
  rd_kafka_get_err_descs(&errors, &count);
  for (const rd_kafka_err_desc& error : std::span(errors, count)) {
    if (error.name != nullptr && code == error.name) {
      return "kafka";
    }
  }
  return is_sqlstate(code) ? "database" : "relay";
}

}  // namespace outrider
