// Sends a mail for each order, once: the mail is written in the event's transaction, and sent after
// it.
//
// Usage: email_service DSN KAFKA TOPIC SEND_COMMAND
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <exception>
#include <memory>
#include <string>

#include <outrider/client/inbox.h>

namespace {

volatile std::sig_atomic_t stopping = 0;

/// Runs in the transaction that notes the event's id: either both are there afterwards, or neither.
void write_mail(PGconn* transaction, const outrider::InboxEvent& event) {
  if (!event.payload) return;
  outrider::run_sql(transaction,
                    "INSERT INTO mails (event_id, recipient, subject, body) "
                    "SELECT $1, o->>'email', 'Your order ' || (o->>'id'), "
                    "'Thank you. You pay ' || (o->>'total') || '.' "
                    "FROM (SELECT $2::jsonb AS o) AS placed",
                    {event.id, std::string(*event.payload)});
}

/// Whether the provider has taken it. The command gets the mail from its environment, never as text
/// of a shell; send-mail.sh is one.
bool send(const char* command, const PGresult* mail) {
  const char* const names[] = {"MAIL_ID", "MAIL_TO", "MAIL_SUBJECT", "MAIL_BODY"};
  for (int i = 0; i < 4; ++i) setenv(names[i], PQgetvalue(mail, 0, i), 1);
  std::FILE* running = popen(command, "w");
  return running != nullptr && pclose(running) == 0;
}

/// Each mail in a transaction of its own, which locks it against the other processes of the
/// service. A process that dies between send() and COMMIT sends it again, with the same id.
void send_mails(PGconn* database, const char* command) {
  for (;;) {
    outrider::run_sql(database, "BEGIN");
    const outrider::SqlResult mail = outrider::run_sql(
        database,
        "SELECT event_id, recipient, subject, body FROM mails WHERE sent_at IS NULL "
        "ORDER BY event_id LIMIT 1 FOR UPDATE SKIP LOCKED");
    const bool sent = PQntuples(mail.get()) == 1 && send(command, mail.get());
    if (sent) {
      outrider::run_sql(database, "UPDATE mails SET sent_at = now() WHERE event_id = $1",
                        {PQgetvalue(mail.get(), 0, 0)});
    }
    outrider::run_sql(database, "COMMIT");
    if (!sent) return;  // None left, or the provider is away: try again after the next event.
  }
}

}  // namespace

int main(int count, char** arguments) try {
  if (count != 5) {
    std::fprintf(stderr, "usage: email_service DSN KAFKA TOPIC SEND_COMMAND\n");
    return 64;
  }
  std::signal(SIGTERM, [](int) { stopping = 1; });
  outrider::InboxOptions options;
  options.dsn = arguments[1];
  options.consumer = "email-service";
  options.topics = {arguments[3]};
  options.kafka = {{"bootstrap.servers", arguments[2]}, {"group.instance.id", "email-service-1"}};
  options.dead_letter_topic = "email-service.dead-letters";
  outrider::Inbox inbox(options, write_mail);

  const std::unique_ptr<PGconn, decltype(&PQfinish)> database(PQconnectdb(arguments[1]), &PQfinish);
  while (stopping == 0) {
    inbox.work(std::chrono::milliseconds(200));
    send_mails(database.get(), arguments[4]);
  }
  inbox.close();
  return 0;
} catch (const std::exception& error) {
  std::fprintf(stderr, "email_service: %s\n", error.what());  // The supervisor starts it again.
  return 1;
}
