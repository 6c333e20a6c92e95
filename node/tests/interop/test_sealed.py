"""libsodium opens an encrypted batch of the log, from the documented layout alone."""

import struct
from pathlib import Path

import pytest
from nacl.bindings import crypto_aead_xchacha20poly1305_ietf_decrypt as decrypt
from nacl.exceptions import CryptoError

GOLDEN = Path(__file__).parents[3] / "raft/tests/golden"
KEY = b"\x42" * 32
CLUSTER = b"a cluster's id has 32 bytes: yes"
NODE = 300


def golden(file, name):
    """A line's bytes are hexadecimal, and `00*16` repeats a byte."""
    lines = dict(line.split(": ") for line in (GOLDEN / file).read_text().splitlines() if not line.startswith("#"))
    runs = (word.partition("*") for word in lines[name].split())
    return b"".join(bytes.fromhex(digits) * int(count or 1) for digits, _, count in runs)


def open_batch(batch, node):
    magic, version, segment, offset, number, length = struct.unpack_from("<8sH6x3Q16xI", batch)
    assert (magic, version) == (b"STAKEWAL", 3)
    piece = batch[80 : 80 + length]
    place = b"W" + CLUSTER + struct.pack("<H3Q", node, segment, offset, number)
    return decrypt(piece[32:], place, piece[8:32], KEY)


def test_pynacl_opens_the_golden_batch():
    assert open_batch(golden("sealed_batch.txt", "batch"), NODE) == golden("records.txt", "vote")


def test_the_batch_does_not_open_as_another_nodes():
    with pytest.raises(CryptoError):
        open_batch(golden("sealed_batch.txt", "batch"), NODE + 1)
