// relmq for Spring Boot: send() writes a message, and handle() answers the request of a queue with a function.
// Copy this file into your service, and change only the name of the package.
package shop;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.springframework.transaction.TransactionDefinition.PROPAGATION_REQUIRES_NEW;
import static org.springframework.util.StringUtils.hasLength;

import jakarta.servlet.http.HttpServletRequest;
import java.sql.SQLException;
import java.util.*;
import org.slf4j.LoggerFactory;
import org.springframework.http.*;
import org.springframework.jdbc.core.simple.JdbcClient;
import org.springframework.stereotype.Component;
import org.springframework.transaction.*;
import org.springframework.transaction.annotation.*;
import org.springframework.transaction.interceptor.TransactionAspectSupport;
import org.springframework.transaction.support.DefaultTransactionDefinition;
import org.springframework.util.StringUtils;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.DeserializationFeature;
import tools.jackson.databind.ObjectMapper;
import tools.jackson.databind.exc.InvalidDefinitionException;

/** JdbcClient uses the connection of the current transaction, also that of JPA. */
@Component
public class Relmq {
    // A value is NULL, out of range, malformed or too long, or fails a CHECK.
    private static final Set<Integer> BAD_DATA = Set.of(1048, 1264, 1265, 1292, 1366, 1406, 3140, 3819, 4025);
    // The server is full or at a limit, is read-only or not ready, or has ended the session.
    private static final Set<Integer> UNAVAILABLE =
        Set.of(1021, 1114, 1226, 1047, 1290, 1792, 1836, 3032, 3100, 1053, 1927, 3169, 4031);

    public record Message<T>(String id, String type, String key, T body) {}

    /** The optional columns of a message; "" leaves one out. With an exchange, the queue is the routing key. */
    public record SendOptions(String type, String exchange, String id) {
        public SendOptions {
            type = Objects.toString(type, "");
            exchange = Objects.toString(exchange, "");
        }

        public static SendOptions ofType(String type) { return new SendOptions(type, "", ""); }
    }

    public interface Work<T> {
        void run(Message<T> message) throws Exception;
    }

    /** The data is bad. The answer is 422, and relmq parks the message with this reason. */
    @SuppressWarnings("serial")
    public static class Reject extends RuntimeException {
        public Reject(String reason) { super(reason); }
    }

    /** A service is down. The answer is 503, and the message waits. */
    @SuppressWarnings("serial")
    public static class Unavailable extends RuntimeException {
        public Unavailable(String reason) { super(reason); }
    }

    private final JdbcClient jdbc;
    private final ObjectMapper json;
    private final PlatformTransactionManager transactions;

    Relmq(JdbcClient jdbc, ObjectMapper json, PlatformTransactionManager transactions) {
        this.jdbc = jdbc;
        this.json = json;
        this.transactions = transactions;
    }

    /** Writes a message, which relmq sends if the transaction commits. To keep a key's order, lock its row first. */
    @Transactional(propagation = Propagation.MANDATORY)
    public void send(String queue, String key, Object body) {
        send(queue, key, body, SendOptions.ofType(""));
    }

    @Transactional(propagation = Propagation.MANDATORY)
    public void send(String queue, String key, Object body, SendOptions options) {
        // The delayed UPDATEs of JPA must take their locks before the message gets its place.
        TransactionAspectSupport.currentTransactionStatus().flush();

        jdbc.sql("INSERT INTO message_outbox (exchange, routing_key, business_key, type, content_type, payload, msg_id)"
                + " VALUES (:exchange, :queue, :key, :type, 'application/json', :payload, "
                + (hasLength(options.id()) ? ":id)" : "DEFAULT)"))
            .param("exchange", options.exchange()).param("queue", queue).param("key", key).param("type", options.type())
            .param("payload", json.writeValueAsBytes(body)).param("id", options.id()).update();
    }

    /** Answers a request, so that work takes effect once for each message. It runs in a new transaction. */
    public <T> ResponseEntity<String> handle(HttpServletRequest request, Class<T> bodyClass, Work<T> work) {
        try {
            runOnce(request, bodyClass, work);
            return ResponseEntity.noContent().build();
        } catch (Throwable error) {
            int status = statusOf(error);
            String reason = reasonOf(error);
            LoggerFactory.getLogger(Relmq.class).error("message {}: {}: {}", request.getHeader("X-Relmq-Id"), status,
                reason, status == 500 ? error : null);
            return ResponseEntity.status(status).contentType(new MediaType(MediaType.TEXT_PLAIN, UTF_8)).body(reason);
        }
    }

    /** Claims the message, runs work unless the message is a copy, and commits. On an error it rolls back. */
    private <T> void runOnce(HttpServletRequest request, Class<T> bodyClass, Work<T> work) throws Exception {
        String inbox = request.getHeader("X-Relmq-Inbox"), id = request.getHeader("X-Relmq-Inbox-Id");
        if (!hasLength(inbox) || !hasLength(id)) {
            throw new IllegalStateException(
                "the request lacks X-Relmq-Inbox or X-Relmq-Inbox-Id: let every proxy pass these headers");
        }
        byte[] payload = request.getInputStream().readAllBytes();

        TransactionStatus transaction = begin();
        try {
            int rows = jdbc.sql("""
                INSERT INTO message_inbox (consumer, msg_id) VALUES (?, ?)
                ON DUPLICATE KEY UPDATE attempts = attempts + 1""").params(inbox, id).update();
            if (rows == 1) {
                // A deadlock rolls back the claim. If work ignores that error, the release of the savepoint fails.
                jdbc.sql("SAVEPOINT relmq_claim").update();
                work.run(new Message<>(header(request, "Id"), header(request, "Type"), header(request, "Key"),
                    decode(payload, bodyClass)));
                jdbc.sql("RELEASE SAVEPOINT relmq_claim").update();
            }
        } catch (Throwable error) {
            rollBack(transaction, error);
            throw error;
        }
        transactions.commit(transaction); // throws if work has marked the transaction as rollback-only
    }

    private TransactionStatus begin() {
        try {
            return transactions.getTransaction(new DefaultTransactionDefinition(PROPAGATION_REQUIRES_NEW));
        } catch (CannotCreateTransactionException error) {
            throw new Unavailable("cannot connect to the database: " + reasonOf(error));
        }
    }

    private void rollBack(TransactionStatus transaction, Throwable cause) {
        try {
            transactions.rollback(transaction);
        } catch (RuntimeException _) {
            throw new Unavailable("lost the connection to the database: " + reasonOf(cause));
        }
    }

    private static String header(HttpServletRequest request, String name) {
        return StringUtils.uriDecode(Objects.toString(request.getHeader("X-Relmq-" + name), ""), UTF_8);
    }

    private <T> T decode(byte[] payload, Class<T> bodyClass) {
        try {
            // By default Jackson would turn 12.99 into the int 12.
            T body = json.readerFor(bodyClass).without(DeserializationFeature.ACCEPT_FLOAT_AS_INT).readValue(payload);
            return Optional.ofNullable(body).orElseThrow(() -> new Reject("cannot decode the body: it is null"));
        } catch (InvalidDefinitionException error) {
            throw error; // the class is at fault, not the message
        } catch (JacksonException error) {
            throw new Reject("cannot decode the body: " + error.getOriginalMessage());
        }
    }

    private static int statusOf(Throwable error) {
        for (Throwable cause = error; cause != null; cause = cause.getCause()) {
            int number = cause instanceof SQLException sql ? sql.getErrorCode() : 0;
            boolean isLost = cause instanceof SQLException sql && String.valueOf(sql.getSQLState()).startsWith("08");
            if (cause instanceof Reject || BAD_DATA.contains(number)) return 422;
            if (cause instanceof Unavailable || isLost || UNAVAILABLE.contains(number)) return 503;
        }
        return 500;
    }

    /** The first line of the root cause, without the statement and URLs, which may hold a password or a token. */
    private static String reasonOf(Throwable error) {
        Throwable cause = error;
        for (Throwable inner = error; inner != null; inner = inner.getCause()) {
            // The driver's words tell more than the socket's error below them.
            if (inner instanceof SQLException || !(cause instanceof SQLException)) cause = inner;
        }

        String line = Objects.toString(cause.getMessage(), "").lines().findFirst().orElse("");
        if (!(cause instanceof Reject || cause instanceof Unavailable)) {
            line = cause.getClass().getSimpleName() + ": " + line;
        }
        return "%.500s".formatted(line.replaceAll("(://|\\?[^\\s=]+=)\\S+", "$1..."));
    }
}
