// Debezium's engine with a sink that works like the RabbitMQ sink of Debezium Server: it publishes a batch on one
// channel, waits for all confirms, and only then lets the engine store its position.
import com.rabbitmq.client.Channel;
import com.rabbitmq.client.ConnectionFactory;
import com.rabbitmq.client.MessageProperties;
import io.debezium.embedded.Connect;
import io.debezium.engine.DebeziumEngine;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.TimeoutException;
import org.apache.kafka.connect.source.SourceRecord;

public class Relay {
    static void send(Channel channel, List<SourceRecord> rows) throws InterruptedException {
        try {
            for (var row : rows) {
                if (row.value() instanceof String payload) {
                    Map<String, Object> headers = Map.of("id", row.headers().lastWithName("id").value());
                    var persistent = MessageProperties.MINIMAL_PERSISTENT_BASIC.builder().headers(headers).build();
                    channel.basicPublish(row.topic(), "", persistent, payload.getBytes(StandardCharsets.UTF_8));
                }
            }
            channel.waitForConfirmsOrDie(30_000);
        } catch (IOException | TimeoutException failure) {
            throw new IllegalStateException(failure);
        }
    }

    public static void main(String[] arguments) throws Exception {
        var settings = new Properties();
        settings.load(Relay.class.getResourceAsStream("/engine.properties"));
        boolean isMariaDb = arguments[0].equals("mariadb");
        settings.put("connector.class",
                     "io.debezium.connector." + (isMariaDb ? "mariadb.MariaDbConnector" : "mysql.MySqlConnector"));
        settings.put("database.ssl.mode", isMariaDb ? "disable" : "disabled");
        settings.put("driver.allowPublicKeyRetrieval", "true");
        settings.put("database.port", System.getenv("RELMQ_MYSQL_PORT"));
        settings.put("database.user", System.getenv("RELMQ_MYSQL_ADMIN_USER"));
        settings.put("database.password", System.getenv("RELMQ_MYSQL_ADMIN_PASSWORD"));
        var broker = new ConnectionFactory();
        broker.setUri(System.getenv("AMQP_URL"));
        var channel = broker.newConnection().createChannel();
        channel.confirmSelect();
        DebeziumEngine.create(Connect.class).using(settings).notifying((batch, position) -> {
            send(channel, batch.stream().map(event -> event.value()).toList());
            for (var event : batch) {
                position.markProcessed(event);
            }
            position.markBatchFinished();
        }).build().run();
        System.exit(1); // the engine returns only after a failure
    }
}
