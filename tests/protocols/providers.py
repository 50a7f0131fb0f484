"""OpenID Connect providers on loopback: one that a test can steer, and one that we did not write."""

import base64
import contextlib
import hashlib
import json
import os
import secrets
import subprocess
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import parse_qsl, urlsplit

import fence
import jwt
import requests
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa
from support import PATIENCE_S, Process, wait_for

AUDIENCE, CLIENT_ID, CLIENT_SECRET = "ticketrail", "console", "a secret: 100%"
NEW_KEY = {
    "RS": lambda: rsa.generate_private_key(65537, 2048),
    "PS": lambda: rsa.generate_private_key(65537, 2048),
    "ES256": lambda: ec.generate_private_key(ec.SECP256R1()),
    "ES384": lambda: ec.generate_private_key(ec.SECP384R1()),
    "EdDSA": ed25519.Ed25519PrivateKey.generate,
}


def query_of(url):
    return dict(parse_qsl(urlsplit(url).query))


class Provider(contextlib.AbstractContextManager):
    """It enforces PKCE, and uses each code and each refresh token once."""

    def __init__(self):
        self.keys, self.grants, self.key_fetches, self.is_away, self.lifetime_s = {}, {}, 0, False, 600
        self.key_id = self.add_key()
        self._server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self._server.provider = self
        self.issuer = f"http://127.0.0.1:{self._server.server_port}/realm"
        threading.Thread(target=self._server.serve_forever, daemon=True).start()

    def __exit__(self, *_):
        self._server.shutdown()
        self._server.server_close()

    def add_key(self, algorithm="RS256"):
        key_id = secrets.token_hex(4)
        self.keys[key_id] = algorithm, (NEW_KEY.get(algorithm) or NEW_KEY[algorithm[:2]])()
        return key_id

    def token(self, sub, lifetime_s=None, key_id=None, **claims):
        """A claim that is None is left out."""
        algorithm, key = self.keys[key_id or self.key_id]
        expiry = time.time() + (lifetime_s or self.lifetime_s)
        claims = {"iss": self.issuer, "aud": AUDIENCE, "sub": sub, "exp": expiry, "groups": ["workers"]} | claims
        claims = {name: value for name, value in claims.items() if value is not None}
        return jwt.encode(claims, key, algorithm, {"kid": key_id or self.key_id})

    def authorize(self, url, sub):
        """Logs somebody in at its page. Returns the query that the browser brings back."""
        asked, code = query_of(url), secrets.token_hex()
        self.grants[code] = asked | {"sub": sub}
        return f"?code={code}&state={asked['state']}"

    def get(self, path):
        if path == "/realm/.well-known/openid-configuration":
            urls = {"jwks_uri": "keys", "authorization_endpoint": "login?tenant=1", "token_endpoint": "token"}
            return {"issuer": self.issuer} | {name: f"{self.issuer}/{end}" for name, end in urls.items()}
        self.key_fetches += 1
        keys = [
            jwt.get_algorithm_by_name(algorithm).to_jwk(key.public_key(), as_dict=True) | {"kid": key_id}
            for key_id, (algorithm, key) in list(self.keys.items())
        ]
        return {"keys": [{"kty": "future"}, *keys]}

    def redeem(self, login, form):
        client, secret = base64.b64decode(login.removeprefix("Basic ")).decode().split(":", 1)
        if form["grant_type"] == "client_credentials":
            return {"access_token": self.token(client, exp=int(time.time() + self.lifetime_s))}
        grant = self.grants.pop(form.get("code") or form["refresh_token"], None)
        if not grant or (client, dict(parse_qsl(f"s={secret}"))["s"]) != (CLIENT_ID, CLIENT_SECRET):
            return {"error": "invalid_grant"}
        if "code" in form:
            challenge = base64.urlsafe_b64encode(hashlib.sha256(form["code_verifier"].encode()).digest()).rstrip(b"=")
            if (challenge.decode(), form["redirect_uri"]) != (grant["code_challenge"], grant["redirect_uri"]):
                return {"error": "invalid_grant"}
        refresh_token = secrets.token_hex()
        self.grants[refresh_token] = grant
        id_token = self.token(grant["sub"], aud=CLIENT_ID, nonce=grant["nonce"])
        return {"id_token": id_token, "refresh_token": refresh_token}


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        self.answer(lambda provider: provider.get(self.path))

    def do_POST(self):
        form = dict(parse_qsl(self.rfile.read(int(self.headers["Content-Length"])).decode()))
        self.answer(lambda provider: provider.redeem(self.headers["Authorization"], form))

    def answer(self, make):
        if self.server.provider.is_away:
            return self.send_error(503)
        answer = make(self.server.provider)
        self.send_response(400 if "error" in answer else 200)
        self.send_header("Content-Type", "application/json")
        self.end_headers()
        self.wfile.write(json.dumps(answer).encode())

    def log_message(self, *_):
        pass


class OutsideProvider(Process):
    """PyPI's oidc-provider-mock. It accepts any client, and anybody who types a subject."""

    def start(self):
        here = Path(__file__).parent
        install = [here / "../gateways/install", "oidc-provider", here / "provider.txt"]
        with fence.open_for_pip():
            venv = subprocess.run(install, check=True, stdout=subprocess.PIPE, text=True).stdout.strip()
        port = self.reserve_port()
        self.issuer = f"http://{self.host}:{port}"
        command = [f"{venv}/bin/oidc-provider-mock", f"--host={self.host}", f"--port={port}", "--require-nonce=true"]
        self.process = self._spawn(command, os.environ)
        wait_for(lambda: self._listens(port))

    def add_person(self, sub, **claims):
        requests.put(f"{self.issuer}/users/{sub}", json=claims, timeout=PATIENCE_S).raise_for_status()

    def token(self, sub):
        client = {"client_id": CLIENT_ID, "redirect_uri": f"http://{self.host}/unused"}
        asked = client | {"response_type": "code", "scope": "openid email", "nonce": "n"}
        options = {"allow_redirects": False, "timeout": PATIENCE_S}
        back = requests.post(f"{self.issuer}/oauth2/authorize", {"sub": sub}, params=asked, **options)
        form = client | {"grant_type": "authorization_code", "code": query_of(back.headers["Location"])["code"]}
        return requests.post(f"{self.issuer}/oauth2/token", form, auth=(CLIENT_ID, "any"), **options).json()["id_token"]
