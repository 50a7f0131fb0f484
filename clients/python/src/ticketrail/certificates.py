"""What a certificate says of itself. The module `ssl` tells that only of one that it trusts."""

from __future__ import annotations

import ipaddress
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from datetime import datetime, timezone

from ticketrail.addresses import is_address

NAMES_TOLD_MAX = 8
NAME_CHARS_MAX = 200
# Tags of DER, and identifiers of X.509.
UTC_TIME, DNS_NAME, IP_ADDRESS, VERSION, EXTENSIONS = 0x17, 0x82, 0x87, 0xA0, 0xA3
COMMON_NAME, ALTERNATIVE_NAMES = b"\x55\x04\x03", b"\x55\x1d\x11"
# The algorithms of keys that every build of gRPC can use: RSA, ECDSA P-256 and ECDSA P-384.
USUAL_KEYS = (
    "06092a864886f70d0101010500",
    "06072a8648ce3d020106082a8648ce3d030107",
    "06072a8648ce3d020106052b81040022",
)


@dataclass(frozen=True, slots=True)
class Certificate:
    """It serves sentences and the choice of a name. Trust never rests on it: gRPC verifies each connection itself."""

    subject: str
    issuer: str
    names: tuple[str, ...]
    not_before: datetime
    not_after: datetime
    is_version_1: bool
    has_usual_key: bool

    @staticmethod
    def parse(der: bytes) -> Certificate:
        """Raises a `ValueError` for anything else than a certificate."""
        (whole,) = contents(der)
        signed, _, _ = contents(whole)
        _, _, issuer, validity, subject, key, *_ = (content for tag, content in values(signed) if tag != VERSION)
        not_before, not_after = (moment(tag, content) for tag, content in values(validity))
        names = tuple(alternative_names(dict(values(signed)).get(EXTENSIONS, b"")))
        algorithm, _ = contents(key)
        is_version_1, is_usual = signed[0] != VERSION, algorithm.hex() in USUAL_KEYS
        return Certificate(name_text(subject), name_text(issuer), names, not_before, not_after, is_version_1, is_usual)

    def is_for(self, host: str) -> bool:
        """A wildcard stands for the first label of a DNS name."""
        if is_address(host):
            return str(ipaddress.ip_address(host.partition("%")[0])) in self.names
        host = host.lower().removesuffix(".")
        return any(name.lower() in (host, f"*.{host.partition('.')[2]}") for name in self.names)


def quoted(names: Iterable[str]) -> str:
    """Names for a sentence."""
    every = list(names)
    told = ", ".join(f"`{name}`" for name in every[:NAMES_TOLD_MAX]) or "no name"
    return f"{told} and {len(every) - NAMES_TOLD_MAX} more" if len(every) > NAMES_TOLD_MAX else told


def values(der: bytes) -> Iterator[tuple[int, bytes]]:
    """The tag and the content of each value in a row."""
    while der:
        tag, length = der[:2]
        start = 2
        if length > 0x7F:
            start += length & 0x7F
            length = int.from_bytes(der[2:start], "big")
        if start + length > len(der):
            raise ValueError("a value is cut off")
        yield tag, der[start : start + length]
        der = der[start + length :]


def contents(der: bytes) -> list[bytes]:
    return [content for _, content in values(der)]


def alternative_names(extensions: bytes) -> Iterator[str]:
    for extension in contents(b"".join(contents(extensions))):
        identifier, *_, value = contents(extension)
        if identifier == ALTERNATIVE_NAMES:
            for tag, name in values(b"".join(contents(value))):
                if tag == DNS_NAME:
                    yield name.decode("latin-1").encode("unicode_escape").decode()
                elif tag == IP_ADDRESS:
                    yield str(ipaddress.ip_address(name))


def name_text(name: bytes) -> str:
    """The common name, or else all parts."""
    parts = {kind: text for group in contents(name) for kind, text in map(contents, contents(group))}
    whole = parts.get(COMMON_NAME, b", ".join(parts.values())).decode(errors="replace")
    return "".join(filter(str.isprintable, whole))[:NAME_CHARS_MAX]


def moment(tag: int, content: bytes) -> datetime:
    """`YYMMDDHHMMSSZ` up to 2049, and `YYYYMMDDHHMMSSZ` after it."""
    if tag == UTC_TIME:
        content = (b"20" if content < b"50" else b"19") + content
    month, day, hour, minute, second = (int(content[place : place + 2]) for place in range(4, 14, 2))
    return datetime(int(content[:4]), month, day, hour, minute, second, tzinfo=timezone.utc)
