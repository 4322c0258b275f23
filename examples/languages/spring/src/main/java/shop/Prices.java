package shop;

import static org.springframework.http.HttpStatus.NOT_FOUND;

import jakarta.persistence.EntityManager;
import jakarta.servlet.http.HttpServletRequest;
import org.springframework.http.ResponseEntity;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.web.bind.annotation.*;
import org.springframework.web.server.ResponseStatusException;

@RestController
public class Prices {
    public record Price(String item, int cents) {}

    private final Products products;
    private final EntityManager entities;
    private final Relmq relmq;

    Prices(Products products, EntityManager entities, Relmq relmq) {
        this.products = products;
        this.entities = entities;
        this.relmq = relmq;
    }

    @PostMapping("/prices")
    @Transactional(rollbackFor = Exception.class)
    public void setPrice(@RequestBody Price price) {
        Product product = products.findLockedByItem(price.item()) // the lock comes before the message
            .orElseThrow(() -> new ResponseStatusException(NOT_FOUND));
        product.setCents(price.cents());
        relmq.send("prices", price.item(), price, Relmq.SendOptions.ofType("price.changed"));
    }

    @PostMapping("/messages/prices")
    public ResponseEntity<String> onPrice(HttpServletRequest request) {
        return relmq.handle(request, Price.class, message -> {
            Price price = message.body();
            if (price.item() == null || price.cents() <= 0) {
                throw new Relmq.Reject("a price needs an item and cents above 0");
            }

            entities.persist(new PriceHistory(price.item(), price.cents()));
            relmq.send("announcements", message.key(), price);
        });
    }
}
