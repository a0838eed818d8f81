import java.nio.charset.StandardCharsets;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/** Writes one invoice for each order, however often its event arrives: Consumer.java TOPIC GROUP. */
public class Consumer {
  public static void main(String[] args) throws SQLException {
    String topic = args[0];
    String group = args[1];
    Map<String, Object> settings = Map.of(
        "bootstrap.servers", System.getenv("KAFKA_BROKERS"),
        "group.id", group,
        "auto.offset.reset", "earliest",
        "enable.auto.commit", false,
        "isolation.level", "read_committed");
    try (var kafka = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        var database = DriverManager.getConnection("jdbc:" + System.getenv("DATABASE_URL"));
        var claim = database.prepareStatement(
            "SELECT outrider.claim_event(?, ?, ?, convert_to(?, 'UTF8'), convert_to(?, 'UTF8'))");
        var invoice = database.prepareStatement(
            "INSERT INTO invoices VALUES (?, (?::jsonb ->> 'total')::integer, ?)")) {
      database.setAutoCommit(false);
      kafka.subscribe(List.of(topic));
      while (true) {
        for (var record : kafka.poll(Duration.ofSeconds(1))) {
          claim.setString(1, group);
          claim.setString(2, header(record, "id"));
          claim.setString(3, record.topic());
          claim.setString(4, record.key());
          claim.setString(5, record.value());
          var answer = claim.executeQuery();
          if (answer.next() && answer.getBoolean(1)) {
            invoice.setLong(1, Long.parseLong(record.key()));
            invoice.setString(2, record.value());
            invoice.setString(3, header(record, "traceparent"));
            invoice.executeUpdate();
          }
          database.commit();
        }
        // The offsets follow the database's commits, so a crash never loses an event.
        kafka.commitAsync();
      }
    }
  }

  static String header(ConsumerRecord<?, ?> record, String name) {
    var header = record.headers().lastHeader(name);
    if (header == null || header.value() == null) return null;
    return new String(header.value(), StandardCharsets.UTF_8);
  }
}
