"""The actions of the page, with the grants that the manual lists for them."""

import base64
import html
import re
import urllib.parse

from .harness import procedure
from .shop import CONSUMER, HOLDING, MAIL, ORDERS, Shop, WithoutBroker, queue

LOGIN = {"Authorization": "Basic " + base64.b64encode(b"anna:sesame").decode()}
DONE = "2"  # message_action.state


class Page(Shop):
    def begin(self, *others, **keys):
        self.consume(queue(ORDERS, **keys), *others)
        self.configure(publisher={"retry_delays": ["1h"]})
        self.install()
        self.launch()

        (self.folder / "serve.password").write_text("sesame")
        self.configure(serve={"actions": True, "password_file": "serve.password", "cache": "0s"})
        self.await_page(self.start("relmq", "serve", **self.login("page with actions")))

    def submit(self, page, to):
        """Sends the form of a page with a reason, and returns the answer."""
        shown = self.get(page, **LOGIN)
        self.expect(page, shown.status, 200)
        fields = re.findall("type='hidden' name='(.*?)' value='(.*?)'", shown.text)
        form = {name: html.unescape(value) for name, value in fields} | {"why": "mended"}

        headers = {"Origin": f"http://127.0.0.1:{self.port}", "Content-Type": "application/x-www-form-urlencoded"}
        answer = self.get(to, "POST", urllib.parse.urlencode(form), **LOGIN, **headers)
        self.expect(to, answer.status, 303)
        return answer

    def act(self, action):
        """Confirms the preview of an action, and records how the action ends."""
        location = self.submit(f"/preview?all=1&do={action}", "/act").getheader("Location", "")
        self.assertRegex(location, r"^action\?id=\d+$")
        record = f"FROM message_action WHERE id = {location.partition('=')[2]}"
        self.until_sql(f"SELECT state > 1 {record}", 1)

        self.outputs.append(f"{action}: {self.sql(f'SELECT result {record}')}")
        self.expect(f"state of {action}", self.sql(f"SELECT state {record}"), DONE)

    @procedure
    def test_drop_some_parked_messages_and_replay_the_others(self):
        self.begin()
        self.park("first", 3)
        self.park("second", 2)
        self.mend_handlers()

        self.act(f"drop&queue={ORDERS}&search=second")
        self.expect_parked("first 1-3")
        self.act(f"replay&queue={ORDERS}")
        self.expect_effects({ORDERS: "first 1-3"}, key="first")
        self.expect_parked("")

    @procedure
    def test_retry_and_redirect_rows_of_the_outbox(self):
        self.begin()
        self.write("refused", 1, MAIL)
        self.write("misspelt", 1, "odrers", key="ben")
        self.until_sql("SELECT COUNT(*) FROM message_outbox WHERE status = 2", 2)

        self.act(f"redirect&exchange=&routing_key=odrers&to_exchange=&to_routing_key={ORDERS}")
        self.consume(queue(ORDERS), queue(MAIL))
        self.install()
        self.restart()
        self.act("retry")
        self.settle("ben")
        self.expect_effects({ORDERS: "misspelt 1", MAIL: "refused 1"})

    @procedure
    def test_pause_and_resume(self):
        self.begin(queue(MAIL))
        self.settle()
        self.act(f"pause&queue={ORDERS}")
        self.restart(CONSUMER)  # unlike the command, the page does not wait until the consumers have stopped
        self.write("paused", 20)
        self.write("mail", 1, MAIL)
        self.until(lambda: MAIL in self.effects())
        self.expect("effects in the pause", self.effects(), {MAIL: "mail 1"})

        self.act(f"resume&queue={ORDERS}")
        self.expect_effects({ORDERS: "paused 1-20", MAIL: "mail 1"})

    @procedure
    def test_acknowledge_a_loss(self):
        self.begin()
        self.operate("relmq restored --age 1h")
        self.until(lambda: "action='acknowledge'" in self.get("/loss", **LOGIN).text)
        self.submit("/loss", "/acknowledge")
        self.operate("relmq status database-went-back")

    @procedure
    def test_retry_a_waiting_message(self):
        self.begin(**HOLDING)
        self.hold_key()
        self.mend_handlers()
        self.act(f"retry-now&queue={ORDERS}")
        self.expect_effects({ORDERS: "failing 1, behind 1-5"})

    @procedure
    def test_park_a_message_whose_retry_holds_no_key(self):
        self.begin(on_retry="pass", max_attempts=5)
        self.break_handler("failing")
        self.write("failing", 1)
        self.until(lambda: "failing-1" in self.attempt("relmq waiting list --state retrying").stdout)
        self.act(f"park&queue={ORDERS}")
        self.expect_parked("failing 1")

    @procedure
    def test_park_waiting_messages_and_replay_them(self):
        self.begin(**HOLDING)
        self.hold_key()
        self.act(f"park&queue={ORDERS}")
        self.expect_parked("behind 1-5, failing 1")

        self.mend_handlers()
        self.act(f"replay&queue={ORDERS}")
        self.expect_effects({ORDERS: "failing 1, behind 1-5"})


class PageWithoutBroker(WithoutBroker, Page):
    pass
