#ifndef OUTRIDER_AWS_VERSION

#include "aws/library.h"

namespace outrider {

std::string_view aws_library_version() { return {}; }

void fetch_aws_credentials(const std::string& /*profile*/,
                           const std::function<void(Result<AwsCredentials>)>& done) {
  done(fail(require_aws_library("a login").error()));
}

Result<std::string> presign(const PresignRequest& /*request*/,
                            const AwsCredentials& /*credentials*/, WallTime /*now*/) {
  return fail(require_aws_library("a login").error());
}

}  // namespace outrider

#endif
