// Debezium Engine with an empty consumer, for ./dev bench embedded.
//
// It takes the same lines as embedded_service.cc, and gives the same answers. The records are
// Connect's own, which spares the engine their serialisation.
import io.debezium.embedded.Connect;
import io.debezium.engine.ChangeEvent;
import io.debezium.engine.DebeziumEngine;
import java.io.FileReader;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.List;
import java.util.Properties;
import java.util.Scanner;
import java.util.concurrent.CompletableFuture;
import org.apache.kafka.connect.source.SourceRecord;

public class EmptyConsumer
    implements DebeziumEngine.ChangeConsumer<ChangeEvent<SourceRecord, SourceRecord>> {
  private final long count;
  private final StringBuilder ages = new StringBuilder();
  private final CompletableFuture<String> answer = new CompletableFuture<>();
  private long handled;
  private long firstUs;

  EmptyConsumer(long count) {
    this.count = count;
  }

  @Override
  public void handleBatch(
      List<ChangeEvent<SourceRecord, SourceRecord>> events,
      DebeziumEngine.RecordCommitter<ChangeEvent<SourceRecord, SourceRecord>> committer)
      throws InterruptedException {
    long nowUs = ChronoUnit.MICROS.between(Instant.EPOCH, Instant.now());
    if (handled == 0) firstUs = nowUs;
    for (var event : events) {
      // A heartbeat's key is no text.
      if (event.value().key() instanceof String key) {
        handled++;
        if (Character.isDigit(key.charAt(0))) ages.append(' ').append(nowUs - Long.parseLong(key));
      }
      committer.markProcessed(event);
    }
    committer.markBatchFinished();
    if (handled == count) answer.complete(Long.toString(nowUs - firstUs) + ages);
  }

  private static String run(String file, long count) throws Exception {
    var properties = new Properties();
    try (var reader = new FileReader(file)) {
      properties.load(reader);
    }
    var consumer = new EmptyConsumer(count);
    DebeziumEngine.CompletionCallback onEnd =
        (success, message, error) ->
            consumer.answer.completeExceptionally(new IllegalStateException(message, error));
    var builder = DebeziumEngine.create(Connect.class).using(properties).using(onEnd);
    try (var engine = builder.notifying(consumer).build()) {
      new Thread(engine).start();
      return consumer.answer.get();
    }
  }

  public static void main(String[] arguments) {
    try (var input = new Scanner(System.in)) {
      while (input.hasNext()) System.out.println(run(input.next(), input.nextLong()));
    } catch (Exception error) {
      error.printStackTrace();
      System.exit(1);  // The engine's threads would keep the process alive.
    }
  }
}
