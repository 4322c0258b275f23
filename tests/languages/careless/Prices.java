package shop;

import jakarta.persistence.EntityManager;
import jakarta.servlet.http.HttpServletRequest;
import java.io.IOException;
import java.util.concurrent.atomic.AtomicReference;
import javax.sql.DataSource;
import org.springframework.boot.autoconfigure.condition.ConditionalOnProperty;
import org.springframework.context.ApplicationEventPublisher;
import org.springframework.context.event.EventListener;
import org.springframework.dao.DataAccessException;
import org.springframework.http.ResponseEntity;
import org.springframework.jdbc.core.simple.JdbcClient;
import org.springframework.jdbc.datasource.DelegatingDataSource;
import org.springframework.jdbc.support.JdbcTransactionManager;
import org.springframework.stereotype.Component;
import org.springframework.transaction.annotation.*;
import org.springframework.transaction.event.*;
import org.springframework.transaction.support.*;
import org.springframework.web.bind.annotation.*;

/** A service whose handler makes the mistake that the message's type names. See ../README.md. */
@RestController
record Prices(Relmq relmq, JdbcClient jdbc, EntityManager entities, TransactionTemplate inner,
              DataSource source, ApplicationEventPublisher events) {
    record Ordered(String place, Runnable send) {
        void sendIn(String here) {
            if (place.equals(here)) send.run();
        }
    }

    /** With LATE_LISTENERS=on, the application must not start. */
    @Component
    @ConditionalOnProperty("late.listeners")
    static class Late {
        Late(Prices reachesRelmq) {}

        @TransactionalEventListener
        @Transactional(propagation = Propagation.REQUIRES_NEW)
        public void inNewTransaction(Ordered event) {}

        @TransactionalEventListener(phase = TransactionPhase.AFTER_ROLLBACK)
        public void afterRollback(Ordered event) {}
    }

    @TransactionalEventListener
    @Relmq.SendsNothing
    public void harmless(Ordered event) {}

    @TransactionalEventListener(phase = TransactionPhase.BEFORE_COMMIT)
    public void inTime(Ordered event) {}

    /** The start cannot see these, because they reach Relmq only through the event. */
    @Component
    static class Listeners {
        @EventListener
        public void atOnce(Ordered event) { event.sendIn("@EventListener"); }

        @TransactionalEventListener(phase = TransactionPhase.BEFORE_COMMIT)
        public void beforeCommit(Ordered event) { event.sendIn("BEFORE_COMMIT"); }

        @TransactionalEventListener
        public void afterCommit(Ordered event) { event.sendIn("AFTER_COMMIT"); }

        @TransactionalEventListener(phase = TransactionPhase.AFTER_ROLLBACK)
        public void afterRollback(Ordered event) { event.sendIn("AFTER_ROLLBACK"); }

        @TransactionalEventListener(phase = TransactionPhase.AFTER_COMPLETION)
        public void afterCompletion(Ordered event) { event.sendIn("AFTER_COMPLETION"); }

        @TransactionalEventListener
        @Transactional(propagation = Propagation.REQUIRES_NEW)
        public void inNewTransaction(Ordered event) { event.sendIn("REQUIRES_NEW"); }
    }

    /** Sends from the place that the body names, and answers with the refusal, which Spring would only log. */
    @PostMapping("/sends")
    String sends(@RequestBody String place) {
        var result = new AtomicReference<>("not called");
        var event = new Ordered(place, () -> {
            try {
                relmq.send("route", place, 1);
                result.set("sent");
            } catch (RuntimeException refusal) {
                result.set(refusal.getMessage());
            }
        });

        var transaction = new TransactionTemplate(place.equals("another DataSource")
            ? new JdbcTransactionManager(new DelegatingDataSource(source)) : inner.getTransactionManager());
        transaction.setReadOnly(place.equals("readOnly"));
        transaction.executeWithoutResult(status -> {
            events.publishEvent(event);
            TransactionSynchronizationManager.registerSynchronization(new TransactionSynchronization() {
                @Override
                public void afterCommit() { event.sendIn("afterCommit()"); }
            });

            event.sendIn("readOnly");
            event.sendIn("another DataSource");
            if (place.equals("AFTER_ROLLBACK") || place.equals("readOnly")) status.setRollbackOnly();
        });
        return result.get();
    }

    @PostMapping("/drained")
    ResponseEntity<String> drained(HttpServletRequest request) throws IOException {
        request.getInputStream().readAllBytes();
        return onMessage(request);
    }

    @PostMapping("/outside")
    void outside() {
        relmq.send("route", "outside", 1);
    }

    @PostMapping("/messages/prices")
    ResponseEntity<String> onMessage(HttpServletRequest request) {
        return relmq.handle(request, Object.class, message -> {
            if (message.type().equals("ignores an error")) {
                try {
                    jdbc.sql("UPDATE products SET cents = 1 WHERE item = ?").param(message.key()).update();
                } catch (DataAccessException ignored) {
                    // the mistake
                }
            }
            entities.persist(new PriceHistory(message.key(), 1));

            switch (message.type()) {
                case "throws" -> throw new IOException(message.body().toString());
                case "needs a service" -> throw new Relmq.Unavailable("the bank is down");
                case "rolls back" -> inner.executeWithoutResult(status -> status.setRollbackOnly());
                case "sends 100% +" -> relmq.send("route", message.key(), message.body(),
                    new Relmq.SendOptions(message.type(), "events", message.id()));
                case "sends with null options" -> relmq.send("route", message.key(), 1,
                    new Relmq.SendOptions("paid", null, null));
                default -> {}
            }
        });
    }
}
