"""A node with single sign-on, and its console."""

import contextlib
import re

import requests
from adapters import Access, new_name
from providers import AUDIENCE, CLIENT_ID, CLIENT_SECRET
from support import PATIENCE_S, Site, wait_for

WORKERS = """
[[providers.company.rules]]
claims = { groups = "workers" }
allow = [{ rights = ["configure", "publish", "consume", "peek"], names = ["user*", "subscription:user*", "amq.topic"] }]
"""


class SignOnSite(Site):
    """It requires a login, and accepts the tokens of the provider `company`."""

    def __init__(self, folder, provider, **options):
        self.provider, self.file = provider, folder / "oidc.toml"
        (folder / "client.secret").write_text(f"{CLIENT_SECRET}\r\n")
        self.write(WORKERS)
        super().__init__(folder, f"users.oidc_file = '{self.file}'\nconsole.listen = '127.0.0.1:0'", **options)

    def __enter__(self):
        super().__enter__()
        with contextlib.ExitStack() as unless_ready:
            unless_ready.push(self)
            self.require_login()
            # The console notices that within a second, and its pages then reload.
            session = f"{self.console}/api/session"
            wait_for(lambda: requests.get(session, verify=self.ca, timeout=PATIENCE_S).json()["state"] == "needs_login")
            unless_ready.pop_all()
        return self

    @property
    def console(self):
        return re.findall(r"the console is there.*?(https://[\d.:]+)", self.node.log())[-1]

    def write(self, rules):
        head = f"[providers.company]\nissuer = '{self.provider.issuer}'\naudiences = ['{AUDIENCE}']\n"
        console = f"console = {{ client_id = '{CLIENT_ID}', client_secret_file = 'client.secret' }}\n"
        self.file.write_text(head + console + rules)

    def change_rules(self, rules):
        """Returns when a further rule, for a new identity, is in use."""
        marker = new_name("marker")
        self.write(f"{rules}[[providers.company.rules]]\nclaims = {{ sub = '{marker}' }}\nallow = []")
        token = self.provider.token(marker, groups=None)
        endpoints = {self.node.endpoint, self.node.front.endpoint}
        wait_for(lambda: all(self.as_(token, "--endpoints", it, "whoami").returncode == 0 for it in endpoints))

    def access(self, **token):
        """Of a new identity."""
        name = new_name("user")
        return Access(self.node, ca=self.ca, user=name, token=self.provider.token(name, **token))

    def as_(self, token, *arguments):
        return self.cluster.cli(*arguments, env=self.env | {"TICKETRAIL_TOKEN": token}, check=False)

    def librdkafka(self):
        return {"security.protocol": "SASL_SSL", "ssl.ca.location": str(self.ca), "sasl.mechanism": "OAUTHBEARER"}
