"""Repairing a stuck saga, and undoing one that runs."""

from .accounts import SAGAS
from .harness import procedure
from .shop import CONSUMER, Shop, WithoutBroker, queue

SAGA, RESERVE, RELEASE, BOOK, CANCEL = (f"orders_{name}" for name in ("saga", "reserve", "release", "book", "cancel"))
STATE = "SELECT ELT(state, 'running', 'undoing', 'stuck', 'done', 'undone') FROM message_saga"


class Sagas(Shop):
    def begin(self, attempts=1):
        self.uses.add(SAGAS)
        self.configure(sagas=[{"name": "order", "queue": SAGA, "within": "10h", "steps": [
            {"name": "stock", "command": RESERVE, "undo": RELEASE},
            {"name": "shipping", "command": BOOK, "undo": CANCEL}]}])
        self.consume(queue(RESERVE), queue(RELEASE, undoes=RESERVE), queue(BOOK, max_attempts=attempts),
                     queue(CANCEL, undoes=BOOK), others=(SAGA,))
        self.install()
        self.launch()

    def get_stuck(self):
        """The second step fails, and so does the undo of the first. The handlers are mended afterwards."""
        self.begin()
        self.break_handler("order", BOOK)
        self.break_handler("order", RELEASE)
        self.write("order", 1, SAGA)
        self.until_sql(STATE, "stuck")
        self.mend_handlers()

    def expect_undone(self, *queues):
        self.until_sql(STATE, "undone")
        self.expect("effects", self.effects(), dict.fromkeys(sorted(queues), "order 1"))

    @procedure
    def test_retry_a_failed_undo_and_drop_its_parked_copy(self):
        self.get_stuck()
        self.expect("the saga is listed", "order-1" in self.operate("relmq saga list --stuck"), True)
        self.operate("relmq saga show order-1")
        self.operate("relmq saga retry order-1")
        self.expect_undone(RESERVE, RELEASE)
        self.operate("relmq parked drop --all --yes 1")

    @procedure
    def test_skip_a_failed_undo(self):
        self.get_stuck()
        self.operate("relmq saga skip order-1")
        self.expect_undone(RESERVE)

    @procedure
    def test_go_on_without_the_participant(self):
        self.get_stuck()
        self.halt(CONSUMER)
        self.operate("relmq saga skip --force order-1")
        self.expect_undone(RESERVE)

    @procedure
    def test_undo_a_saga_whose_step_waits_for_a_retry(self):
        self.begin(attempts=5)
        self.break_handler("order", BOOK)
        self.write("order", 1, SAGA)
        self.until_sql("SELECT COUNT(*) FROM message_failure", 1)
        self.operate("relmq saga undo order-1")
        self.expect_undone(RESERVE, RELEASE)


class SagasWithoutBroker(WithoutBroker, Sagas):
    pass
