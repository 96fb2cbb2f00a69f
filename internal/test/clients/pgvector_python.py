"""Runs the tests of pgvector's package for Python, in its folder, with Debian's drivers."""

import sys

import psycopg
import pytest

arguments = ["-q", "-p", "no:cacheprovider", "tests/test_psycopg.py", "tests/test_psycopg2.py", "tests/test_asyncpg.py"]
if not hasattr(psycopg.Cursor, "__next__"):  # older than the tests, and fails them on PostgreSQL too
    psycopg.Cursor.__next__ = psycopg.Cursor.fetchone
    arguments += ["-k", "not test_binary_copy_to or set_types"]
sys.path.insert(0, ".")
sys.exit(pytest.main(arguments))
