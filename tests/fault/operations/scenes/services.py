"""services.py - another service, with a database of its own, consumes `orders`. The shop audits it over HTTP."""
import os
import signal
import socket
from pathlib import Path

import check_status
from operations import audit, configs
from operations.deployment import Deployment
from operations.installation import Installation
from rig.servers import wait_until


def start_both(it: Installation) -> Deployment:
    """The other service writes its effects into the shop's database, where the checker reads them."""
    other = Deployment(it.shop.stack, it.database.name + "_other", it.vhost, os.path.join(it.shop.folder, "other"),
                       it.shop.build)
    secret = Path(it.shop.folder, "secret")
    secret.write_text("the-secret-of-services", encoding="utf-8")
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    handler = configs.sql(configs.INSERT.replace("effects", f"{it.database.name}.effects"))
    other.set_up(configs.changed(configs.of_queues(configs.queue(handler)),
                                 {"serve.port": port, "serve.secret_file": str(secret)}))
    for role in "serve", "relay", "consumer", "consumer":
        other.start(role)
    listed = {"name": "other", "url": f"http://127.0.0.1:{port}", "secret_file": str(secret)}
    it.start(configs.shop() | {"audit": True, "services": [listed]})
    it.deployments.append(other)
    return other


def await_audit(it: Installation) -> None:
    now = it.database.ask("SELECT UTC_TIMESTAMP(6)")[0][0]
    wait_until(lambda: it.count(f"relmq_audit WHERE service = 'other' AND accounted_at > '{now}'"), 180, "the audit")


def purged(it: Installation) -> None:
    """The other service is away for a while, and loses a consumer to a kill: that is a problem, but no message may be
    named for it. Then its queue is purged, and exactly the lost messages must be named and sent again."""
    other = start_both(it)
    await_audit(it)
    with it.observer.asking:
        other.stop(*other.of_role("serve"))
    other.of_role("consumer")[0].restart(signal.SIGKILL)
    it.last(15)
    if not any(problem.name == "service-down" for problem in it.observer.next().problems):
        it.report(check_status.UNNAMED, ["service-down"])
    other.start("serve")
    await_audit(it)
    if any(problem.name == "messages-missing" for each in it.observer.seen for problem in each.problems):
        it.report(check_status.FALSE_ALARM, ["messages-missing"])
    other.stop(*other.of_role("consumer"))
    it.traffic.write(100)
    it.await_sent()
    it.broker.api("DELETE", f"queues/{it.vhost}/orders/contents")
    other.start("consumer")
    await_audit(it)
    lost = audit.missing(it.come_to_rest())
    await_audit(it)
    named = it.count("message_sought WHERE state = 4")
    it.notes.append(f"{len(lost)} messages were missing before the repair, and the audit named {named}")
    if named != len(lost):
        it.report(check_status.UNNAMED if named < len(lost) else check_status.FALSE_ALARM, ["messages-missing"])
    it.unordered |= lost
    it.shop.tool("relmq", "resend", "--queue", "orders", "--yes")
    wait_until(lambda: it.count("relmq_audit WHERE missing > 0") == 0, 120, "the end of the problem")


SCENES = {"purged": purged}
