// An application whose outbox is a Hibernate entity. See writer.py for the commands that it reads.

import jakarta.persistence.Entity;
import jakarta.persistence.EnumType;
import jakarta.persistence.Enumerated;
import jakarta.persistence.GeneratedValue;
import jakarta.persistence.Id;
import java.time.Instant;
import java.util.List;
import java.util.Scanner;
import org.hibernate.Session;
import org.hibernate.annotations.CreationTimestamp;
import org.hibernate.cfg.Configuration;

public class HibernateWriter {
  public enum Status { PENDING, SENT }

  @Entity(name = "OutboxEvent")
  public static class OutboxEvent {
    // By default, each process takes 50 ids at a time from a sequence.
    @Id @GeneratedValue Long id;
    String aggregateId;
    String eventType = "OrderChanged";
    String payload;
    @CreationTimestamp Instant createdAt;
    @Enumerated(EnumType.STRING) Status status = Status.PENDING;
  }

  static void write(Session session, String key, List<String> payloads) {
    for (String payload : payloads) {
      var event = new OutboxEvent();
      event.aggregateId = key;
      event.payload = payload;
      session.persist(event);
    }
  }

  static void poll(Session session) {
    session.createQuery("from OutboxEvent where status = :status", OutboxEvent.class)
        .setParameter("status", Status.PENDING)
        .getResultList()
        .forEach(event -> event.status = Status.SENT);
  }

  public static void main(String[] arguments) {
    var configuration = new Configuration()
        .addAnnotatedClass(OutboxEvent.class)
        .setProperty("hibernate.connection.url", "jdbc:" + arguments[0]);
    try (var factory = configuration.buildSessionFactory(); var input = new Scanner(System.in)) {
      while (input.hasNextLine()) {
        var words = List.of(input.nextLine().split(" "));
        switch (words.get(0)) {
          case "create" -> factory.getSchemaManager().create(false);
          case "write" -> factory.inTransaction(
              session -> write(session, words.get(1), words.subList(2, words.size())));
          case "poll" -> factory.inTransaction(HibernateWriter::poll);
          default -> throw new IllegalArgumentException(words.get(0));
        }
        System.out.println("done");
      }
    }
  }
}
