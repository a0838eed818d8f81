// Selects and queries one source of AWS credentials.
//
// aws-c-auth's default provider chain is not used. It skips a failing source, so an STS outage
// would give a pod the role of its node, and it does not report which source failed.
#ifdef OUTRIDER_AWS_VERSION

#include <aws/common/string.h>
#include <aws/http/proxy.h>
#include <aws/io/channel_bootstrap.h>
#include <aws/io/event_loop.h>
#include <aws/io/host_resolver.h>
#include <aws/io/tls_channel_handler.h>
#include <aws/sdkutils/aws_profile.h>
#include <unistd.h>

#include <cstdint>
#include <initializer_list>
#include <utility>

#include "base/aws/handles.h"
#include "base/aws/library.h"
#include "base/text.h"

namespace outrider {
namespace {

using AwsString = AwsHandle<aws_string, aws_string_destroy>;
using AwsProfiles = AwsHandle<aws_profile_collection, aws_profile_collection_release>;
using AwsTls = AwsHandle<aws_tls_ctx, aws_tls_ctx_release>;

constexpr char kSourcesHint[] =
    "give the relay a role (web identity, container or instance), a profile, or "
    "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY";

struct CredentialSource {
  CredentialSource(aws_credentials_provider* made, std::string its_name, ErrorKind its_kind,
                   std::string its_hint)
      : creation_error(aws_last_error()),
        provider(made, AwsRelease<aws_credentials_provider_release>{}),
        name(std::move(its_name)),
        kind(its_kind),
        hint(std::move(its_hint)) {}

  Error error(int code) const {
    return {provider ? kind : ErrorKind::configuration,
            "cannot get AWS credentials from " + name + ": " + aws_error_str(code), hint,
            aws_error_name(code)};
  }

  int creation_error;  ///< The AWS error code if the provider could not be created.
  std::shared_ptr<aws_credentials_provider> provider;
  std::string name;
  ErrorKind kind;  ///< The error kind to report when a fetch fails.
  std::string hint;
};

/// Returns the shared client bootstrap, whose network thread starts on first use and never stops.
aws_client_bootstrap* shared_bootstrap() {
  static aws_client_bootstrap* const bootstrap = []() -> aws_client_bootstrap* {
    aws_allocator* const allocator = aws_library_allocator();
    aws_client_bootstrap_options options{};
    options.event_loop_group = aws_event_loop_group_new_default(allocator, 1, nullptr);
    if (options.event_loop_group == nullptr) return nullptr;
    aws_host_resolver_default_options resolver{};
    resolver.max_entries = 8;
    resolver.el_group = options.event_loop_group;
    options.host_resolver = aws_host_resolver_new_default(allocator, &resolver);
    return aws_client_bootstrap_new(allocator, &options);
  }();
  return bootstrap;
}

/// Returns proxy settings that make STS requests honour HTTPS_PROXY and NO_PROXY.
proxy_env_var_settings* proxy_from_environment() {
  static proxy_env_var_settings settings{AWS_HPEV_ENABLE, AWS_HPCT_HTTP_LEGACY, nullptr};
  return &settings;
}

Result<AwsTls> make_tls() {
  aws_tls_ctx_options options{};
  aws_tls_ctx_options_init_default_client(&options, aws_library_allocator());
  std::string bundle = aws_variable("AWS_CA_BUNDLE");
  if (bundle.empty()) bundle = aws_variable("SSL_CERT_FILE");
  AwsTls tls;
  if (bundle.empty() || aws_tls_ctx_options_override_default_trust_store_from_path(
                            &options, nullptr, bundle.c_str()) == AWS_OP_SUCCESS) {
    tls.reset(aws_tls_client_ctx_new(aws_library_allocator(), &options));
  }
  const int code = aws_last_error();
  aws_tls_ctx_options_clean_up(&options);
  if (tls != nullptr) return tls;
  return fail(ErrorKind::configuration,
              "cannot load the CA certificates for AWS" +
                  (bundle.empty() ? "" : " from \"" + bundle + "\"") + ": " + aws_error_str(code),
              "install the system's CA certificates, or name a PEM file in AWS_CA_BUNDLE");
}

AwsProfiles read_profiles() {
  aws_allocator* const allocator = aws_library_allocator();
  const auto read = [allocator](const AwsString& path, aws_profile_source_type type) {
    return AwsProfiles(path ? aws_profile_collection_new_from_file(allocator, path.get(), type)
                            : nullptr);
  };
  const aws_byte_cursor usual{};
  const auto config = read(AwsString(aws_get_config_file_path(allocator, &usual)), AWS_PST_CONFIG);
  const auto keys =
      read(AwsString(aws_get_credentials_file_path(allocator, &usual)), AWS_PST_CREDENTIALS);
  return AwsProfiles(aws_profile_collection_new_from_merge(allocator, config.get(), keys.get()));
}

AwsString make_string(const char* text) {
  return AwsString(aws_string_new_from_c_str(aws_library_allocator(), text));
}

bool has_any(const aws_profile* profile, std::initializer_list<const char*> properties) {
  for (const char* name : properties) {
    if (profile != nullptr && aws_profile_get_property(profile, make_string(name).get())) {
      return true;
    }
  }
  return false;
}

CredentialSource environment_source() {
  const aws_credentials_provider_environment_options options{};
  return {aws_credentials_provider_new_environment(aws_library_allocator(), &options),
          "the environment", ErrorKind::configuration,
          "set both AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or neither"};
}

Result<CredentialSource> web_identity_source() {
  const std::string path = aws_variable("AWS_WEB_IDENTITY_TOKEN_FILE");
  if (::access(path.c_str(), R_OK) != 0) {
    return fail(ErrorKind::configuration, "cannot read the web identity token \"" + path + "\"",
                "correct AWS_WEB_IDENTITY_TOKEN_FILE, and let the relay's user read the file");
  }
  OUTRIDER_TRY(const AwsTls tls, make_tls());
  aws_credentials_provider_sts_web_identity_options options{};
  options.bootstrap = shared_bootstrap();
  options.tls_ctx = tls.get();
  options.proxy_ev_settings = proxy_from_environment();
  // Use a fixed STS role session name, since it is part of the principal. aws-c-auth would generate
  // a new name per fetch, and MSK closes a connection whose principal changes on reauthentication.
  if (aws_variable("AWS_ROLE_SESSION_NAME").empty()) {
    options.role_session_name = aws_cursor_of("outrider");
  }
  return CredentialSource(
      aws_credentials_provider_new_sts_web_identity(aws_library_allocator(), &options),
      "STS by web identity", ErrorKind::transient,
      "check AWS_ROLE_ARN, AWS_REGION, the role's trust policy and the network to STS");
}

Result<CredentialSource> profile_source(aws_profile_collection* profiles,
                                        const aws_profile* profile, const std::string& name) {
  aws_credentials_provider_profile_options options{};
  options.profile_name_override = aws_cursor_of(name);
  options.profile_collection_cached = profiles;
  AwsTls tls;
  if (has_any(profile, {"role_arn"})) {
    OUTRIDER_TRY(tls, make_tls());
    options.bootstrap = shared_bootstrap();
    options.tls_ctx = tls.get();
    options.proxy_ev_settings = proxy_from_environment();
  }
  const bool remote = has_any(profile, {"role_arn", "credential_process"});
  return CredentialSource(aws_credentials_provider_new_profile(aws_library_allocator(), &options),
                          "profile \"" + name + "\"",
                          remote ? ErrorKind::transient : ErrorKind::configuration,
                          "check the profile's keys, role or credential_process");
}

Result<CredentialSource> container_source() {
  aws_credentials_provider_ecs_environment_options options{};
  options.bootstrap = shared_bootstrap();
  OUTRIDER_TRY(const AwsTls tls, make_tls());  // aws-c-auth requires TLS settings even for HTTP.
  options.tls_ctx = tls.get();
  return CredentialSource(
      aws_credentials_provider_new_ecs_from_environment(aws_library_allocator(), &options),
      "the container's endpoint", ErrorKind::transient,
      "check the task's role or the pod's identity association, and AWS_CONTAINER_*");
}

CredentialSource instance_source() {
  aws_credentials_provider_imds_options options{};
  options.bootstrap = shared_bootstrap();
  return {aws_credentials_provider_new_imds(aws_library_allocator(), &options),
          "the instance metadata service, and no other source is configured", ErrorKind::transient,
          kSourcesHint};
}

Result<CredentialSource> choose_source(const std::string& configured) {
  const auto is_set = [](const char* variable) { return !aws_variable(variable).empty(); };
  if (configured.empty() && is_set("AWS_ACCESS_KEY_ID")) return environment_source();
  if (configured.empty() && is_set("AWS_WEB_IDENTITY_TOKEN_FILE")) return web_identity_source();

  const std::string named = configured.empty() ? aws_variable("AWS_PROFILE") : configured;
  const std::string name = named.empty() ? "default" : named;
  const AwsProfiles profiles = read_profiles();
  const aws_profile* const profile =
      profiles ? aws_profile_collection_get_profile(profiles.get(), make_string(name.c_str()).get())
               : nullptr;
  if (has_any(profile, {"aws_access_key_id", "role_arn", "credential_process"})) {
    return profile_source(profiles.get(), profile, name);
  }
  // A profile without credentials, such as one with only a region, normally falls through to the
  // next source. That could pick the wrong identity, so fail if Outrider's configuration names the
  // profile, if AWS_PROFILE names a missing profile, or if the profile uses SSO.
  if (!configured.empty() || (profile == nullptr && !named.empty()) ||
      has_any(profile, {"sso_session", "sso_start_url", "login_session"})) {
    return fail(
        ErrorKind::configuration,
        "the AWS profile \"" + name + "\" " +
            (profile ? "has no keys, role_arn or credential_process" : "does not exist"),
        "define it in AWS_CONFIG_FILE or AWS_SHARED_CREDENTIALS_FILE (by default in ~/.aws)");
  }

  if (is_set("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI") ||
      is_set("AWS_CONTAINER_CREDENTIALS_FULL_URI")) {
    return container_source();
  }
  if (to_lower(aws_variable("AWS_EC2_METADATA_DISABLED")) == "true") {
    return fail(ErrorKind::configuration, "no source of AWS credentials is configured",
                kSourcesHint);
  }
  return instance_source();
}

struct CredentialRequest {
  CredentialSource source;
  std::function<void(Result<AwsCredentials>)> done;
  bool answered = false;
};

using SharedRequest = std::shared_ptr<CredentialRequest>;

void take_credentials(aws_credentials* found, int error, void* context) {
  const std::unique_ptr<SharedRequest> owner(static_cast<SharedRequest*>(context));
  const SharedRequest& request = *owner;
  request->answered = true;
  if (found == nullptr) {
    request->done(fail(request->source.error(error == 0 ? AWS_ERROR_UNKNOWN : error)));
    return;
  }
  AwsCredentials credentials{aws_text_of(aws_credentials_get_access_key_id(found)),
                             aws_text_of(aws_credentials_get_secret_access_key(found)),
                             aws_text_of(aws_credentials_get_session_token(found))};
  constexpr std::uint64_t kNeverSeconds = std::uint64_t{1} << 36U;
  if (const auto end = aws_credentials_get_expiration_timepoint_seconds(found);
      end < kNeverSeconds) {
    credentials.expires_at = WallTime(std::chrono::seconds(static_cast<std::int64_t>(end)));
  }
  request->done(std::move(credentials));
}

}  // namespace

// Each fetch creates a new provider, so that it sees changed files.
void fetch_aws_credentials(const std::string& profile,
                           const std::function<void(Result<AwsCredentials>)>& done) {
  const Result<CredentialSource> source = choose_source(profile);
  if (!source || source->provider == nullptr) {
    done(fail(source ? source->error(source->creation_error) : source.error()));
    return;
  }
  const auto request = std::make_shared<CredentialRequest>(CredentialRequest{*source, done});
  auto* const context = new SharedRequest(request);
  const int started =
      aws_credentials_provider_get_credentials(source->provider.get(), take_credentials, context);
  // If the fetch failed to start, run the callback here, unless aws-c-auth has already done so.
  if (started != AWS_OP_SUCCESS && !request->answered) {
    take_credentials(nullptr, aws_last_error(), context);
  }
}

}  // namespace outrider

#endif
