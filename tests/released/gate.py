"""An exec handler: gate.py LOG. Appends each message to LOG. Until the file `open` exists, the body of a message
is its verdict, and `hang` gets no answer."""

import json
import os
import sys
import time

for line in sys.stdin:
    message = json.loads(line)
    verdict = "done" if os.path.exists("open") else json.loads(message["body"])
    with open(sys.argv[1], "a") as log:
        log.write(json.dumps(message | {"verdict": verdict, "called_at": time.time()}) + "\n")
    if verdict != "hang":
        print(json.dumps({"id": message["id"], "verdict": verdict, "reason": "503 closed"}), flush=True)
