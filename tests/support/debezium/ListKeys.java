// Prints each key of Debezium's connector and transforms: its name, default and allowed words.
import io.debezium.config.Field;
import io.debezium.connector.postgresql.PostgresConnector;
import io.debezium.connector.postgresql.PostgresConnectorConfig;
import io.debezium.connector.postgresql.transforms.DecodeLogicalDecodingMessageContent;
import io.debezium.transforms.outbox.EventRouter;
import io.debezium.transforms.outbox.EventRouterConfigDefinition;
import io.debezium.transforms.tracing.ActivateTracingSpan;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.TreeSet;
import org.apache.kafka.common.config.ConfigDef;

public class ListKeys {
  private static final Map<String, String> KEYS = new TreeMap<>();

  public static void main(String[] arguments) throws IllegalAccessException {
    addFields("", PostgresConnectorConfig.class);
    addFields("transforms.outbox.", EventRouterConfigDefinition.class);
    // The router passes its whole configuration to this transform.
    addFields("transforms.outbox.", ActivateTracingSpan.class);
    add("", new PostgresConnector().config());
    add("transforms.outbox.", new EventRouter<>().config());
    add("transforms.decode.", new DecodeLogicalDecodingMessageContent<>().config());
    System.out.println(new PostgresConnector().version());
    KEYS.forEach((name, rest) -> System.out.println((name + "\t" + rest).strip()));
  }

  // A ConfigDef lacks the allowed words, and some keys that Debezium reads.
  private static void addFields(String prefix, Class<?> owner) throws IllegalAccessException {
    for (var member : owner.getFields()) {
      if (member.getType() != Field.class) continue;
      var field = (Field) member.get(null);
      var words = new TreeSet<String>();
      if (field.allowedValues() != null) field.allowedValues().forEach(w -> words.add("" + w));
      String standard = Objects.toString(field.defaultValueAsString(), "");
      KEYS.putIfAbsent(prefix + field.name(), standard + "\t" + String.join(" ", words));
    }
  }

  private static void add(String prefix, ConfigDef definition) {
    for (ConfigDef.ConfigKey key : definition.configKeys().values()) {
      String standard = key.hasDefault() ? Objects.toString(key.defaultValue, "") : "";
      KEYS.putIfAbsent(prefix + key.name, standard);
    }
  }
}
