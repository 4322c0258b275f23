// namastack's outbox with a handler that inserts one row.
import io.namastack.outbox.annotation.OutboxHandler;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.jdbc.core.JdbcTemplate;

@EnableAutoConfiguration
public class Handler {
    public record Order(long number, String key, String text) {}

    private final JdbcTemplate database;

    Handler(JdbcTemplate database) {
        this.database = database;
    }

    @OutboxHandler
    public void handle(Order order) {
        database.update("INSERT INTO effects (n, business_key) VALUES (?, ?)", order.number(), order.key());
    }

    public static void main(String[] arguments) {
        SpringApplication.run(Handler.class);
    }
}
