package shop;

import jakarta.persistence.EntityManager;
import jakarta.servlet.http.HttpServletRequest;
import java.io.IOException;
import org.springframework.dao.DataAccessException;
import org.springframework.http.ResponseEntity;
import org.springframework.jdbc.core.simple.JdbcClient;
import org.springframework.transaction.support.TransactionTemplate;
import org.springframework.web.bind.annotation.*;

/** A service whose handler makes the mistake that the message's type names. See ../README.md. */
@RestController
record Prices(Relmq relmq, JdbcClient jdbc, EntityManager entities, TransactionTemplate inner) {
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
