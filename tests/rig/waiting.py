"""The one way to wait."""

import time
import unittest

from .paths import SOON_S

ANY_TRUE_VALUE = object()


def until(read, expected=ANY_TRUE_VALUE, *, within_s=SOON_S):
    """Calls `read` until it gives `expected`, or without that any true value, and returns the value. At the deadline
    the test fails with the last value."""
    began = time.monotonic()
    while True:
        value = read()
        if expected is ANY_TRUE_VALUE and value in ("0", "NULL"):
            raise TypeError(f"the text {value!r} would count as true: use number(), or name the expected value")
        if value if expected is ANY_TRUE_VALUE else value == expected:
            return value
        if (waited := time.monotonic() - began) >= within_s:
            break
        time.sleep(min(0.02 + waited / 10, 0.25))  # `read` may start a process
    if expected is not ANY_TRUE_VALUE:
        comparer = unittest.TestCase()
        comparer.maxDiff = None
        comparer.assertEqual(value, expected, f"after {within_s} s")
    raise AssertionError(f"after {within_s} s, the condition still gives {value!r}")
