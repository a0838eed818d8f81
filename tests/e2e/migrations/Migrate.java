import org.flywaydb.core.Flyway;

/** Runs Flyway with its default settings. The arguments are the URL, the user and a folder. */
public class Migrate {
  public static void main(String[] arguments) {
    Flyway.configure()
        .dataSource(arguments[0], arguments[1], "")
        .locations("filesystem:" + arguments[2])
        .load()
        .migrate();
  }
}
