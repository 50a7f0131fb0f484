"""A client's credentials: a token, a password or a certificate, from keywords or from the environment."""

from __future__ import annotations

import base64
import codecs
import contextlib
import ipaddress
import math
import os
import time
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, NoReturn, TypeAlias, TypedDict

import grpc

from ticketrail.addresses import Node, is_address, log, written
from ticketrail.errors import InvalidLogin

if TYPE_CHECKING:
    import ssl

SECRET_FILE_BYTES_MAX = 32 << 10  # above the longest JWT in UTF-16
RENEWAL_WAIT_S = 5  # for a file to get the secret that replaces an ended one
RENEWAL_POLL_S = 0.05
PAIR_FAULTS = {
    "KEY_VALUES_MISMATCH": "do not belong together: copy the two that were issued together",
    "EE_KEY_TOO_SMALL": "have a key that is too short: use RSA of at least 2048 bits, or ECDSA P-256",
    "CA_KEY_TOO_SMALL": "come from a CA whose key is too short: it needs RSA of at least 2048 bits, or ECDSA",
    "CA_MD_TOO_WEAK": "are signed with SHA-1 or MD5: have the certificate signed with SHA-256",
}
SECRETS = ("token", "token_file", "password", "password_file", "certificate")
# What each of these needs beside it.
PARTNERS = {"password": "user", "password_file": "user", "certificate": "key", "user": "password", "key": "certificate"}

File: TypeAlias = "str | os.PathLike[str]"


class LoginOptions(TypedDict, total=False):
    """The credential keywords. `Cluster` describes them."""

    token: str | None
    token_file: File | None
    user: str | None
    password: str | None
    certificate: File | None
    key: File | None


class Login:
    """Without credentials it sends nothing. No `repr` and no error shows a secret."""

    def __init__(self, setting: str = "") -> None:
        self.setting = setting  # the keyword or the variable
        self.authorization = ""  # the metadata of each call
        self.read_file: Callable[[], str] | None = None  # gives the `authorization` anew
        self.pair: KeyPair | None = None
        self.refused_at: float | None = -math.inf  # of the first refusal since a call was accepted

    @property
    def secret(self) -> object:
        """What a call that begins now shows, to be compared."""
        return self.pair.texts if self.pair else self.authorization

    @staticmethod
    def given(options: LoginOptions) -> Login:
        """That of the keywords, if there is any. Else that of the environment."""
        values = {name: text_of(name, value) for name, value in options.items() if value is not None}
        names = {name: name for name in (*SECRETS, *PARTNERS)}
        if not values:
            names = {name: f"TICKETRAIL_{name.upper()}" for name in names}
            values = {name: os.environ[variable] for name, variable in names.items() if os.environ.get(variable)}
        chosen = [name for name in SECRETS if name in values]
        if len(chosen) > 1:
            refuse(
                f"`{names[chosen[0]]}` and `{names[chosen[1]]}` are both given, "
                "but a client uses one credential: give one"
            )
        for name in chosen or values:
            if name in PARTNERS and PARTNERS[name] not in values:
                refuse(f"`{names[name]}` is given without `{names[PARTNERS[name]]}`: give both")
        if not chosen:
            return Login()
        kind, value = chosen[0], values[chosen[0]]
        login = Login(names[kind])
        if kind == "token":
            login.authorization = bearer(value, login.setting)
        elif kind == "password":
            login.authorization = basic(values["user"], value, names["user"])
        elif kind == "certificate":
            login.pair = KeyPair(value, values["key"], f"`{login.setting}` and `{names['key']}`")
        else:

            def read(path: str) -> str:
                text = read_secret(path, names[kind])
                return bearer(text, names[kind]) if kind == "token_file" else basic(values["user"], text, names["user"])

            login.authorization, login.read_file = read(value), partial(read, os.path.abspath(value))
        return login

    def check_plain(self, nodes: list[Node]) -> None:
        """Without TLS a secret goes only to this machine."""
        if self.authorization and (others := [node for node in nodes if not is_loopback(node[0])]):
            what = f"`{self.setting}` is not sent to {written(others)}, because that connection is not encrypted"
            refuse(f"{what}: give the cluster's CA as `ca=` or in TICKETRAIL_CA, or write `https://`")

    def note_accepted(self) -> None:
        self.refused_at = None

    def renewal(self, sent: object, call: grpc.Call | grpc.RpcError, timeout_s: float | None) -> Iterator[float]:
        """Reads the files of a refused secret until they have another. The caller sleeps the seconds that it yields.

        A secret may end just before its file is replaced. Nobody waits for one that has never worked.
        """
        if not (self.read_file or self.pair) or call.code() is not grpc.StatusCode.UNAUTHENTICATED:
            return
        now = time.monotonic()
        since = self.refused_at = self.refused_at or now
        end = min(since + RENEWAL_WAIT_S, math.inf if timeout_s is None else now + timeout_s)
        while True:
            fault = self.read_again()
            if self.secret != sent or time.monotonic() >= end:
                break
            yield RENEWAL_POLL_S
        if fault:
            log.warning("the credential was refused, and there is no new one: %s", fault)

    def read_again(self) -> InvalidLogin | None:
        try:
            if self.pair:
                self.pair.texts = self.pair.read()
            elif self.read_file:
                self.authorization = self.read_file()
        except InvalidLogin as error:
            return error
        return None

    def is_renewed(self, sent: object, call: grpc.Call | grpc.RpcError, timeout_s: float | None = None) -> bool:
        """Whether the call was refused for the secret that it sent, and there is another one after the `renewal`."""
        for pause_s in self.renewal(sent, call, timeout_s):
            time.sleep(pause_s)
        return call.code() is grpc.StatusCode.UNAUTHENTICATED and self.secret != sent


class KeyPair:
    """The files of a client certificate and of its key."""

    def __init__(self, certificate: str, key: str, origin: str) -> None:
        if "-----" in certificate + key:
            refuse(f"{origin} take the paths of PEM files, not their text")
        self.files, self.origin = (os.path.abspath(certificate), os.path.abspath(key)), origin
        self.texts = self.read()

    def current(self) -> tuple[bytes, bytes]:
        """What the files have now, or what they had while they are being replaced."""
        with contextlib.suppress(InvalidLogin):
            self.texts = self.read()
        return self.texts

    def read(self, context: ssl.SSLContext | None = None) -> tuple[bytes, bytes]:
        """Checks the pair by loading it into a context. gRPC would say of a wrong one only that no node answers."""
        import ssl  # only programs with TLS pay for it

        def encrypted() -> NoReturn:
            refuse(f"{self.origin}: the key has a password; decrypt it with `openssl pkey -in FILE -out NEW`")

        try:
            certificate, key = (Path(file).read_bytes().replace(codecs.BOM_UTF8, b"") for file in self.files)
            (context or ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)).load_cert_chain(*self.files, password=encrypted)
            return certificate, key
        except ssl.SSLError as error:
            why = fault_of(self.files[0], certificate, "CERTIFICATE") or fault_of(self.files[1], key, "PRIVATE KEY")
            why = why or "one is damaged, or of another pair; copy the two that were issued together"
            fault = PAIR_FAULTS.get(error.reason, f"are not a certificate and its private key: {why}")
        except OSError as error:
            fault = f"must name files that can be read: {error.strerror}"
        refuse(f"{self.origin} {fault}")


def fault_of(path: str, data: bytes, label: str) -> str:
    """Why a file has no PEM block of this kind. Empty if it has one."""
    if data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)):
        return f"{path} is UTF-16; save it as UTF-8"
    if data.startswith(b"\x30") and not data.isascii():
        return f"{path} is binary (DER or PKCS #12); convert it to PEM with `openssl`"
    if data.count(f"{label}-----".encode()) < 2:
        return f"{path} has no whole {label.lower()}; check the path, or copy the file again"
    return ""


def text_of(name: str, value: object) -> str:
    if isinstance(value, os.PathLike) and name in ("token_file", "certificate", "key"):
        value = os.fspath(value)
    if not isinstance(value, str):
        raise TypeError(f"`{name}` is of type {type(value).__name__}: give a str")
    return value


def read_secret(path: str, setting: str) -> str:
    """The one line of the file. What names no file may be the secret itself, so only a full path is shown."""
    origin = f"`{setting}` ({path})" if os.path.isabs(path) else f"`{setting}`"
    try:
        with open(path, "rb") as file:
            data = file.read(SECRET_FILE_BYTES_MAX + 1)
    except OSError as error:
        refuse(f"{origin} cannot be read: {error.strerror}; give the path of a file with the token or password")
    is_utf16 = data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE))  # as PowerShell's `>` writes it
    line = data.decode("utf-16" if is_utf16 else "utf-8-sig", errors="replace").rstrip("\r\n")
    if not line:
        refuse(f"{origin} is empty")
    if len(data) > SECRET_FILE_BYTES_MAX or any(character in line for character in "\n\0\ufffd"):
        refuse(f"{origin} must contain only the token or password, as one line of UTF-8")
    return line


def bearer(token: str, setting: str) -> str:
    token = token.lstrip("\ufeff").strip()
    if not token or not all("!" <= character <= "~" for character in token):
        refuse(f"the token of `{setting}` is empty, or has a character that no token has: copy it again")
    return f"Bearer {token}"


def basic(user: str, password: str, setting: str) -> str:
    """RFC 7617."""
    if not user or ":" in user:
        refuse(f"`{setting}` is empty or contains `:`: give the name and the password separately")
    return "Basic " + base64.b64encode(f"{user}:{password}".encode(errors="replace")).decode()


def is_loopback(host: str) -> bool:
    """By its text alone: what another name resolves to can change."""
    return host.lower() == "localhost" or (is_address(host) and ipaddress.ip_address(host).is_loopback)


def refuse(text: str) -> NoReturn:
    raise InvalidLogin(text, grpc.StatusCode.INVALID_ARGUMENT, [("ticketrail-reason", "INVALID_LOGIN")]) from None
