// relmq for Spring Boot: send() writes a message, and handle() answers the request of a queue with a function.
// Copy this file into your service, and change only the name of the package. It uses the token in RELMQ_TOKEN.
package shop;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.springframework.core.annotation.AnnotatedElementUtils.findMergedAnnotation;
import static org.springframework.transaction.TransactionDefinition.PROPAGATION_MANDATORY;
import static org.springframework.transaction.TransactionDefinition.PROPAGATION_REQUIRES_NEW;
import static org.springframework.util.StringUtils.hasLength;

import jakarta.servlet.http.HttpServletRequest;
import java.lang.annotation.*;
import java.lang.reflect.Method;
import java.security.MessageDigest;
import java.sql.SQLException;
import java.util.*;
import javax.sql.DataSource;
import org.slf4j.LoggerFactory;
import org.springframework.aop.framework.autoproxy.AutoProxyUtils;
import org.springframework.beans.BeanWrapperImpl;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.dao.DuplicateKeyException;
import org.springframework.http.*;
import org.springframework.jdbc.core.simple.JdbcClient;
import org.springframework.stereotype.Component;
import org.springframework.transaction.*;
import org.springframework.transaction.event.*;
import org.springframework.transaction.support.*;
import org.springframework.util.ReflectionUtils;
import org.springframework.util.StringUtils;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.DeserializationFeature;
import tools.jackson.databind.ObjectMapper;
import tools.jackson.databind.exc.InvalidDefinitionException;

/** Works in the transactions of the primary transaction manager, whose database must have relmq's tables. */
@Component
public class Relmq implements SmartInitializingSingleton {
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

    /** Marks a listener that runs after the transaction, and that never calls send(), not even through other beans. */
    @Retention(RetentionPolicy.RUNTIME)
    @Target(ElementType.METHOD)
    public @interface SendsNothing {}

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

    /** The request lacks the service's token. The answer is 401, and the message waits. */
    @SuppressWarnings("serial")
    private static class Unauthorized extends Unavailable {
        Unauthorized(String reason) { super(reason); }
    }

    private final JdbcClient jdbc;
    private final ObjectMapper json;
    private final PlatformTransactionManager transactions;
    private final ConfigurableListableBeanFactory beans;
    private final byte[] token;

    Relmq(ObjectMapper json, PlatformTransactionManager transactions, ConfigurableListableBeanFactory beans,
          @Value("${relmq.token:}") String token) {
        // An injected JdbcClient may have another DataSource, and would then write outside the transaction.
        var manager = new BeanWrapperImpl(transactions);
        if (!manager.isReadableProperty("dataSource") || manager.getPropertyValue("dataSource") == null) {
            throw new IllegalStateException("Relmq needs the transaction manager of a DataSource: add a @Qualifier");
        }

        this.jdbc = JdbcClient.create((DataSource) manager.getPropertyValue("dataSource"));
        this.json = json;
        this.transactions = transactions;
        this.beans = beans;
        this.token = token.strip().getBytes(UTF_8);
    }

    /** Stops the start if a listener could send after the commit, when Spring would only log the refusal of send(). */
    @Override
    public void afterSingletonsInstantiated() {
        var senders = new ArrayList<>(List.of(beans.getBeanNamesForType(Relmq.class)));
        var listeners = new TreeSet<String>();
        for (int i = 0; i < senders.size(); i++) {
            Arrays.stream(beans.getDependentBeans(senders.get(i)))
                .filter(name -> beans.containsBean(name) && !senders.contains(name)).forEach(senders::add);
            Class<?> type = AutoProxyUtils.determineTargetClass(beans, senders.get(i));
            if (type == null) continue;
            for (Method method : ReflectionUtils.getUniqueDeclaredMethods(type, Relmq::maySendLate)) {
                listeners.add(method.getDeclaringClass().getSimpleName() + "." + method.getName() + "()");
            }
        }

        if (!listeners.isEmpty()) {
            throw new IllegalStateException("these listeners can reach send() after the end of the transaction: "
                + listeners + ": use @EventListener, or mark one that never sends with @Relmq.SendsNothing");
        }
    }

    private static boolean maySendLate(Method method) {
        var listener = findMergedAnnotation(method, TransactionalEventListener.class);
        return listener != null && listener.phase() != TransactionPhase.BEFORE_COMMIT
            && findMergedAnnotation(method, SendsNothing.class) == null;
    }

    /** Writes a message, which relmq sends if the transaction commits. To keep a key's order, lock its row first. */
    public void send(String queue, String key, Object body) {
        send(queue, key, body, SendOptions.ofType(""));
    }

    public void send(String queue, String key, Object body, SendOptions options) {
        if (isAfterTransaction()) {
            throw new IllegalTransactionStateException(
                "send() comes after the end of the transaction: call it before the commit, as from an @EventListener");
        }

        var current = new TransactionTemplate(transactions, new DefaultTransactionDefinition(PROPAGATION_MANDATORY));
        current.executeWithoutResult(transaction -> {
            if (TransactionSynchronizationManager.isCurrentTransactionReadOnly()) {
                throw new IllegalTransactionStateException("send() needs a transaction that writes: remove readOnly");
            }
            transaction.flush(); // the delayed UPDATEs of JPA must take their locks before the message gets its place

            jdbc.sql("INSERT INTO message_outbox (exchange, routing_key, business_key, type, content_type, payload,"
                    + " msg_id) VALUES (:exchange, :queue, :key, :type, 'application/json', :payload, "
                    + (hasLength(options.id()) ? ":id)" : "DEFAULT)"))
                .param("exchange", options.exchange()).param("queue", queue).param("key", key)
                .param("type", options.type()).param("payload", json.writeValueAsBytes(body)).param("id", options.id())
                .update();
        });
    }

    /** While Spring calls the listeners of an ended transaction, it still shows that transaction as active. */
    private static boolean isAfterTransaction() {
        return StackWalker.getInstance().walk(frames -> frames.anyMatch(frame ->
            frame.getClassName().equals(TransactionSynchronizationUtils.class.getName())
                && frame.getMethodName().startsWith("invokeAfter")));
    }

    /** Answers a request, so that work takes effect once for each message. It runs in a new transaction. */
    public <T> ResponseEntity<String> handle(HttpServletRequest request, Class<T> bodyClass, Work<T> work) {
        try {
            checkCaller(request);
            runOnce(request, bodyClass, work);
            return answer(request, 200, "done", "");
        } catch (Throwable error) {
            int status = statusOf(error);
            String reason = reasonOf(error);
            LoggerFactory.getLogger(Relmq.class).error("message {}: {}: {}", request.getHeader("X-Relmq-Id"), status,
                reason, status == 500 ? error : null);
            return answer(request, status, status == 422 ? "reject" : "retry", reason);
        }
    }

    /** Lets only a relmq with the token pass. While the token is renewed, the request has the old and the new one. */
    private void checkCaller(HttpServletRequest request) {
        if (token.length == 0) throw new Unauthorized("the service has no token: set its variable RELMQ_TOKEN");
        String[] offered = Objects.toString(request.getHeader("Relmq-Token"), "").split(",");
        if (Arrays.stream(offered).noneMatch(each -> MessageDigest.isEqual(each.strip().getBytes(UTF_8), token))) {
            throw new Unauthorized(
                "the header Relmq-Token lacks the service's RELMQ_TOKEN: put it into the headers_file");
        }

        // Without the first header, relmq would take any 2xx for done, also one that does not come from this file.
        for (String name : List.of("X-Relmq-Verdict", "X-Relmq-Inbox", "X-Relmq-Inbox-Id")) {
            if (!hasLength(request.getHeader(name))) {
                throw new Unavailable("the request lacks " + name
                    + ": give the handler \"verdict\": \"required\", and let every proxy pass relmq's headers");
            }
        }
    }

    /** Claims the message, runs work unless the message is a copy, and commits. On an error it rolls back. */
    private <T> void runOnce(HttpServletRequest request, Class<T> bodyClass, Work<T> work) throws Exception {
        byte[] payload = request.getInputStream().readAllBytes();
        if (payload.length < request.getContentLengthLong()) {
            throw new Unavailable("a part of the body is missing: let no filter read it");
        }

        TransactionStatus transaction = begin();
        try {
            if (claim(request)) {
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

    /** False: an earlier call has committed this message. */
    private boolean claim(HttpServletRequest request) {
        try {
            jdbc.sql("INSERT INTO message_inbox (consumer, msg_id) VALUES (?, ?)")
                .params(request.getHeader("X-Relmq-Inbox"), request.getHeader("X-Relmq-Inbox-Id")).update();
            return true;
        } catch (DuplicateKeyException _) {
            return false;
        }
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

    private ResponseEntity<String> answer(HttpServletRequest request, int status, String verdict, String reason) {
        String id = Objects.toString(request.getHeader("X-Relmq-Inbox-Id"), "");
        return ResponseEntity.status(status).contentType(new MediaType(MediaType.APPLICATION_JSON, UTF_8))
            .body(json.writeValueAsString(Map.of("verdict", verdict, "inbox_id", id, "reason", reason)));
    }

    private static int statusOf(Throwable error) {
        if (error instanceof Unauthorized) return 401;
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
