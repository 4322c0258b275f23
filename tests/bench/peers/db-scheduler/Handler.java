// db-scheduler with a task that inserts one row. While the file `often` exists, it looks for due tasks every 10 ms.
import com.github.kagkarlsson.scheduler.Scheduler;
import com.github.kagkarlsson.scheduler.serializer.Serializer;
import com.github.kagkarlsson.scheduler.task.helper.Tasks;
import com.zaxxer.hikari.HikariDataSource;
import java.io.File;
import java.nio.charset.StandardCharsets;
import java.sql.SQLException;
import java.time.Duration;
import java.util.regex.Pattern;

public class Handler {
    static final int THREADS = 100;
    static final Pattern MEMBERS = Pattern.compile("\"number\":(\\d+),\"key\":\"([^\"]*)\"");

    static class Text implements Serializer {
        public byte[] serialize(Object data) {
            return data.toString().getBytes(StandardCharsets.UTF_8);
        }

        public <T> T deserialize(Class<T> type, byte[] data) {
            return type.cast(new String(data, StandardCharsets.UTF_8));
        }
    }

    static void handle(HikariDataSource pool, String order) {
        var members = MEMBERS.matcher(order).results().findFirst().orElseThrow();
        try (var session = pool.getConnection();
                var insert = session.prepareStatement("INSERT INTO effects (n, business_key) VALUES (?, ?)")) {
            insert.setLong(1, Long.parseLong(members.group(1)));
            insert.setString(2, members.group(2));
            insert.executeUpdate();
        } catch (SQLException error) {
            throw new IllegalStateException(error);
        }
    }

    public static void main(String[] arguments) throws Exception {
        var pool = new HikariDataSource();
        pool.setJdbcUrl("jdbc:mariadb://127.0.0.1:" + System.getenv("RELMQ_MYSQL_PORT")
                + "/relmq?allowPublicKeyRetrieval=true&sslMode=disable");
        pool.setUsername(System.getenv("RELMQ_MYSQL_USER"));
        pool.setPassword(System.getenv("RELMQ_MYSQL_PASSWORD"));
        pool.setMaximumPoolSize(THREADS);
        var task = Tasks.oneTime("effect", String.class).execute((due, context) -> handle(pool, due.getData()));
        // Threads and limits are those of the fastest run in the authors' benchmark. MariaDB gets no lock-and-fetch.
        var builder = Scheduler.create(pool, task).serializer(new Text()).alwaysPersistTimestampInUTC()
                .threads(THREADS).pollingInterval(Duration.ofMillis(250));
        try (var session = pool.getConnection()) {
            if (session.getMetaData().getDatabaseProductVersion().contains("MariaDB")) {
                builder.pollUsingFetch(2.0, 6.0);
            } else {
                builder.pollUsingLockAndFetch(2.0, 6.0);
            }
        }
        var scheduler = builder.build();
        scheduler.start();
        for (var often = new File("often");; Thread.sleep(10)) {
            if (often.exists()) {
                scheduler.triggerCheckForDueExecutions();
            }
        }
    }
}
