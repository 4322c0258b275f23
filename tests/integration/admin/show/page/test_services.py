"""The rows and arrows of other services in Chromium. The screenshots stay in the build's folder `page`."""

from tests.integration.admin.show.serve import test_services as services
from tests.rig import BUILD

from .browser import Browser

NAME = "stock <u>" + "warehouse" * 5


class Page(services.Pair):
    def test_rows_arrows_and_a_trace_fit_each_screen(self):
        self.config["services"][1]["name"] = NAME
        self.config["services"].append({"name": "billing", "url": f"http://127.0.0.1:{self.dead_port}"})
        self.stock.sql("INSERT INTO effects (n) VALUES (2)")
        self.entry["max_attempts"] = 1
        self.at_stock("relmq-consumer")
        self.at_stock("relmq-publisher")
        self.publish([1, 2])
        self.sql("INSERT INTO message_outbox (routing_key, payload) VALUES ('billing.<u>', '')")
        self.serve()
        (BUILD / "page").mkdir(exist_ok=True)
        browser = Browser(BUILD / "page", self)
        browser.open(f"http://anna:{self.page_password}@127.0.0.1:{self.port}/style.css")
        self.until(lambda: browser.open(f"http://127.0.0.1:{self.port}/") or browser.texts(".arrow p"),
                   ["0 waiting · 1 parked", "1 in the outbox · queue not known", "1 waiting"])
        self.assertEqual(browser.texts(".box"), ["shop", NAME, "others", NAME, "shop"])
        browser.check("services")
        browser.open(f"http://127.0.0.1:{self.port}/trace?id=m1")
        browser.check("services-trace")

    def test_the_advice_of_another_service_is_a_sentence_with_nothing_to_paste(self):
        self.at_stock("relmq-publisher")
        self.stock.sql("INSERT INTO message_outbox (msg_id, routing_key, payload) VALUES ('stray', 'nowhere', '')")
        self.serve()
        advice = "add it to consumer.queues and run relmq setup at that service, or set up the service that consumes it"
        self.until(lambda: advice in self.get("/").text)

        (line,) = [line for line in self.relmq("trace", "stray").splitlines() if advice in line]
        self.assertNotRegex(line, r"`|--config|\[")
