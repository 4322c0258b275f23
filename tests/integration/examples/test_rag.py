"""examples/rag with the real model: late messages, odd documents, and batches."""

import json
import struct
import subprocess
import unittest

from examples.rag.library import Library, prepare
from examples.stage import open_stage


class Rag(unittest.TestCase):
    rejected = 0

    @classmethod
    def setUpClass(cls):
        cls.stage = cls.enterClassContext(open_stage("rag"))
        cls.stage.env.update(prepare())
        cls.library = Library(cls.stage)
        cls.library.start()

    def passages(self, name):
        self.library.await_handled(but=Rag.rejected)
        return self.library.passages(name)

    def test_late_messages_change_nothing(self):
        self.library.upload("late", b"Old text.")
        [(old,)] = self.library.sql("SELECT version FROM documents WHERE name = 'late'")
        self.library.upload("late", b"New text.")
        self.library.announce("late", b"Old text.", old)
        self.assertEqual(self.passages("late"), ["New text."])
        self.library.announce("late", b"", None)
        self.assertEqual(self.passages("late"), ["New text."])
        self.library.delete("late")
        self.library.announce("late", b"Old text.", old)
        self.assertEqual(self.passages("late"), [])

    def test_text_stays_as_it_is(self):
        name, text = "café's 💡", 'The café\'s "lamp" 💡 costs 5%\t\\ :payload\nand more.'
        self.library.upload(name, text.encode())
        self.assertEqual(self.passages(name), [text])
        [(similarity, *found)] = self.library.search(text)
        self.assertEqual(found, [name, text])
        self.assertAlmostEqual(similarity, 1, places=4)

    def test_a_long_document_loses_no_word(self):
        words = [f"lamp{number}" for number in range(300)]
        self.library.upload("long", (" ".join(words[:200]) + "\r\n\r\n" + "\n\n".join(words[200:])).encode())
        passages = self.passages("long")
        self.assertGreater(len(passages), 103)
        self.assertEqual(set(words) - set(" ".join(passages).split()), set())

    def test_unfit_documents_are_parked_with_their_reasons(self):
        unfit = {"empty has no words": b"", "latin1 is not text in UTF-8": b"caf\xe9",
                 "chinese is not in English": "十四天内可以退货。".encode(),
                 "huge has more than 200000 characters": b"a " * 100_001,
                 "many has more than 500 chunks": b"a\n\n" * 501}
        for reason, body in unfit.items():
            self.library.upload(reason.split()[0], body)
            Rag.rejected += 1
        self.library.upload("fit", b"A lamp.")
        self.assertEqual(self.passages("fit"), ["A lamp."])
        for reason in unfit:
            self.stage.wait_for(reason, lambda: reason in self.library.tool("relmq", "parked", "list", "--json"))

    def test_a_batch_gives_a_document_the_vector_that_it_gets_alone(self):
        texts = ["A much longer text, which makes the model pad the others of its batch.", "A candle.", "Tax law."]
        lines = "".join(json.dumps({"id": text, "key": text, "headers": {"version": "1"}, "body": text}) + "\n"
                        for text in texts)
        run = subprocess.run(["python3", "-m", "examples.rag.embed"], env=self.stage.env, input=lines,
                             capture_output=True, text=True, timeout=120)
        self.assertIn("embedded 3 chunks of 3 documents", run.stderr)
        [chunk] = json.loads(json.loads(run.stdout.splitlines()[1])["emit"][0]["body"])["chunks"]
        self.library.upload("candle", b"A candle.")
        self.assertEqual(self.passages("candle"), ["A candle."])
        [(alone,)] = self.library.sql("SELECT HEX(embedding) FROM chunks WHERE document = 'candle'")
        for pair in zip(*(struct.unpack("<384f", bytes.fromhex(vector)) for vector in (alone, chunk["embedding"]))):
            self.assertAlmostEqual(*pair, places=4)
