import java.sql.DriverManager;
import java.sql.SQLException;

/** Stores an order and its event in one transaction: Producer.java TOTAL TRACEPARENT. */
public class Producer {
  public static void main(String[] args) throws SQLException {
    int total = Integer.parseInt(args[0]);
    try (var database = DriverManager.getConnection("jdbc:" + System.getenv("DATABASE_URL"));
        var insert = database.prepareStatement("INSERT INTO orders (total) VALUES (?) RETURNING id");
        var emit = database.prepareStatement("""
            SELECT outrider.emit('OrderPlaced', ?, ?::jsonb,
                                 headers => jsonb_build_object('traceparent', ?))""")) {
      database.setAutoCommit(false);
      insert.setInt(1, total);
      var order = insert.executeQuery();
      order.next();
      emit.setLong(1, order.getLong("id"));
      emit.setString(2, "{\"total\": " + total + "}");
      emit.setString(3, args[1]);
      emit.execute();
      database.commit();
    }
  }
}
