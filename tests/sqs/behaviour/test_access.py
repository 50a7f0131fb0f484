"""Users, rights and TLS hold for AWS SDKs as they do for gRPC. botocore makes all signatures."""

import contextlib
import datetime
import http.client
import secrets
import urllib.parse
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import aws
import pytest
from aws import refused
from botocore import auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from queues import Queue, bodies
from support import PATIENCE_S, Cluster, Site, objects, wait_for
from support.programs import output

# Requests are signed for this address as a client behind a proxy signs them. Nothing connects to it.
PUBLIC_URL = "https://queues.invalid/sqs"
ALL_RIGHTS = "configure,publish,consume"


def signing_key(folder, name="signing.key"):
    """The setting for a new signing key."""
    (folder / name).write_text(secrets.token_hex(32))
    return f"sqs.signing_key_file = '{folder / name}'"


def key_of(printed):
    """The options of boto3 for the variables that the command line prints."""
    return {name.lower(): value for name, value in (line.split("=") for line in printed.splitlines())}


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    """It requires a login, but not TLS."""
    folder = tmp_path_factory.mktemp("closed")
    with Site(folder, f"sqs.url = '{PUBLIC_URL}'\n{signing_key(folder)}", sqs=True) as site:
        site.require_login()
        yield site


@pytest.fixture(scope="module")
def endpoint(site):
    return site.node.sqs_url.replace("http:", "https:")


@pytest.fixture(scope="module")
def log_in(site, endpoint):
    def log_in(service="sqs", protocol="json", **options):
        return aws.client(service, endpoint, protocol, verify=str(site.ca), **options)

    return log_in


@pytest.fixture(scope="module")
def shop(site, log_in):
    """The access key of a user who has the queue `shop`."""
    key = key_of(site.user("shop", "--access-key"))
    log_in(**key).create_queue(QueueName="shop")
    return key


@pytest.fixture
def send(site):
    """Sends botocore's requests, all on one connection. Returns the code of the error, if there is one."""
    connection = http.client.HTTPSConnection(site.node.host, site.node.sqs_port, context=site.tls(), timeout=PATIENCE_S)

    def send(request, path=None, body=None, **headers):
        prepared, url = request.prepare(), urllib.parse.urlsplit(request.url)
        target = path or f"{url.path}?{url.query}".rstrip("?")
        connection.request(prepared.method, target, body or prepared.body, {**prepared.headers, **headers})
        response = connection.getresponse()
        answer = aws.Answer(response.status, response.headers, response.read())
        return None if answer.status == http.HTTPStatus.OK else answer.xml("Error/Code")

    with contextlib.closing(connection):
        yield send


def signed(url, key, minutes=0, expires=None, headers=None, action="GetQueueUrl", **parameters):
    """A request by a client whose clock is `minutes` ahead. With `expires` it is a presigned URL."""
    parameters = {"Action": action, **(parameters or {"QueueName": "shop"})}
    credentials = Credentials(*key.values())
    if expires:
        request = AWSRequest("GET", url, params=parameters)
        signer = auth.SigV4QueryAuth(credentials, "sqs", "eu-west-1", expires)
    else:
        request = AWSRequest("POST", url, {"Content-Type": aws.FORM_TYPE, **(headers or {})}, parameters)
        signer = auth.SigV4Auth(credentials, "sqs", "eu-west-1")
    time = datetime.datetime.now(datetime.UTC) + datetime.timedelta(minutes=minutes)
    with mock.patch.object(auth, "get_current_datetime", return_value=time):
        signer.add_auth(request)
    return request


def round_trip(sqs, name):
    queue = Queue.create(sqs, name)
    queue.send("grüß + dich")
    message = queue.one()
    assert message["Body"] == "grüß + dich"
    queue.delete(message)


def failed_logins(site, user):
    refusals = site.cli("audit", "--refused")
    return "\n".join(line for line in refusals.splitlines() if user in line)


@pytest.mark.parametrize("protocol", ["json", "forms"])
def test_an_access_key_logs_in_and_a_wrong_secret_does_not(site, log_in, shop, protocol):
    round_trip(log_in(protocol=protocol, **shop), f"shop-{protocol}")
    wrong = log_in(protocol=protocol, **shop | {"aws_secret_access_key": "wrong"})
    with refused("SignatureDoesNotMatch", "AWS_SECRET_ACCESS_KEY", status=403):
        wrong.create_queue(QueueName="shop-never")
    assert "shop-never" not in site.cli("queue", "list")
    assert "the signature is wrong" in failed_logins(site, "shop")


def test_an_access_key_signs_for_sns_too(log_in, shop):
    sns = log_in("sns", **shop)
    assert sns.create_topic(Name="shop-events")["TopicArn"] == aws.arn("shop-events", "sns")
    with refused("AuthorizationError", "user `shop` may not configure `other`", status=403):
        sns.create_topic(Name="other")


def test_sts_tells_the_account_and_the_user_and_nothing_else(log_in, shop):
    sts = log_in("sts", **shop)
    identity = sts.get_caller_identity()
    assert (identity["Account"], identity["UserId"]) == (aws.ACCOUNT, "shop")
    assert identity["Arn"] == f"arn:aws:iam::{aws.ACCOUNT}:user/shop"
    with refused("InvalidAction", "GetSessionToken"):
        sts.get_session_token()
    with refused("AccessDenied", "requires authentication", status=403):
        log_in("sts").get_caller_identity()


def test_other_keys_are_anonymous_unless_they_look_like_ours(log_in):
    with refused("AccessDenied", "requires authentication", "--access-key", status=403):
        log_in(aws_access_key_id="AKIAIOSFODNN7EXAMPLE", aws_secret_access_key="any").list_queues()
    with refused("InvalidClientTokenId", "another cluster", status=403):
        log_in(aws_access_key_id="TRAK0123456789ABCDEF", aws_secret_access_key="any").list_queues()


def test_a_token_works_as_the_session_token(site, log_in, shop):
    token, any_key = site.user("billing"), {"aws_access_key_id": "any", "aws_secret_access_key": "any"}
    round_trip(log_in(**any_key, aws_session_token=token), "billing")
    with refused("InvalidClientTokenId", "shortened", status=403):
        log_in(**any_key, aws_session_token=token[:-1]).list_queues()
    with refused("IncompleteSignature", "both"):
        log_in(**shop, aws_session_token=token).list_queues()
    assert log_in(**shop, aws_session_token="left over from Amazon").get_queue_url(QueueName="shop")


def test_a_certificate_logs_in(site, log_in):
    site.cli("certificate", "client", "shipping")
    site.user("shipping", "--certificate", "shipping")
    files = tuple(str(site.folder / f"shipping.{end}") for end in ("pem", "key"))
    round_trip(log_in(config=aws.Config(client_cert=files)), "shipping")


def test_a_login_needs_tls(site, shop):
    token = {"aws_access_key_id": "any", "aws_secret_access_key": "any", "aws_session_token": site.user("careless")}
    for login in (shop, token):
        with refused("InvalidSecurity", "https://", status=403):
            aws.client("sqs", site.node.sqs_url, **login).list_queues()


def test_each_request_of_a_connection_needs_its_own_signature(endpoint, shop, send):
    request = signed(endpoint + "/", shop)
    assert send(request) is None
    assert send(request, body=request.prepare().body.replace("GetQueueUrl", "CreateQueue")) == "SignatureDoesNotMatch"
    assert send(request, path="/?QueueOwnerAWSAccountId=1") == "SignatureDoesNotMatch"
    assert send(AWSRequest("GET", endpoint + "/?Action=ListQueues")) == "AccessDenied"
    assert send(signed(endpoint + "/", shop, headers={"Date": "replaced by botocore"})) is None
    with mock.patch.object(auth.SigV4Auth, "payload", return_value="UNSIGNED-PAYLOAD"):
        unsigned_body = signed(endpoint + "/", shop, headers={"X-Amz-Content-SHA256": "UNSIGNED-PAYLOAD"})
    assert send(unsigned_body) == "SignatureDoesNotMatch"
    assert send(request) is None


def test_a_clock_may_be_wrong_by_15_minutes(site, endpoint, shop, send):
    answers = [send(signed(endpoint + "/", shop, minutes)) for minutes in (-16, -14, 14, 16)]
    assert answers == ["RequestExpired", None, None, "RequestExpired"]
    assert "a clock is wrong" in failed_logins(site, "shop")


def test_a_presigned_url_works_until_it_expires(endpoint, log_in, shop, send):
    url, text = f"{endpoint}/{aws.ACCOUNT}/shop", "a+b c/ü~&="
    request = signed(url, shop, minutes=-59, expires=3600, action="SendMessage", MessageBody=text)
    assert send(request) is None
    request.url = request.url.replace("%2B", "+")
    assert send(request) == "SignatureDoesNotMatch"
    late = signed(url, shop, minutes=-61, expires=3600, action="SendMessage", MessageBody=text)
    assert send(late) == "RequestExpired"
    assert bodies(Queue.create(log_in(**shop), "shop").receive()) == [text]


def test_an_older_signature_is_refused_and_not_taken_for_anonymous(endpoint, shop, send):
    request = AWSRequest("POST", endpoint + "/", {"Content-Type": aws.FORM_TYPE}, {"Action": "ListQueues"})
    auth.SigV2Auth(Credentials(*shop.values())).add_auth(request)
    assert send(request) == "IncompleteSignature"


def test_a_proxy_may_change_the_host_and_the_path(shop, send):
    assert send(signed(PUBLIC_URL, shop), path="/") is None
    elsewhere = signed("https://other.invalid:8443/", shop)
    assert send(elsewhere) == "SignatureDoesNotMatch"
    assert send(elsewhere, Host="other.invalid:8443") is None
    assert send(elsewhere, **{"X-Forwarded-Host": "other.invalid:8443"}) is None


def test_each_operation_needs_its_right(site, log_in):
    admin = log_in(aws_access_key_id="a", aws_secret_access_key="a", aws_session_token=site.env["TICKETRAIL_TOKEN"])
    url = admin.create_queue(QueueName="rights")["QueueUrl"]
    sqs = log_in(**key_of(site.cli("user", "create", "rights", "--access-key")))
    for right, operation in {
        "watch": lambda: sqs.get_queue_attributes(QueueUrl=url, AttributeNames=["All"]),
        "publish": lambda: sqs.send_message(QueueUrl=url, MessageBody="a"),
        "consume": lambda: sqs.receive_message(QueueUrl=url),
        "operate": lambda: sqs.purge_queue(QueueUrl=url),
        "configure": lambda: sqs.delete_queue(QueueUrl=url),
    }.items():
        with refused("AccessDenied", f"ticketrail user allow rights {right} rights", status=403):
            operation()
        site.cli("user", "allow", "rights", right, "rights")
        operation()


def test_a_key_keeps_its_namespace_through_a_rotation(site, log_in):
    refusal = site.cluster.cli("user", "create", "eu", "--access-key", namespace="eu", env=site.env, check=False)
    assert "`eu` not found" in refusal.stderr
    site.cli("namespace", "create", "eu")
    old = log_in(**key_of(site.cli("user", "create", "eu", "--access-key", "--namespace=eu")))
    site.cli("user", "allow", "eu", ALL_RIGHTS, "*", "--namespace=eu")
    old.create_queue(QueueName="invoices")
    assert "invoices" in site.cli("queue", "list", "--namespace=eu")

    second = log_in(**key_of(site.cli("user", "rotate", "eu", "--access-key")))
    assert old.get_queue_url(QueueName="invoices") and second.get_queue_url(QueueName="invoices")
    key = key_of(site.cli("user", "rotate", "eu", "--access-key", "--end-old=0s"))
    for ended in (old, second):
        with refused("InvalidClientTokenId", "expired at", status=403):
            ended.list_queues()
    assert log_in(**key).get_queue_url(QueueName="invoices")
    assert f"access key {key['aws_access_key_id']} in eu" in site.cli("user", "show", "eu")


def test_the_rotation_of_a_token_says_that_access_keys_stay(site):
    site.user("robbed", "--access-key")
    done = site.cluster.cli("user", "rotate", "robbed", "--end-old=0s", env=site.env)
    assert "ticketrail user rotate robbed --access-key" in done.stderr


def test_a_key_stops_with_its_user_or_its_time(site, endpoint, send):
    key = key_of(site.user("brief", "--access-key"))
    request = signed(endpoint + "/", key, action="ListQueues", QueueNamePrefix="brief")
    assert send(request) is None
    site.cli("user", "disable", "brief")
    assert send(request) == "InvalidClientTokenId"
    site.cli("user", "enable", "brief")
    assert send(request) is None
    site.cli("user", "end-secret", "brief", key["aws_access_key_id"], "--after=100ms")
    wait_for(lambda: send(request) == "InvalidClientTokenId")


def test_no_secret_is_stored_or_logged(site, shop):
    site.cli("backup", "--to=backup")
    audit = site.cli("audit", "--user=ops")
    assert f"with access key {shop['aws_access_key_id'].removeprefix('TRAK').lower()}" in audit
    files = [file for file in (*site.node.data.rglob("*"), *(site.folder / "backup").rglob("*")) if file.is_file()]
    kept = [audit.encode(), site.node.log().encode(), *(file.read_bytes() for file in files)]
    for secret in (shop["aws_secret_access_key"], (site.folder / "signing.key").read_text()):
        assert not any(secret.encode() in one or bytes.fromhex(secret) in one for one in kept)


def test_an_access_key_does_not_keep_the_last_administrator(site):
    site.cli("user", "rotate", "ops", "--access-key")
    token_id = site.env["TICKETRAIL_TOKEN"].split("_")[1]
    refusal = site.cluster.cli("user", "end-secret", "ops", token_id, env=site.env, check=False)
    assert refusal.returncode and "administrator" in refusal.stderr


@pytest.mark.slow
def test_a_node_without_the_signing_key_says_so_and_other_keys_stay_anonymous(tmp_path):
    cluster = Cluster(tmp_path, 3, sqs=True)
    right, other, without = cluster.nodes
    right.config += "\n" + signing_key(tmp_path)
    other.config += "\n" + signing_key(tmp_path, "other.key")
    with cluster:
        create = ("user", "create", "shop", "--access-key")
        refusal = cluster.cli(*create, f"--endpoints={without.endpoint}", check=False)
        assert "sqs.signing_key_file" in refusal.stderr
        key = key_of(cluster.cli(*create, f"--endpoints={right.endpoint}").stdout)
        cluster.cli("user", "allow", "shop", ALL_RIGHTS, "*")
        wait_for(lambda: "another signing key" in other.log())

        round_trip(aws.client("sqs", right.sqs_url, **key), "shop")
        for node, cause in ((other, "another signing key"), (without, "no signing key")):
            # SDKs repeat after a 503, and a load balancer may then choose a better node.
            with refused("ServiceUnavailable", f"node {node.id}", cause, status=503):
                aws.client("sqs", node.sqs_url, **key).list_queues()
            assert cause in cluster.cli("audit", "--refused").stdout
            round_trip(aws.client("sqs", node.sqs_url), f"anonymous-{node.id}")
        assert "signing key" not in right.log()
        assert objects(cluster.cli, "user", "show", "shop")[0]["secrets"][0]["last_used_at"]


@pytest.mark.slow
def test_a_long_poll_ends_when_its_key_is_revoked(new_cluster, tmp_path):
    cluster = new_cluster(1, config=signing_key(tmp_path))
    key = key_of(cluster.cli("user", "create", "polls", "--access-key").stdout)
    cluster.cli("user", "allow", "polls", ALL_RIGHTS, "*")
    (node,) = cluster.nodes
    queue = Queue.create(aws.client("sqs", node.sqs_url, **key))
    with ThreadPoolExecutor() as pool:
        poll = pool.submit(queue.receive, WaitTimeSeconds=20)
        wait_for(node.blocked_calls)
        cluster.cli("user", "end-secret", "polls", key["aws_access_key_id"])
        with refused("InvalidClientTokenId", status=403):
            poll.result()


def test_curl_publishes_with_a_token(site, endpoint, log_in):
    token = site.user("hook")
    queue = Queue.create(log_in(aws_session_token=token, aws_access_key_id="any", aws_secret_access_key="any"), "hook")

    def status(*login):
        form = ["-d", "Action=SendMessage", "--data-urlencode", "MessageBody=größe=7&8"]
        shown = ["-sS", "-o", "/dev/null", "-w", "%{http_code}"]
        return output("curl", "-q", *shown, "--cacert", site.ca, *login, *form, f"{endpoint}/{aws.ACCOUNT}/hook")

    assert status() == "403"
    assert status("-H", f"Authorization: Bearer {token}") == "200"
    assert bodies(queue.receive()) == ["größe=7&8"]
