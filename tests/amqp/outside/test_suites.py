"""Runs the tests that the clients ship, each suite against a follower of a new cluster.

Their sources come from PyPI and Debian. `exceptions.toml` lists the tests that do not pass.
"""

import re
import shutil
import subprocess
from pathlib import Path

import pytest
from support.outside import TEST_SECONDS_MAX, Outcome, unpack
from support.programs import GO_ENV, output

GO_PACKAGE = "github.com/rabbitmq/amqp091-go"

# Where the suites look for the CA, and for a client's certificate and key.
CERTIFICATE_FILES = {
    "aiormq": ("tests/certs/ca.pem", "tests/certs/client.pem", "tests/certs/client.key"),
    "amqp": ("t/certs/ca_certificate.pem", "t/certs/client_certificate.pem", "t/certs/client_key.pem"),
}

pytestmark = pytest.mark.timeout(1800)


@pytest.mark.parametrize(
    ("package", "tests"),
    [
        pytest.param("aio-pika", "tests/test_amqp.py::TestCaseAmqp", id="aio-pika-basics"),
        pytest.param("aio-pika", "tests", id="aio-pika-all", marks=pytest.mark.slow),
        pytest.param("aiormq", "tests", id="aiormq", marks=pytest.mark.slow),
        pytest.param("amqp", "t/integration/test_rmq.py", id="py-amqp", marks=pytest.mark.slow),
        pytest.param("amqpstorm", "amqpstorm/tests/functional", id="amqpstorm", marks=pytest.mark.slow),
        pytest.param("kombu", "t/integration/test_py_amqp.py", id="kombu", marks=pytest.mark.slow),
    ],
)
def test_python_client(package, tests, server, certificates, judge, tmp_path):
    source = unpack(package, tmp_path)
    for ours, theirs in zip(certificates, CERTIFICATE_FILES.get(package, ()), strict=False):
        (source / theirs).parent.mkdir(exist_ok=True)
        shutil.copy(ours, source / theirs)
    env = {
        # py-amqp and kombu
        "RABBITMQ_HOST": server.host,
        "RABBITMQ_5672_TCP": str(server.port),
        "RABBITMQ_5671_TCP": str(server.port),
        # amqpstorm, whose defaults name its author's server
        "AMQP_HOST": server.host,
        "AMQP_SSL_HOST": server.host,
        "AMQP_URI": server.url(),
        "AMQP_SSL_URI": server.url().replace("amqp:", "amqps:"),
        "AMQP_HTTP_URL": f"http://{server.host}:{server.management_port}",
        "AMQP_USERNAME": "guest",
        "AMQP_PASSWORD": "guest",
        **dict(zip(("AMQP_CAFILE", "AMQP_CERTFILE", "AMQP_KEYFILE"), map(str, certificates), strict=True)),
    }
    options = [] if package.startswith("aio") else ["-p", "no:aiomisc"]
    judge.pytest_suite(package, source, [tests], server.port, options, env)


@pytest.mark.slow
def test_amqp091_go(server, judge, tmp_path):
    for file in Path(GO_ENV["GOPATH"], "src", GO_PACKAGE).glob("*.go"):
        # Three tests would check nothing unless the broker calls itself RabbitMQ.
        (tmp_path / file.name).write_text(file.read_text().replace('== "RabbitMQ"', '!= ""'))
    program = tmp_path / "tests"
    output("go", "test", "-c", "-vet=off", "-tags=integration", "-o", program, cwd=tmp_path)
    sources = [file.read_text() for file in tmp_path.glob("*_test.go")]
    with_broker = "".join(source for source in sources if "//go:build integration" in source)
    names = re.findall(r"^func (Test\w+)\(t ", with_broker, re.MULTILINE)

    # Each test has a process of its own, since one that panics would end the rest.
    def run_one(name):
        command = [program, "-test.v", f"-test.run=^{name}$", f"-test.timeout={TEST_SECONDS_MAX}s"]
        done = subprocess.run(command, env={"AMQP_URL": server.url()}, stdout=subprocess.PIPE, text=True)
        print(done.stdout)
        if done.returncode:
            return Outcome("failed", [done.stdout])
        return Outcome("skipped" if "--- SKIP" in done.stdout else "passed")

    left_out = judge.exceptions("amqp091-go", "left_out")
    chosen = [name for name in names if judge.word in name and not name.startswith(left_out)]
    judge.suite("amqp091-go", lambda names: {name: run_one(name) for name in names}, chosen)


@pytest.fixture
def server(request, certificates):
    if request.config.getoption("--rabbitmq"):
        return request.getfixturevalue("rabbitmq")
    ca, certificate, key = certificates
    config = f"""
        tls = {{ client_ca = "{ca}", certificate = "{certificate}", key = "{key}", between_nodes = false }}
        limits = {{ body_bytes_max = {4 << 20} }}  # amqpstorm sends 2.3 MiB
    """
    cluster = request.getfixturevalue("new_cluster")(nodes=3, config=config)
    # A cluster without users accepts any login. With one, it accepts `guest` and refuses unknown names.
    cluster.cli("user", "create", "first")
    return cluster.follower()


@pytest.fixture(scope="module")
def certificates(tmp_path_factory):
    """A CA, and one certificate with its key that nodes and clients both use."""
    folder = tmp_path_factory.mktemp("certificates")
    create = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc"
    for options in (
        "-subj /CN=ca -out ca.pem -keyout ca.key -addext keyUsage=keyCertSign",
        "-subj /CN=localhost -out own.pem -keyout own.key -CA ca.pem -CAkey ca.key"
        " -addext basicConstraints=CA:FALSE -addext subjectAltName=DNS:localhost,IP:127.0.0.1",
    ):
        output(*create.split(), *options.split(), cwd=folder)
    return folder / "ca.pem", folder / "own.pem", folder / "own.key"
