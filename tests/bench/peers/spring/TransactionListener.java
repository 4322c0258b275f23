// A Spring AMQP listener with one transaction for each message: the id goes into an inbox table, and an UPDATE and an
// INSERT follow unless the id was there. The message is acked when the method returns.
import java.nio.charset.StandardCharsets;
import org.springframework.amqp.core.Message;
import org.springframework.amqp.rabbit.annotation.RabbitListener;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.transaction.support.TransactionTemplate;

@EnableAutoConfiguration
public class TransactionListener {
    private final JdbcTemplate database;
    private final TransactionTemplate transaction;

    TransactionListener(JdbcTemplate database, TransactionTemplate transaction) {
        this.database = database;
        this.transaction = transaction;
    }

    @RabbitListener(queues = "${RELMQ_BENCH_QUEUE:relmq.bench}")
    public void handle(Message message) {
        String id = message.getMessageProperties().getMessageId();
        String key = message.getMessageProperties().getHeader("x-relmq-key");
        String body = new String(message.getBody(), StandardCharsets.UTF_8);
        long n = Long.parseLong(body.substring(body.indexOf(':') + 1, body.indexOf(',')).trim());
        transaction.executeWithoutResult(status -> {
            if (database.update("INSERT IGNORE INTO bench_inbox (id) VALUES (?)", id) == 1) {
                database.update("UPDATE bench_total SET total = total + 1 WHERE name = ?", key);
                database.update("INSERT INTO bench_effect (n, business_key, at) VALUES (?, ?, NOW(6))", n, key);
            }
        });
    }

    public static void main(String[] arguments) {
        SpringApplication.run(TransactionListener.class, arguments);
    }
}
