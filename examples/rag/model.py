"""model.py - cuts English text into chunks, and embeds chunks with all-MiniLM-L6-v2. As a program: downloads the model.

Only the download uses the network, so a restart of the handler cannot bring another model than the stored chunks'."""
# mypy: disable-error-code="import"
import re
import sys
from typing import Any, NamedTuple

import huggingface_hub
import numpy
import onnxruntime
import tokenizers

NAME = "Xenova/all-MiniLM-L6-v2"
FILES = ("tokenizer.json", "onnx/model.onnx")
CHUNK_TOKENS = 126  # 128 with the marks for start and end
OVERLAP_TOKENS = 24
CHUNKS_PER_CALL = 64  # bounds the memory of one call
WORD = re.compile(r"\S{1,100}")  # a passage ends between two of these, so the limit bounds its length


class Chunk(NamedTuple):
    passage: str
    tokens: list[int]


class Model:
    def __init__(self) -> None:
        words, weights = (huggingface_hub.hf_hub_download(NAME, file, local_files_only=True) for file in FILES)
        tokenizer = tokenizers.Tokenizer.from_file(words)
        tokenizer.truncation = None
        tokenizer.padding = None
        self.tokenizer = tokenizer.compile()
        self.opening, self.closing = self.tokenizer.encode("").ids

        onnxruntime.disable_telemetry_events()
        options = onnxruntime.SessionOptions()
        options.intra_op_num_threads = 1  # for more cores, raise consumer.workers
        self.session = onnxruntime.InferenceSession(weights, options, providers=["CPUExecutionProvider"])

    def cut(self, text: str) -> list[Chunk]:
        """One chunk for each paragraph, or several that overlap if the paragraph is long."""
        chunks = []
        for paragraph in re.split(r"\n\s*\n", text):
            tokens, spans = self._tokens_of(paragraph)
            for start in range(0, len(tokens), CHUNK_TOKENS - OVERLAP_TOKENS):
                end = min(start + CHUNK_TOKENS, len(tokens))
                passage = paragraph[spans[start][0]:spans[end - 1][1]]
                chunks.append(Chunk(passage, [self.opening, *tokens[start:end], self.closing]))
                if end == len(tokens):
                    break
        return chunks

    def embed(self, chunks: list[Chunk]) -> list[Any]:
        """A vector of length 1 for each chunk, so that a dot product is the cosine."""
        return [vector for start in range(0, len(chunks), CHUNKS_PER_CALL)
                for vector in self._call(chunks[start:start + CHUNKS_PER_CALL])]

    def _tokens_of(self, paragraph: str) -> tuple[list[int], list[tuple[int, int]]]:
        """The tokens, and for each of them the place of its word. The tokenizer tells no places."""
        tokens, spans = [], []
        for word in WORD.finditer(paragraph):
            for token in self.tokenizer.encode(word[0], add_special_tokens=False).ids:
                tokens.append(token)
                spans.append(word.span())
        return tokens, spans

    def _call(self, chunks: list[Chunk]) -> Any:
        ids = numpy.zeros((len(chunks), max(len(chunk.tokens) for chunk in chunks)), numpy.int64)
        mask = numpy.zeros_like(ids)
        for row, chunk in enumerate(chunks):
            ids[row, :len(chunk.tokens)] = chunk.tokens
            mask[row, :len(chunk.tokens)] = 1
        inputs = {"input_ids": ids, "attention_mask": mask, "token_type_ids": numpy.zeros_like(ids)}
        sums = (self.session.run(None, inputs)[0] * mask[:, :, None]).sum(axis=1)
        return (sums / numpy.linalg.norm(sums, axis=1, keepdims=True)).astype("<f4")


def download() -> None:
    for file in FILES:
        if not isinstance(huggingface_hub.try_to_load_from_cache(NAME, file), str):
            print(f"Downloading {file} of the model {NAME}.", flush=True)
            try:
                huggingface_hub.hf_hub_download(NAME, file)
            except OSError as error:
                sys.exit(f"cannot download {file} of the model {NAME}: {error}")


if __name__ == "__main__":
    download()
