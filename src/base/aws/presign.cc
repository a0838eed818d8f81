#ifdef OUTRIDER_AWS_VERSION

#include <aws/auth/signable.h>
#include <aws/auth/signing.h>
#include <aws/auth/signing_result.h>
#include <aws/http/request_response.h>

#include <cstdint>

#include "base/aws/handles.h"
#include "base/aws/library.h"

namespace outrider {
namespace {

struct Signing {
  aws_http_message* message = nullptr;
  int error = AWS_ERROR_INVALID_STATE;
};

void apply_signature(aws_signing_result* result, int error, void* context) {
  Signing& signing = *static_cast<Signing*>(context);
  signing.error = error;
  if (error == 0 && aws_apply_signing_result_to_http_request(
                        signing.message, aws_library_allocator(), result) != AWS_OP_SUCCESS) {
    signing.error = aws_last_error();
  }
}

tl::unexpected<Error> signing_error(int code) {
  return fail(ErrorKind::configuration,
              std::string("cannot sign an AWS token: ") + aws_error_str(code),
              "check the AWS credentials and the region", aws_error_name(code));
}

}  // namespace

std::string_view aws_library_version() { return OUTRIDER_AWS_VERSION; }

Result<std::string> presign(const PresignRequest& request, const AwsCredentials& credentials,
                            WallTime now) {
  aws_allocator* const allocator = aws_library_allocator();
  const AwsHandle<aws_credentials, aws_credentials_release> keys(
      aws_credentials_new(allocator, aws_cursor_of(credentials.access_key_id),
                          aws_cursor_of(credentials.secret_access_key),
                          aws_cursor_of(credentials.session_token), UINT64_MAX));
  if (keys == nullptr) return signing_error(aws_last_error());

  const AwsHandle<aws_http_message, aws_http_message_release> message(
      aws_http_message_new_request(allocator));
  aws_http_header host{};
  host.name = aws_cursor_of("host");
  host.value = aws_cursor_of(request.host);
  if (aws_http_message_set_request_method(message.get(), aws_cursor_of("GET")) != 0 ||
      aws_http_message_set_request_path(message.get(), aws_cursor_of(request.target)) != 0 ||
      aws_http_message_add_header(message.get(), host) != 0) {
    return signing_error(aws_last_error());
  }
  const AwsHandle<aws_signable, aws_signable_destroy> signable(
      aws_signable_new_http_request(allocator, message.get()));
  if (signable == nullptr) return signing_error(aws_last_error());

  aws_signing_config_aws config{};
  config.config_type = AWS_SIGNING_CONFIG_AWS;
  config.algorithm = AWS_SIGNING_ALGORITHM_V4;
  config.signature_type = AWS_ST_HTTP_REQUEST_QUERY_PARAMS;
  config.region = aws_cursor_of(request.region);
  config.service = aws_cursor_of(request.service);
  config.credentials = keys.get();
  config.expiration_in_seconds = static_cast<std::uint64_t>(request.lifetime.count());
  const auto since_epoch = std::chrono::floor<std::chrono::milliseconds>(now).time_since_epoch();
  aws_date_time_init_epoch_millis(&config.date, static_cast<std::uint64_t>(since_epoch.count()));

  // aws-c-auth signs synchronously when it is given credentials rather than a provider.
  Signing signing{message.get()};
  if (aws_sign_request_aws(allocator, signable.get(),
                           reinterpret_cast<const aws_signing_config_base*>(&config),
                           apply_signature, &signing) != AWS_OP_SUCCESS) {
    return signing_error(aws_last_error());
  }
  if (signing.error != 0) return signing_error(signing.error);
  aws_byte_cursor target{};
  if (aws_http_message_get_request_path(message.get(), &target) != AWS_OP_SUCCESS) {
    return signing_error(aws_last_error());
  }
  return aws_text_of(target);
}

}  // namespace outrider

#endif
