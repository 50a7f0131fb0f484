"""The client's side of SASL on a raw connection."""

import hashlib
import hmac
from base64 import b64decode, b64encode
from typing import Any

from raw import Client, ok

SCRAM = {"SCRAM-SHA-256": "sha256", "SCRAM-SHA-512": "sha512"}
MECHANISMS = ["PLAIN", *SCRAM]


def send(raw: Client, token: str) -> Any:
    return raw.call("SaslAuthenticate", auth_bytes=token.encode())


class Scram:
    """An exchange that has received the server's challenge. The client's nonce is always the same."""

    def __init__(self, raw: Client, user: str, mechanism: str = "SCRAM-SHA-256") -> None:
        ok(raw.call("SaslHandshake", mechanism=mechanism))
        first = f"n={user},r=nonce"
        answer = ok(send(raw, f"n,,{first}")).auth_bytes.decode()
        self.challenge = dict(part.split("=", 1) for part in answer.split(","))
        self._hash, self._exchanged = SCRAM[mechanism], f"{first},{answer}"

    def last_token(self, secret: str) -> str:
        salt, iterations = b64decode(self.challenge["s"]), int(self.challenge["i"])
        key = hmac.digest(hashlib.pbkdf2_hmac(self._hash, secret.encode(), salt, iterations), b"Client Key", self._hash)
        last = f"c=biws,r={self.challenge['r']}"
        signature = hmac.digest(hashlib.new(self._hash, key).digest(), f"{self._exchanged},{last}".encode(), self._hash)
        return f"{last},p={b64encode(bytes(a ^ b for a, b in zip(key, signature, strict=True))).decode()}"


def authenticate(raw: Client, user: str, secret: str, mechanism: str = "SCRAM-SHA-256") -> Any:
    """Returns the server's last answer."""
    if mechanism in SCRAM:
        return send(raw, Scram(raw, user, mechanism).last_token(secret))
    ok(raw.call("SaslHandshake", mechanism=mechanism))
    return send(raw, f"\0{user}\0{secret}")
