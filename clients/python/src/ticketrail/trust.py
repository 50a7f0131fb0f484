"""The certificate authorities (CAs) that a client trusts: those of a file, of a text, or of the system."""

from __future__ import annotations

import base64
import codecs
import contextlib
import os
import pkgutil
import re
import ssl
from datetime import datetime, timezone
from functools import lru_cache
from pathlib import Path

import grpc

from ticketrail.certificates import Certificate, quoted
from ticketrail.errors import InvalidCa

PEM_BYTES_MAX = 4 << 20
PATH_CHARS_MAX = 1_000
BLOCK = re.compile(r"-----BEGIN CERTIFICATE-----([^-]*)-----END CERTIFICATE-----")


class Trust:
    """The same CAs in two forms: `roots` for gRPC, and `context` for the module `ssl`.

    No error shows the text that was given, which may contain a key.
    """

    def __init__(self, certificates: list[bytes], origin: str = "", path: str = "") -> None:
        self.certificates, self.origin, self.path = certificates, origin, path
        self.context = self.new_context()

    def new_context(self) -> ssl.SSLContext:
        context = client_context()
        if self.certificates:
            context.load_verify_locations(cadata=b"".join(self.certificates))
        return context

    @property
    def roots(self) -> bytes:
        """Those that are valid now. gRPC tries only the first CA of a name, even if its renewal follows it."""
        now = datetime.now(timezone.utc)
        valid = [der for der in self.certificates if not (ca := parsed(der)) or ca.not_before <= now < ca.not_after]
        return "".join(map(ssl.DER_cert_to_PEM_cert, valid or self.certificates)).encode()

    @staticmethod
    def given(setting: str, ca: str | bytes | os.PathLike[str]) -> Trust:
        """Reads PEM text, or the file of a path. `setting` is the name of the keyword or of the variable."""
        if isinstance(ca, bytes):
            return Trust.of_text(decoded(ca, f"`{setting}`"), f"`{setting}`")
        # Also a damaged text, which an error must not quote as a path.
        if isinstance(ca, str) and ("-----" in ca or "\n" in ca.strip() or len(ca) > PATH_CHARS_MAX):
            return Trust.of_text(ca, f"`{setting}`")
        return Trust.of_file(os.path.abspath(ca), f"`{setting}` ({os.fspath(ca)})")

    @staticmethod
    def of_file(path: str, origin: str) -> Trust:
        try:
            with open(path, "rb") as file:
                data = file.read(PEM_BYTES_MAX + 1)
        except OSError as error:
            way_out = "give the path of the cluster's CA, such as `ticketrail-ca.pem`, or its text"
            if isinstance(error, PermissionError):
                way_out = "let this process's user or group read the file and enter its directories"
            raise invalid(origin, f"cannot be read: {error.strerror}; {way_out}") from None
        if len(data) > PEM_BYTES_MAX:
            raise invalid(origin, f"has more than {PEM_BYTES_MAX >> 20} MiB, so it is not a certificate")
        return Trust.of_text(decoded(data, origin), origin, path)

    @staticmethod
    def of_text(text: str, origin: str, path: str = "") -> Trust:
        if not text.strip():
            raise invalid(origin, "is empty: if it is being copied, wait for that to end")
        # A file that is still being written mostly ends inside of a block, or of its first line.
        begun = max(text.count("-----BEGIN"), 1 if "-----" in text else 0)
        last_line = text.strip().splitlines()[-1].strip()
        if begun != len(re.findall("-----END [^-]+-----", text)) or "-----BEGIN".startswith(last_line):
            what = "is incomplete: a `-----BEGIN` line has no `-----END` line"
            raise invalid(origin, f"{what}. If it is being copied, wait for that to end; otherwise copy it again")
        if "-----BEGIN CERTIFICATE-----" not in text:
            if labels := dict.fromkeys(re.findall("-----BEGIN ([A-Z0-9 ]{1,40})-----", text)):
                raise invalid(origin, f"has no certificate, only {quoted(labels)}: give `ticketrail-ca.pem`")
            raise invalid(origin, "has no certificate: it is not PEM, which begins with `-----BEGIN`")
        with contextlib.suppress(ValueError, ssl.SSLError):
            certificates = blocks(text)
            if len(certificates) == text.count("-----BEGIN CERTIFICATE-----") and all(
                map(Certificate.parse, certificates)
            ):
                return Trust(certificates, origin, path)
        raise invalid(origin, "has a damaged certificate: copy it again")

    @staticmethod
    def of_system() -> Trust:
        """Left to itself, gRPC trusts a list of its own, which lacks the CAs that a company has installed."""
        context = client_context()
        context.load_default_certs()
        certificates = context.get_ca_certs(binary_form=True)  # without those of a folder
        folder = ssl.get_default_verify_paths().capath
        if folder and (not certificates or os.environ.get("SSL_CERT_DIR")):
            for file in Path(folder).glob("*.[0-9]"):
                with contextlib.suppress(OSError, ValueError):
                    certificates += blocks(file.read_text(errors="replace"))
        if not certificates:  # as with the installer of python.org on macOS
            with contextlib.suppress(OSError):
                certificates = blocks((pkgutil.get_data("grpc._cython", "_credentials/roots.pem") or b"").decode())
        return Trust(list(dict.fromkeys(certificates)))

    def read_again(self) -> Trust:
        """The CAs that the file has now. These, if they are from no file, or if it has the same or cannot be used."""
        with contextlib.suppress(InvalidCa):
            if self.path and (again := Trust.of_file(self.path, self.origin)).certificates != self.certificates:
                return again
        return self

    def instead_of(self, issuer: str) -> str:
        """The end of a sentence that has named an issuer."""
        if not self.origin:
            return "which is not among this machine's CAs"
        subjects = [Certificate.parse(der).subject for der in self.certificates]
        if issuer in subjects:
            return f"but the CA of that name in {self.origin} has another key"
        return f"but {self.origin} trusts only {quoted(subjects)}"


@lru_cache(maxsize=1_000)
def parsed(der: bytes) -> Certificate | None:
    """None for an odd one among the CAs of the system."""
    with contextlib.suppress(ValueError):
        return Certificate.parse(der)
    return None


def client_context() -> ssl.SSLContext:
    """It trusts nobody yet, and leaves the names to its caller."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN  # as gRPC: a trusted CA need not be a root
    context.set_alpn_protocols(["h2"])
    return context


def blocks(text: str) -> list[bytes]:
    return [base64.b64decode("".join(block.split()), validate=True) for block in BLOCK.findall(text)]


def decoded(data: bytes, origin: str) -> str:
    """PowerShell's `>` writes UTF-16."""
    if data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)):
        return data.decode("utf-16", errors="replace")
    if data.startswith((b"\x30\x81", b"\x30\x82")):
        way_out = "convert it with `openssl x509 -inform der` or `openssl pkcs12 -nokeys`"
        raise invalid(origin, f"is binary (DER or PKCS #12), and PEM is needed: {way_out}")
    return data.decode("utf-8-sig", errors="replace")


def invalid(origin: str, what: str) -> InvalidCa:
    return InvalidCa(f"{origin} {what}", grpc.StatusCode.INVALID_ARGUMENT, [("ticketrail-reason", "INVALID_CA")])
