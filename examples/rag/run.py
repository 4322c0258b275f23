"""run.py - the help pages of a lamp shop are uploaded, searched, changed, deleted, damaged and repaired.

Start with ./dev example rag. Exit status: 0 if each search and each check finds what it should."""
import json
import re
import sys

from examples.checked import expect
from examples.rag.library import HERE, Library, prepare
from examples.stage import Failed, Stage, perform

DOCUMENTS: dict[str, str] = json.loads((HERE / "documents.json").read_text())


def ask(library: Library, wanted: dict[str, str]) -> None:
    """`wanted` maps each question to the document that answers it."""
    for question, best in zip(wanted, library.search(*wanted), strict=True):
        if best is None:
            raise Failed(f'the search finds nothing for "{question}"')
        similarity, document, passage = best
        library.stage.say("question", question)
        library.stage.say("search", f"  {document} ({similarity:.2f}): {passage}")
        expect("the nearest document", document, wanted[question])


def uploads(library: Library) -> None:
    stage = library.stage
    stage.scene("1. Uploaded documents become searchable")
    column = library.sql("SHOW COLUMNS FROM chunks LIKE 'embedding'")[0][1]
    stage.say("database", f"is version {library.sql('SELECT VERSION()')[0][0]}, and stores embeddings as {column}")
    for name, text in DOCUMENTS.items():
        library.upload(name, text.encode())
    stage.say("library", f"has committed {len(DOCUMENTS)} documents")
    library.start()
    library.await_handled()
    batches = re.findall(r"chunks of (\d+) documents", (stage.folder / "library-consumer.log").read_text())
    stage.say("model", f"has embedded them in {len(batches)} calls: {' + '.join(batches)} documents")
    expect("a call with several documents", any(int(size) > 1 for size in batches), True)
    for name, text in DOCUMENTS.items():
        expect(f"the chunks of {name}", library.passages(name), text.split("\n\n"))
    ask(library, {"When do I get my money back?": "returns", "I cannot log in": "account",
                  "Can the light stay outside in the rain?": "garden"})


def changes_and_deletes(library: Library) -> None:
    library.stage.scene("2. Changes and deletions take effect in order")
    for days in (20, 30, 60):
        text = f"You may send an article back within {days} days."
        library.upload("returns", text.encode())
    library.stage.say("library", "changes returns three times: to 20, 30 and 60 days")
    library.upload("jobs", b"We are hiring a driver.")
    library.delete("jobs")
    library.stage.say("library", "changes jobs, and deletes that document at once")
    library.await_handled()
    expect("the chunks of returns", library.passages("returns"), [text])
    expect("the chunks of jobs", library.passages("jobs"), [])
    library.stage.say("database", "has only the last text of returns, and no chunk of jobs")
    ask(library, {"How long do I have to return something?": "returns"})


def parks(library: Library) -> None:
    library.stage.scene("3. A document is uploaded, and not searchable")
    library.upload("warranty", b"%PDF-1.7\n%\xe2\xe3\xcf\xd3\n")
    library.stage.say("library", "uploads warranty as a PDF file")
    library.stage.wait_for("the parked document",
                           lambda: "is a PDF" in library.tool("relmq", "parked", "list", "--json"))
    library.show("relmq", "parked", "list", "--by", "reason")
    library.reconcile(missing=1)
    library.upload("warranty", b"We repair or replace a defective lamp free of charge for five years.")
    library.stage.say("library", "uploads the text of warranty, and drops the parked message")
    library.tool("relmq", "parked", "drop", "--all", "--yes", "1",
                 "--save", str(library.stage.folder / "dropped.jsonl"))
    library.await_handled(but=1)
    ask(library, {"My lamp broke. Will you fix it?": "warranty"})


def repairs(library: Library) -> None:
    library.stage.scene("4. A faulty script damages the tables, and the check repairs them")
    library.sql("DELETE FROM chunks WHERE document = 'payment' OR (document = 'shipping' AND part = 2)")
    library.sql("DELETE FROM documents WHERE name = 'vouchers'")
    library.stage.say("script", "deletes all chunks of payment, one of shipping, and vouchers without its chunks")
    library.reconcile("--repair", "--yes", missing=1, different=1, extra=1)
    library.await_handled(but=1)
    ask(library, {"Do you take Visa or Mastercard?": "payment", "Do you ship to Spain?": "shipping"})
    library.reconcile()


def help_pages(stage: Stage) -> None:
    library = Library(stage)
    uploads(library)
    changes_and_deletes(library)
    parks(library)
    repairs(library)
    print("Each document is searchable with its last text, and nothing else is.")


if __name__ == "__main__":
    sys.exit(perform("rag", help_pages, prepare))
