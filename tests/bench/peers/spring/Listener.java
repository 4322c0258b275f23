// A Spring AMQP listener that posts each message to a service, and acks when the method returns. With --inbox=true it
// skips the ids in its inbox table, and adds each id after the call.
import java.io.IOException;
import java.net.URI;
import org.apache.hc.client5.http.classic.HttpClient;
import org.apache.hc.client5.http.classic.methods.HttpPost;
import org.apache.hc.client5.http.impl.classic.BasicHttpClientResponseHandler;
import org.apache.hc.client5.http.impl.classic.HttpClients;
import org.apache.hc.client5.http.impl.io.PoolingHttpClientConnectionManagerBuilder;
import org.apache.hc.core5.http.ContentType;
import org.apache.hc.core5.http.io.entity.ByteArrayEntity;
import org.apache.hc.core5.pool.PoolConcurrencyPolicy;
import org.springframework.amqp.core.Message;
import org.springframework.amqp.rabbit.annotation.RabbitListener;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.jdbc.core.JdbcTemplate;

@EnableAutoConfiguration
public class Listener {
    private final JdbcTemplate database;
    private final HttpClient http;
    private final URI url;
    private final boolean inbox;

    Listener(JdbcTemplate database, @Value("${url}") URI url, @Value("${calls}") int calls,
            @Value("${inbox}") boolean inbox) {
        this.database = database;
        this.url = url;
        this.inbox = inbox;
        this.http = HttpClients.createMinimal(PoolingHttpClientConnectionManagerBuilder.create()
                .setPoolConcurrencyPolicy(PoolConcurrencyPolicy.LAX).setMaxConnPerRoute(calls).build());
    }

    @RabbitListener(queues = "relmq.bench")
    public void call(Message message) throws IOException {
        String id = message.getMessageProperties().getMessageId();
        if (inbox && !database.queryForList("SELECT 1 FROM bench_inbox WHERE id = ?", Integer.class, id).isEmpty()) {
            return;
        }
        var request = new HttpPost(url);
        request.setHeader("Idempotency-Key", id);
        request.setEntity(new ByteArrayEntity(message.getBody(), ContentType.APPLICATION_JSON));
        http.execute(request, new BasicHttpClientResponseHandler()); // throws unless the status is 2xx
        if (inbox) {
            database.update("INSERT IGNORE INTO bench_inbox (id) VALUES (?)", id);
        }
    }

    public static void main(String[] arguments) {
        SpringApplication.run(Listener.class, arguments);
    }
}
