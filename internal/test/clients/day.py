"""What the Python clients share: the switches of the schema and the transcript's lines."""

import os

FOREIGN_KEYS = os.environ.get("FOREIGN_KEYS") or ""
UNIQUE_KEYS = os.environ.get("UNIQUE_KEYS") or ""
ADVISORY_LOCKS = os.environ.get("ADVISORY_LOCKS") or ""


def say(what, *values):
    print(what, *(value if isinstance(value, str) and what == "#" else repr(value) for value in values))


def show(rows):
    for row in rows:
        print("row", *(repr(value) for value in row))
