"""Chromium, librdkafka and pika log in through a provider that we did not write."""

import contextlib
import os
import time

import pytest
import rdkafka
import requests
from adapters import Access
from adapters.amqp import Amqp
from batches import Record
from providers import OutsideProvider
from single_sign_on import SignOnSite
from steps import round_trip
from support import PATIENCE_S, Process, wait_for

# The provider's page names a stylesheet on the internet.
FLAGS = ["--headless", "--no-sandbox", "--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"]

pytestmark = pytest.mark.direct("it is about a provider; test_single_sign_on.py relays such logins")


class Chromium(Process):
    """Steered by WebDriver."""

    def start(self):
        port = self.reserve_port()
        self.process = self._spawn(["chromedriver", f"--port={port}"], os.environ)
        wait_for(lambda: self._listens(port))
        self.url = f"http://{self.host}:{port}/session"
        wanted = {"acceptInsecureCerts": True, "goog:chromeOptions": {"args": FLAGS}}
        self.url += "/" + self.call("", capabilities={"alwaysMatch": wanted})["sessionId"]
        self._owned.callback(requests.delete, self.url, timeout=PATIENCE_S)

    def call(self, path, **body):
        return requests.post(self.url + path, json=body, timeout=4 * PATIENCE_S).json()["value"]

    def find(self, xpath):
        def look():
            found = self.call("/elements", using="xpath", value=xpath)
            return isinstance(found, list) and found

        (element,) = wait_for(look)[0].values()
        return f"/element/{element}"

    def log_in(self, sub):
        self.call(self.find("//button[.='Log in with company']") + "/click")
        self.call(self.find("//input[@name='sub']") + "/value", text=sub)
        self.call(self.find("//button[.='Authorize']") + "/click")


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    with contextlib.closing(OutsideProvider(tmp_path_factory.mktemp("provider"))) as provider:
        provider.start()
        provider.add_person("1001", email="ada@example.com", groups=["workers"])
        with SignOnSite(tmp_path_factory.mktemp("site"), provider, kafka=True) as site:
            yield site


def test_chromium_logs_in_and_returns_to_its_page(site, tmp_path):
    site.cli("queue", "create", "user-orders")
    with contextlib.closing(Chromium(tmp_path)) as browser:
        browser.start()
        browser.call("/url", url=f"{site.console}/login")
        browser.log_in("eve@example.com")
        browser.find("//*[@class='bad'][contains(., 'no rule of provider')]")
        browser.call("/url", url=f"{site.console}/queues/default/user-orders")
        browser.log_in("1001")
        browser.find("//header//b[.='company/ada@example.com']")
        browser.find("//h1[contains(., 'user-orders')]")


def test_pika_logs_in(site):
    round_trip(Amqp, Access(site.node, ca=site.ca, user="user", token=site.provider.token("1001")))


def test_librdkafka_logs_in(site):
    settings = site.librdkafka() | {"oauth_cb": lambda _: (site.provider.token("1001"), time.time() + 600)}
    rdkafka.produce(rdkafka.producer(site.node, settings), "user-events", [Record(b"hello")])
    with rdkafka.consumer(site.node, "user-readers", settings) as consumer:
        consumer.subscribe(["user-events"])
        assert [record.value() for record in rdkafka.consume(consumer, 1)] == [b"hello"]
