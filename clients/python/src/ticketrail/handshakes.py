"""One handshake with the module `ssl`: it tells for which name gRPC can verify a node, or why for none."""

from __future__ import annotations

import contextlib
import re
import socket
import ssl
from dataclasses import dataclass
from datetime import datetime, timezone

from ticketrail.addresses import Node, is_address
from ticketrail.certificates import Certificate, quoted
from ticketrail.errors import InvalidLogin
from ticketrail.login import KeyPair
from ticketrail.trust import Trust, blocks, client_context

CLUSTER_NAME = "ticketrail"
HANDSHAKE_WITHIN_S = 10
HTTP2_PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
# Results of OpenSSL's verification.
DATES, ISSUERS, PURPOSE = (9, 10), (2, 7, 18, 19, 20, 21), 26
NOT_TLS = ("WRONG_VERSION_NUMBER", "UNKNOWN_PROTOCOL", "PACKET_LENGTH_TOO_LONG", "RECORD_LAYER_FAILURE")


@dataclass(frozen=True, slots=True)
class Tls:
    """What a program has said about TLS."""

    trust: Trust
    server_name: str
    # The keyword or the variable that gave the name, and all that ask for TLS. Sentences name them.
    name_setting: str
    asked_by: str
    own: KeyPair | None = None

    def own_certificate(self) -> Certificate | None:
        with contextlib.suppress(ValueError, IndexError):
            return Certificate.parse(blocks(self.own.texts[0].decode("latin-1"))[0]) if self.own else None
        return None

    def context(self) -> ssl.SSLContext:
        """With the client's certificate, unless its files are just being replaced."""
        if self.own:
            with contextlib.suppress(InvalidLogin):
                self.own.read(context := self.trust.new_context())
                return context
        return self.trust.context

    def wanted(self, host: str) -> list[str]:
        """A certificate must be for one of these names."""
        return [self.server_name] if self.server_name else list(dict.fromkeys((host, CLUSTER_NAME)))


@dataclass(frozen=True, slots=True)
class Verdict:
    """The wanted names that a trusted certificate has, or else why the node is refused. Neither, without an answer."""

    names: tuple[str, ...] = ()
    refusal: str = ""
    has_usual_key: bool = True


def shake_hands(tls: Tls, host: str, address: Node) -> Verdict:
    """Makes no call. The refusal calls the node "it"."""
    wanted = tls.wanted(host)
    try:
        try:
            shown = certificate_at(address, wanted[0], tls.context(), awaits_answer=bool(tls.own))
        except ssl.SSLCertVerificationError as error:
            unverified = client_context()
            unverified.verify_mode = ssl.CERT_NONE
            return Verdict(refusal=untrusted(tls.trust, certificate_at(address, wanted[0], unverified), error))
    except (ssl.SSLEOFError, ssl.SSLSyscallError, ssl.SSLZeroReturnError):
        return Verdict()
    except ssl.SSLError as error:
        return Verdict(refusal=failed(tls, error))
    except OSError:
        return Verdict()
    except ValueError:
        return Verdict(refusal="its certificate cannot be read; give the node a new one")
    if names := tuple(filter(shown.is_for, wanted)):
        return Verdict(names, has_usual_key=shown.has_usual_key)
    way_out = "connect by one of its names, or give one as `server_name=` or in TICKETRAIL_SERVER_NAME"
    if tls.server_name:
        way_out = f"correct `{tls.name_setting}`, or leave it out"
    if not shown.names:
        way_out = "give the node a certificate with a subject alternative name"
    not_for = " or ".join(f"`{name}`" for name in wanted)
    return Verdict(refusal=f"its certificate is for {quoted(shown.names)}, not for {not_for}; {way_out}")


def certificate_at(address: Node, name: str, context: ssl.SSLContext, awaits_answer: bool = False) -> Certificate:
    with socket.socket(socket.AF_INET6 if ":" in address[0] else socket.AF_INET) as plain:
        plain.settimeout(HANDSHAKE_WITHIN_S)
        plain.connect(address)
        with context.wrap_socket(plain, server_hostname=None if is_address(name) else name) as encrypted:
            shown = Certificate.parse(encrypted.getpeercert(binary_form=True) or b"")
            if awaits_answer:  # TLS 1.3 refuses a client's certificate only after the handshake
                with contextlib.suppress(OSError):
                    encrypted.sendall(HTTP2_PREFACE)
                encrypted.recv(1)
            return shown


def untrusted(trust: Trust, shown: Certificate, error: ssl.SSLCertVerificationError) -> str:
    if error.verify_code in ISSUERS:
        way_out = "give the cluster's CA, such as `ticketrail-ca.pem`, as `ca=` or in TICKETRAIL_CA"
        return f"its certificate was issued by `{shown.issuer}`, {trust.instead_of(shown.issuer)}; {way_out}"
    if error.verify_code in DATES:
        now = datetime.now(timezone.utc)
        clock = f"and this machine's clock says {time_text(now)}"
        if now > shown.not_after:
            way_out = "renew it (`ticketrail certificate renew`), or correct the clock"
            return f"its certificate expired on {time_text(shown.not_after)}, {clock}; {way_out}"
        if now < shown.not_before:
            return f"its certificate is valid only from {time_text(shown.not_before)}, {clock}; correct the clock"
        what = f"`{shown.issuer}`, which issued its certificate, or a CA above it is not valid now"
        return f"{what} ({error.verify_message}), {clock}; renew that CA, or correct the clock"
    if error.verify_code == PURPOSE:
        return f"its certificate is a client's (`{shown.subject}`); give the node one for server authentication"
    return f"its certificate is not valid: {error.verify_message}; give the node a new one"


def failed(tls: Tls, error: ssl.SSLError) -> str:
    if error.reason in NOT_TLS:
        return f"it does not speak TLS; give the node a certificate, or connect without {tls.asked_by}"
    if "no application protocol" in str(error):
        return (
            "this port serves another protocol; connect to the node's `listen` (7400), not to its `peer_listen` (7500)"
        )
    if (own := tls.own_certificate()) and re.search("ALERT_.*(CERTIFICATE|UNKNOWN_CA|DECRYPT)", error.reason or ""):
        what = f"it refuses this client's certificate `{own.subject}`"
        if own.is_version_1:
            return f"{what}, which is of version 1; issue it with an extension, such as `extendedKeyUsage=clientAuth`"
        return f"{what} ({error.reason}); check its issuer, dates, kind of key and critical extensions"
    return f"the TLS handshake failed ({error.reason}); check that this is the port for clients of a node"


def time_text(time: datetime) -> str:
    return f"{time:%Y-%m-%d %H:%M} UTC"
