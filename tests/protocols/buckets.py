"""The stores of an archive: a folder, and SeaweedFS on loopback."""

import contextlib
import json
import os
import shutil
import signal
import time

import boto3
import botocore.config
import botocore.exceptions
from support import Process, wait_for
from support.process import HOST
from support.relay import Relay

SECRET = "not-a-real-secret"
# Each key with what it may do.
IDENTITIES = {"writer": ["Admin", "Read", "Write", "List"], "reader": ["Read", "List"]}


class Folder:
    def __init__(self, folder):
        self.path = folder / "bucket"
        self.path.mkdir()
        self.url, self.env = f"file://{self.path}", {}

    @contextlib.contextmanager
    def away(self):
        hidden = self.path.rename(self.path.with_name("hidden"))
        yield
        hidden.rename(self.path)


class SeaweedFS(Process):
    url = "s3://archive/prod"

    def start(self):
        data, identities = self.folder / "data", self.folder / "identities.json"
        data.mkdir(parents=True)
        self._owned.callback(shutil.rmtree, data)
        listed = [
            {"name": key, "credentials": [{"accessKey": key, "secretKey": SECRET}], "actions": actions}
            for key, actions in IDENTITIES.items()
        ]
        identities.write_text(json.dumps({"identities": listed}))
        parts = ("master", "volume", "filer", "s3")
        ports = {f"{part}.{port}": self.reserve_port() for part in parts for port in ("port", "port.grpc")}
        command = ["weed", "server", f"-dir={data}", f"-ip={HOST}", f"-ip.bind={HOST}", "-master.telemetry=false"]
        command += ["-s3", f"-s3.config={identities}", "-s3.port.iceberg=0", "-master.volumeSizeLimitMB=1024"]
        self._weed = self._spawn([*command, "-volume.max=0", *(f"-{k}={v}" for k, v in ports.items())], os.environ)
        self.port = ports["s3.port"]
        self.endpoint = f"http://{HOST}:{self.port}"
        self.env = self.env_of("writer")
        once = botocore.config.Config(retries={"total_max_attempts": 1})
        keys = {"aws_access_key_id": "writer", "aws_secret_access_key": SECRET, "region_name": "us-east-1"}
        self.s3 = boto3.client("s3", endpoint_url=self.endpoint, config=once, **keys)
        wait_for(self._takes_large_objects, within=120)

    def env_of(self, key, secret=SECRET):
        return {"AWS_ENDPOINT_URL": self.endpoint, "AWS_ACCESS_KEY_ID": key, "AWS_SECRET_ACCESS_KEY": secret}

    @contextlib.contextmanager
    def away(self):
        """It hangs."""
        self._weed.send_signal(signal.SIGSTOP)
        yield
        self._weed.send_signal(signal.SIGCONT)

    def _takes_large_objects(self):
        with contextlib.suppress(botocore.exceptions.BotoCoreError, botocore.exceptions.ClientError):
            if not self.s3.list_buckets()["Buckets"]:
                self.s3.create_bucket(Bucket="archive")
            return self.s3.put_object(Bucket="archive", Key="probe", Body=bytes(8 << 20))


class Distance(Relay):
    """Delays each request to a store, as the way to a cloud does."""

    DELAY_S = 0.05

    def __init__(self, store):
        self._waiting = set()
        super().__init__(store.port)
        self.env = store.env | {"AWS_ENDPOINT_URL": f"http://{HOST}:{self.port}"}

    def _copy(self, link, source, target, _):
        with contextlib.suppress(OSError):
            while data := source.recv(1 << 20):
                if source is link.node:
                    self._waiting.discard(link)
                elif link not in self._waiting:
                    self._waiting.add(link)
                    time.sleep(self.DELAY_S)
                target.sendall(data)
