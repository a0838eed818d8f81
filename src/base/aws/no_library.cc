#ifndef OUTRIDER_AWS_VERSION

#include "base/aws/library.h"

namespace outrider {

std::string_view aws_library_version() { return {}; }

void fetch_aws_credentials(const std::string& profile,
                           const std::function<void(Result<AwsCredentials>)>& done) {
  const AwsCredentials keys{aws_variable("AWS_ACCESS_KEY_ID"),
                            aws_variable("AWS_SECRET_ACCESS_KEY"),
                            aws_variable("AWS_SESSION_TOKEN")};
  if (!profile.empty()) {
    done(fail(require_aws_library("the profile \"" + profile + "\"").error()));
  } else if (keys.access_key_id.empty() || keys.secret_access_key.empty()) {
    done(fail(ErrorKind::configuration,
              "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY are not both set, and this outrider was "
              "built without aws-c-auth",
              "set them, or use a release (tarball, package or image), which also knows roles"));
  } else {
    done(keys);
  }
}

Result<std::string> presign(const PresignRequest& /*request*/,
                            const AwsCredentials& /*credentials*/, WallTime /*now*/) {
  return fail(require_aws_library("a login").error());
}

}  // namespace outrider

#endif
