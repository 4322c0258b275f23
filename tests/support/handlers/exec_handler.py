#!/usr/bin/python3
"""A handler for tests that does what messages tell it: exec_handler.py RECORD [reverse] [stubborn] [bom]

RECORD gets a line "ID ATTEMPT LENGTH CRC32" for each message that is begun, and "pid PID" first.
reverse answers the last of what was there at once first; stubborn cares neither for the end of its
input nor for SIGTERM; bom begins the output with a byte order mark.
The header x-test-verdict says what to do; without it the answer is done:
  retry, reject     that verdict, with a reason; error is retry
  undecided         an answer without a verdict
  until:N           retry while the attempt is below N, then done
  sleep:MS          wait, done
  exit:N, signal:N  end
  line:TEXT         write that instead of an answer, with its line end, and nothing more
  half:TEXT         write that and nothing more
  endless           write a line that does not end
  deep              an answer with a hundred thousand brackets in it
  stderr            ten megabytes of complaints, done
  close             close the output, and stay
  emit              done, and a message to be sent
  reply:JSON        done, with that reply
"""
import base64
import json
import os
import signal
import sys
import time
import zlib

record = os.open(sys.argv[1], os.O_WRONLY | os.O_CREAT | os.O_APPEND)
how = sys.argv[2:]


def write(fd, text):
    data = text.encode()
    while data:
        data = data[os.write(fd, data):]


def wait_for_the_end():
    while True:
        time.sleep(1000)


def obey(word, argument):
    if word == "sleep":
        time.sleep(int(argument) / 1000)
    elif word == "exit":
        os._exit(int(argument))
    elif word == "signal":
        os.kill(os.getpid(), int(argument))
    elif word == "stderr":
        write(2, "x" * 10_000_000 + "\nand so on\n")
    elif word in ("line", "half"):
        write(1, argument + ("\n" if word == "line" else ""))
        wait_for_the_end()
    elif word == "endless":
        while True:
            write(1, "{" + " " * 1_000_000)
    elif word == "deep":
        write(1, '{"id":"x","more":' + "[" * 100_000 + "]" * 100_000 + "}\n")
    elif word == "close":
        os.close(1)
        wait_for_the_end()


def answer(message):
    body = base64.b64decode(message["body_base64"]) if "body_base64" in message else message["body"].encode()
    write(record, f"{message['id']} {message['attempt']} {len(body)} {zlib.crc32(body)}\n")
    word, _, argument = message["headers"].get("x-test-verdict", "done").partition(":")
    obey(word, argument)
    said = {"id": message["id"], "verdict": "done"}
    if word == "until":
        word = "retry" if message["attempt"] < int(argument) else "done"
    if word == "error":
        word = "retry"
    if word in ("retry", "reject"):
        said.update(verdict=word, reason="told to " + word)
    if word == "undecided":
        del said["verdict"]
    if word == "reply":
        said["reply"] = json.loads(argument)
    if word == "emit":
        said["emit"] = [{"routing_key": "next", "key": "k", "id": "of-" + message["id"],
                         "body": "from " + message["id"]}]
    return json.dumps(said) + "\n"


write(record, f"pid {os.getpid()}\n")
if "stubborn" in how:
    signal.signal(signal.SIGTERM, signal.SIG_IGN)
if "bom" in how:
    write(1, "\ufeff")
parts = []
while part := os.read(0, 1 << 20):
    parts.append(part)
    if b"\n" not in part:
        continue
    *lines, begun = b"".join(parts).split(b"\n")
    parts = [begun]
    for line in reversed(lines) if "reverse" in how else lines:
        write(1, answer(json.loads(line)))
if "stubborn" in how:
    wait_for_the_end()
