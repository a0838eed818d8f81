// The aws module alone, for test_aws_tokens.py: one request a line, with tabs between its fields.
//
//   in:  msk|rds  microseconds-since-1970  profile  region  [host  port  user]
//   out: token  its-end-in-seconds  polls, or: error  kind  message
#include <unistd.h>

#include <cstdlib>
#include <iostream>
#include <string>
#include <vector>

#include "base/aws/tokens.h"
#include "base/text.h"

namespace outrider {
namespace {

Result<std::string> answer(const std::string& line) {
  const std::vector<std::string_view> parts = split_at(line, '\t');
  const std::vector<std::string> field(parts.begin(), parts.end());
  const WallTime now{std::chrono::microseconds(std::stoll(field.at(1)))};
  std::optional<AwsCredentials> credentials;
  int polls = 0;
  for (; !credentials; ++polls) {
    OUTRIDER_TRY(credentials, poll_aws_credentials(field.at(2)));
    usleep(1'000);
  }
  OUTRIDER_TRY(
      const AwsToken token,
      field[0] == "msk"
          ? sign_msk_token(*credentials, field.at(3), now)
          : sign_rds_token(*credentials, {field.at(4), field.at(5), field.at(6), field[3]}, now));
  const auto end = std::chrono::floor<std::chrono::seconds>(token.expires_at).time_since_epoch();
  return token.value + "\t" + std::to_string(end.count()) + "\t" + std::to_string(polls);
}

}  // namespace
}  // namespace outrider

int main() {
  for (std::string line; std::getline(std::cin, line);) {
    const auto answer = outrider::answer(line);
    std::cout << (answer ? *answer
                         : std::string("error\t") + to_string(answer.error().kind) + "\t" +
                               describe(answer.error()))
              << std::endl;
  }
  std::_Exit(0);
}
