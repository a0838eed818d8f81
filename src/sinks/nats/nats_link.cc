#include "sinks/nats/nats_link.h"

#include <nats/nats.h>
#include <poll.h>

#include <cstdlib>
#include <cstring>
#include <utility>

#include "base/ca_certificates.h"
#include "base/hex.h"
#include "base/json.h"
#include "base/loop/detached.h"
#include "base/loop/mailbox.h"
#include "base/parse_number.h"
#include "core/model/record_headers.h"
#include "sinks/nats/nats_message.h"

namespace outrider {

struct NatsLink::Shared {
  const NatsAccess access;
  const NatsServer server;
  Mailbox<std::vector<NatsRequest>> requests = {};
  Mailbox<NatsEvent> events = {};  ///< Its address is the closure of the callbacks.
};

namespace {

using NatsShared = NatsLink::Shared;
template <typename T>
using NatsHandle = std::unique_ptr<T, void (*)(T*)>;

constexpr auto report_nats = Mailbox<NatsEvent>::post;

void report_nats_end(void* key, natsStatus status, const char* text) {
  const bool told = text != nullptr && *text != '\0';
  report_nats(key, {NatsEvent::Kind::ended, 0, status, told ? text : natsStatus_GetText(status)});
}

void on_nats_answer(natsConnection*, natsSubscription*, natsMsg* raw, void* key) {
  const NatsHandle<natsMsg> message(raw, natsMsg_Destroy);
  const std::string_view subject = natsMsg_GetSubject(raw);
  NatsEvent event{NatsEvent::Kind::answer,
                  parse_number<std::uint64_t>(subject.substr(subject.rfind('.') + 1)).value_or(0)};
  const char* status = nullptr;
  if (const int size = natsMsg_GetDataLength(raw); size > 0) {
    event.text.assign(natsMsg_GetData(raw), static_cast<std::size_t>(size));
  } else if (natsMsgHeader_Get(raw, "Status", &status) == NATS_OK) {
    event.number = parse_number(status).value_or(0);
  }
  report_nats(key, std::move(event));
}

void on_nats_error(natsConnection*, natsSubscription*, natsStatus status, void* key) {
  const char* notice = nats_GetLastError(nullptr);
  if (status != NATS_NOT_PERMITTED || notice == nullptr) return;
  report_nats(key, {.kind = NatsEvent::Kind::denied, .text = notice});
}

void on_nats_closed(natsConnection* connection, void* key) {
  const char* text = nullptr;
  natsStatus status = natsConnection_GetLastError(connection, &text);
  // A denied subject stays the last error, and is not why the connection has ended.
  if (status == NATS_OK || status == NATS_NOT_PERMITTED) {
    status = NATS_CONNECTION_CLOSED;
    text = nullptr;
  }
  report_nats_end(key, status, text);
}

void on_nats_discovered(natsConnection* connection, void* key) {
  char** urls = nullptr;
  int count = 0;
  if (natsConnection_GetDiscoveredServers(connection, &urls, &count) != NATS_OK) return;
  NatsEvent event{NatsEvent::Kind::discovered};
  for (int i = 0; i < count; ++i) {
    const std::string_view url = urls[i];
    event.text.append(i == 0 ? "" : ",").append(url.substr(url.rfind('/') + 1));
    std::free(urls[i]);
  }
  std::free(urls);
  report_nats(key, std::move(event));
}

void on_nats_lame_duck(natsConnection*, void* key) {
  report_nats(key, {NatsEvent::Kind::lame_duck});
}

natsStatus give_nats_jwt(char** jwt, char** /*error*/, void* link) {
  *jwt = strdup(static_cast<NatsShared*>(link)->access.config.jwt.raw.c_str());
  return NATS_OK;
}

natsStatus sign_nats_nonce(char** /*error*/, unsigned char** signature, int* size,
                           const char* nonce, void* link) {
  const std::string& seed = static_cast<NatsShared*>(link)->access.config.seed.raw;
  const natsStatus status = nats_Sign(seed.c_str(), nonce, signature, size);
  return status == NATS_OK ? status : NATS_CONNECTION_AUTH_FAILED;
}

/// nats.c puts a login into JSON as it is.
std::string nats_login_text(const SecretText& secret) {
  std::string text;
  append_json_escaped(text, secret.raw);
  return text;
}

#define OUTRIDER_NATS_TRY(call) \
  if (const natsStatus status = (call); status != NATS_OK) return status

natsStatus set_nats_login(natsOptions* options, NatsShared& link) {
  const NatsConfig& config = link.access.config;
  if (!config.username.empty()) {
    OUTRIDER_NATS_TRY(natsOptions_SetUserInfo(options, nats_login_text(config.username).c_str(),
                                              nats_login_text(config.password).c_str()));
  }
  if (!config.token.empty()) {
    OUTRIDER_NATS_TRY(natsOptions_SetToken(options, nats_login_text(config.token).c_str()));
  }
  if (!config.nkey.empty()) {
    return natsOptions_SetNKey(options, nats_login_text(config.nkey).c_str(), sign_nats_nonce,
                               &link);
  }
  if (!config.jwt.empty()) {
    return natsOptions_SetUserCredentialsCallbacks(options, give_nats_jwt, &link, sign_nats_nonce,
                                                   &link);
  }
  if (config.credentials_file.empty()) return NATS_OK;
  return natsOptions_SetUserCredentialsFromFiles(options, config.credentials_file.c_str(), nullptr);
}

natsStatus set_nats_tls(natsOptions* options, const NatsShared& link) {
  const NatsConfig& config = link.access.config;
  if (!link.access.tls) return NATS_OK;
  OUTRIDER_NATS_TRY(natsOptions_SetSecure(options, true));
  const std::string trusted =
      config.ca_file.empty() ? default_ca_certificates().file : config.ca_file;
  if (!trusted.empty()) {
    OUTRIDER_NATS_TRY(natsOptions_LoadCATrustedCertificates(options, trusted.c_str()));
  }
  if (!link.server.tls_name.empty()) {
    OUTRIDER_NATS_TRY(natsOptions_SetExpectedHostname(options, link.server.tls_name.c_str()));
  }
  if (config.certificate_file.empty()) return NATS_OK;
  const std::string& key = config.key_file.empty() ? config.certificate_file : config.key_file;
  return natsOptions_LoadCertificatesChain(options, config.certificate_file.c_str(), key.c_str());
}

natsStatus connect_nats(natsConnection** connection, NatsShared& link, void* key) {
  static const natsStatus opened = nats_Open(-1);
  natsOptions* options = nullptr;
  OUTRIDER_NATS_TRY(opened == NATS_OK ? natsOptions_Create(&options) : opened);
  const NatsHandle<natsOptions> owner(options, natsOptions_Destroy);
  const std::int64_t timeout = link.access.config.timeout_ms;
  OUTRIDER_NATS_TRY(natsOptions_SetURL(options, ("nats://" + link.server.address).c_str()));
  OUTRIDER_NATS_TRY(natsOptions_SetName(options, "outrider"));
  OUTRIDER_NATS_TRY(natsOptions_SetAllowReconnect(options, false));
  OUTRIDER_NATS_TRY(natsOptions_SetTimeout(options, timeout));
  // The transport times requests. These two only free the thread, and notice a dead idle link.
  OUTRIDER_NATS_TRY(natsOptions_SetWriteDeadline(options, timeout * 16));
  OUTRIDER_NATS_TRY(natsOptions_SetPingInterval(options, timeout));
  OUTRIDER_NATS_TRY(natsOptions_SetErrorHandler(options, on_nats_error, key));
  OUTRIDER_NATS_TRY(natsOptions_SetClosedCB(options, on_nats_closed, key));
  OUTRIDER_NATS_TRY(natsOptions_SetDiscoveredServersCB(options, on_nats_discovered, key));
  OUTRIDER_NATS_TRY(natsOptions_SetLameDuckModeCB(options, on_nats_lame_duck, key));
  OUTRIDER_NATS_TRY(set_nats_login(options, link));
  OUTRIDER_NATS_TRY(set_nats_tls(options, link));
  // The library sends an empty signature if its first byte is zero, so the server refuses one
  // signed login in 256. Each attempt signs a new nonce.
  const NatsConfig& config = link.access.config;
  const bool is_signed =
      !config.nkey.empty() || !config.jwt.empty() || !config.credentials_file.empty();
  for (int attempts_left = is_signed ? 3 : 0;; --attempts_left) {
    const natsStatus status = natsConnection_Connect(connection, options);
    if (status != NATS_CONNECTION_AUTH_FAILED || attempts_left == 0) return status;
  }
}

natsStatus publish_nats(natsConnection* connection, const Message& message,
                        const std::string& reply, const NatsConfig& config) {
  const std::string_view body = message.record.value.value_or("");
  if (std::cmp_greater(body.size(), natsConnection_GetMaxPayload(connection)))
    return NATS_MAX_PAYLOAD;
  natsMsg* raw = nullptr;
  OUTRIDER_NATS_TRY(natsMsg_Create(&raw, std::string(message.record.topic).c_str(), reply.c_str(),
                                   body.data(), static_cast<int>(body.size())));
  const NatsHandle<natsMsg> owner(raw, natsMsg_Destroy);
  natsStatus added = NATS_OK;
  nats_headers(message, config, [&](const std::string& name, const std::string& value) {
    if (added == NATS_OK) added = natsMsgHeader_Add(raw, name.c_str(), value.c_str());
  });
  return added == NATS_OK ? natsConnection_PublishMsg(connection, raw) : added;
}

/// Leaves out the headers that yield if the message exceeds max_payload with them.
natsStatus publish_fitting_nats(natsConnection* connection, const Message& message,
                                const std::string& reply, const NatsConfig& config) {
  const natsStatus status = publish_nats(connection, message, reply, config);
  if (status != NATS_MAX_PAYLOAD) return status;
  std::optional<Record> record = without_yielding_headers(message.record);
  if (!record) return status;
  Message smaller;
  smaller.record = std::move(*record);
  smaller.identity = message.identity;
  return publish_nats(connection, smaller, reply, config);
}

/// Returns NATS_OK once the link is destroyed.
natsStatus serve_nats(natsConnection* connection, NatsShared& link, void* key) {
  const NatsConfig& config = link.access.config;
  const std::string inbox = config.inbox_prefix + "." + random_hex(8) + ".";
  natsSubscription* answers = nullptr;
  OUTRIDER_NATS_TRY(
      natsConnection_Subscribe(&answers, connection, (inbox + "*").c_str(), on_nats_answer, key));
  const NatsHandle<natsSubscription> owner(answers, natsSubscription_Destroy);
  OUTRIDER_NATS_TRY(natsConnection_FlushTimeout(connection, config.timeout_ms));
  const char* denial = nullptr;
  OUTRIDER_NATS_TRY(natsConnection_GetLastError(connection, &denial));
  on_nats_discovered(connection, key);
  report_nats(key, {NatsEvent::Kind::connected});
  for (pollfd wake{link.requests.fd(), POLLIN, 0}; link.requests.is_open(); poll(&wake, 1, -1)) {
    for (const std::vector<NatsRequest>& requests : link.requests.take()) {
      for (const auto& [ticket, message] : requests) {
        if (!link.requests.is_open()) return NATS_OK;
        const natsStatus status =
            publish_fitting_nats(connection, *message, inbox + std::to_string(ticket), config);
        if (status == NATS_OK) continue;
        if (status != NATS_MAX_PAYLOAD) return status;
        report_nats(key,
                    {NatsEvent::Kind::too_large, ticket, natsConnection_GetMaxPayload(connection)});
      }
    }
    // nats.c would write a millisecond later, which limits the rate of a key. Its wait may expire.
    natsConnection_FlushTimeout(connection, 1);
  }
  return NATS_OK;
}

#undef OUTRIDER_NATS_TRY

void run_nats_link(NatsShared& link) {
  void* const key = link.events.address();
  natsConnection* connection = nullptr;
  natsStatus status = connect_nats(&connection, link, key);
  if (status == NATS_OK) status = serve_nats(connection, link, key);
  report_nats_end(key, status, nats_GetLastError(nullptr));
  natsConnection_Destroy(connection);
}

}  // namespace

Error nats_unreachable(const std::string& address, const std::string& how) {
  return unreachable(
      "NATS", address, how,
      transient("no connection to NATS at \"" + address + "\": " + how,
                "events wait; check nats.servers, that the server runs, and whether it wants a "
                "client certificate",
                "CONNECTION"));
}

NatsLink::NatsLink(const NatsAccess& access, const NatsServer& server)
    : shared_(new Shared{access, server}) {
  thread_local char this_thread = 0;  // Without a new thread the work would run in the caller.
  run_detached([shared = shared_, caller = &this_thread]() mutable {
    if (caller == &this_thread || shared->requests.fd() < 0) {
      report_nats_end(shared->events.address(), NATS_SYS_ERROR, "no thread or descriptor is left");
      return;
    }
    run_nats_link(*std::exchange(shared, nullptr));
    // nats.c frees a connection on a thread of its own. Meanwhile no exit handler may end OpenSSL.
    poll(nullptr, 0, 1'000);
  });
}

NatsLink::~NatsLink() {
  shared_->requests.close();
  shared_->events.close();
}

int NatsLink::fd() const { return shared_->events.fd(); }
std::vector<NatsEvent> NatsLink::take() { return shared_->events.take(); }

Error NatsLink::explain(const NatsEvent& ended) const {
  std::string how = ended.text;
  if (how.starts_with('(')) how.erase(0, how.find(' ') + 1);  // The place in nats.c's source.
  Error error = nats_unreachable(shared_->server.address, how);
  const auto refused = [&error](ErrorCause cause, const char* hint, const char* code) {
    return caused_by(cause, {ErrorKind::configuration, error.message, hint, code});
  };
  switch (ended.number) {
    case NATS_CONNECTION_AUTH_FAILED:
      return refused(ErrorCause::login, "check the login in the section nats", "LOGIN");
    case NATS_NOT_PERMITTED:
      return refused(ErrorCause::login, "let the user subscribe below nats.inbox_prefix", "LOGIN");
    case NATS_SSL_ERROR:
    case NATS_SECURE_CONNECTION_WANTED:
      return refused(ErrorCause::tls,
                     "check that the server has TLS and a certificate for this name, nats.ca_file "
                     "and nats.certificate_file",
                     "TLS");
    default:
      return error;
  }
}

void NatsLink::send(std::vector<NatsRequest> requests) {
  shared_->requests.post(shared_->requests.address(), std::move(requests));
}

}  // namespace outrider
