"""The manual's procedures in a row, on one secured cluster, while clients of all protocols work."""

import contextlib
import ssl

import aws
import pytest
from adapters import PROTOCOLS, Access
from flows import KINDS, Flow, Moment, RedisReader, Traffic
from manual import Machine, Operator, quote
from steps import round_trip
from support import PATIENCE_S, wait_for

# Longer than a long poll of the adapter for SQS.
CALL_MAX_S = 10


@pytest.mark.slow
@pytest.mark.direct("the manual sets up one shard")
@pytest.mark.timeout(900)
def test_the_procedures_in_a_row_lose_only_what_came_after_the_backup(tmp_path_factory):
    with Operator(tmp_path_factory.mktemp("manual")) as operator:
        set_up(operator)
        with Traffic(create_users_and_flows(operator)) as traffic:
            traffic.wait_for_progress()
            restart_each_node(operator, traffic)
            replace_a_node(operator, traffic)

            began = [flow.now() for flow in traffic.flows]
            operator.run("backups", "ticketrail backup --to nightly")
            ended = [flow.now() for flow in traffic.flows]
            traffic.wait_for_progress()

            # The workers have seen all that the old cluster confirmed, so they are ahead of the backup.
            with traffic.drained():
                restore(operator)
                for flow, moment in zip(traffic.flows, began, strict=True):
                    flow.begin_anew()
                    # A worker returns only when the offsets that it has read are in use again.
                    flow.backlog = flow.confirmed - moment.confirmed
            traffic.release_workers()
            traffic.wait_for_progress()
            for machine in operator.machines:
                check_that_it_serves_every_protocol(operator, machine)

            renew_certificates(operator)
            traffic.wait_for_progress()
            restart_each_node(operator, traffic)
            with traffic.drained():
                for flow, *backup in zip(traffic.flows, began, ended, strict=True):
                    check_what_came_back(flow, *backup)


def set_up(operator: Operator) -> None:
    init = "ticketrail init --secure --nodes $NODE_1,$NODE_2,$NODE_3"
    operator.run("production", init, flags=f"{operator.port_flags} {operator.data_flag}")
    for node_id, machine in enumerate(operator.machines, 1):
        enable_console(operator, machine, node_id)
        operator.install(machine, node_id)
        machine.start()
    operator.run(
        "production",
        "ticketrail context add production --endpoints $ENDPOINTS --ca ticketrail-ca.pem"
        " --token-file admin.token --use",
        {"$ENDPOINTS": operator.endpoints()},
    )
    operator.wait_until_all_vote()


def enable_console(operator: Operator, machine: Machine, node_id: int) -> None:
    own = {"7490": machine.console_port, "$node": machine.host, "$file": f"ticketrail-{node_id}.toml"}
    operator.run("production", r"""printf '\n[console]\nlisten = "%s:7490"\n' $node >>$file""", own)


def access(operator: Operator, machine: Machine, user: str, timeout_s: float = PATIENCE_S) -> Access:
    return Access(machine, ca=operator.ca, user=user, token=operator.token(user), timeout_s=timeout_s)


def create_users_and_flows(operator: Operator) -> list[Flow]:
    for user in "shop", "billing":
        operator.run("production", "ticketrail user create $service --write-token $service.token", {"$service": user})
    operator.run("migrating/sqs", "ticketrail user create shop --access-key > shop.env", {"shop": "signer"})
    operator.run("production", "ticketrail user allow shop publish orders", {"shop": "signer", "orders": "'*'"})
    # The clients flee from each node to the one that stops next, and so are back on the third when it is lost.
    machines = operator.machines[::-1]
    publishers, workers = (
        [access(operator, one, user, CALL_MAX_S) for one in machines] for user in ("shop", "billing")
    )
    flows = []
    for kind in KINDS:
        queue = kind.create(access(operator, machines[0], "admin"))
        operator.run("production", "ticketrail user allow shop publish orders", {"orders": queue})
        operator.run("production", "ticketrail user allow billing consume orders", {"orders": queue})
        if kind.right_to_receive == "peek":
            operator.run("production", "ticketrail user allow billing peek orders", {"orders": queue})
        flows.append(Flow(kind, queue, publishers, workers))
    return flows


def restart_each_node(operator: Operator, traffic: Traffic) -> None:
    for machine in reversed(operator.machines):
        operator.run("membership", "ticketrail cluster can-stop 2 --wait --timeout 10m", {"2": machine.id})
        assert machine.stop() == 0
        machine.start()
        operator.run("membership", "ticketrail health --wait --timeout 10m")
        traffic.wait_for_progress()
    operator.wait_until_all_vote()


def replace_a_node(operator: Operator, traffic: Traffic) -> None:
    machine = operator.machines[2]
    machine.lose_disk()
    traffic.wait_for_progress()
    operator.run("membership", "ticketrail init --join --secure --nodes 10.0.0.3", flags=operator.data_flag)
    quote("membership", "ticketrail serve --config ticketrail-6.toml")
    # The page's cluster has used two more ids before.
    operator.install(machine, 4)
    machine.start()
    operator.run(
        "membership",
        "ticketrail cluster promote 6 --wait --timeout 24h && ticketrail cluster remove 3 && rm ticketrail-3.toml",
        {"6": machine.id},
    )
    operator.wait_until_all_vote()
    check_that_it_serves_every_protocol(operator, machine)
    traffic.wait_for_progress()


def restore(operator: Operator) -> None:
    first, *others = operator.machines
    operator.run("backups", "ticketrail backup verify nightly")
    assert "billing" in operator.run("backups", "ticketrail audit --since 2d --limit 100000")
    for machine in operator.machines:
        machine.lose_disk()

    operator.run("backups", "mkdir old && mv ticketrail-*.toml admin.token old")
    init = "ticketrail init --secure --nodes 10.0.0.1 --ca-dir ."
    operator.run("backups", init, flags=f"{operator.port_flags} {operator.data_flag}")
    operator.run("backups", "cp old/admin.token .")
    enable_console(operator, first, 1)
    operator.install(first, 1)
    operator.members = [first]

    config = "/etc/ticketrail/ticketrail.toml"
    operator.run("backups", f"ticketrail restore --from nightly --config {config}", {config: first.config})
    first.start()
    operator.run("backups", "ticketrail health --wait --timeout 10m")

    operator.run("backups", "ticketrail init --join --secure --nodes 10.0.0.2,10.0.0.3", flags=operator.data_flag)
    for node_id, machine in enumerate(others, 2):
        operator.install(machine, node_id)
        machine.start()
    operator.members = operator.machines
    operator.wait_until_all_vote()


def renew_certificates(operator: Operator) -> None:
    def shown() -> set[str]:
        addresses = [(one.host, protocol.port_of(one)) for one in operator.machines for protocol in PROTOCOLS]
        return {ssl.get_server_certificate(address, timeout=PATIENCE_S) for address in addresses}

    old = shown()
    operator.run("production", "ticketrail certificate renew ticketrail-*.toml")
    for machine in operator.machines:
        operator.install(machine, machine.id)
    wait_for(lambda: shown().isdisjoint(old))
    operator.run("tls", "ticketrail cluster tls")


def check_that_it_serves_every_protocol(operator: Operator, machine: Machine) -> None:
    for protocol in PROTOCOLS:
        round_trip(protocol, access(operator, machine, "admin"))
    # An access key works only on a node that has the cluster's signing key.
    key = dict(line.split("=", 1) for line in (operator.folder / "signer.env").read_text().splitlines())
    options = {"verify": str(operator.ca), **{name.lower(): value for name, value in key.items()}}
    with contextlib.closing(aws.client("sqs", f"https://{machine.host}:{machine.sqs_port}", **options)) as sqs:
        assert sqs.list_queues()["QueueUrls"]


def check_what_came_back(flow: Flow, began: Moment, ended: Moment) -> None:
    """Of the old cluster's messages, the new one delivers those that were waiting at the moment of the backup.

    That moment lies between `began` and `ended`, so only a message that was published or finished meanwhile is free.
    """
    name, back = flow.kind.__name__, {number for number in flow.received if number < flow.first}
    if flow.kind is RedisReader:
        assert not back, f"{name}: read again, although they are before its last id"
        return
    assert back, f"{name}: the backlog is lost"
    end = max(back) + 1
    assert end >= began.confirmed, f"{name}: confirmed before the backup, but lost"
    # The publisher may have been waiting for one more confirm.
    assert end <= ended.confirmed + 1 < flow.first, f"{name}: published after the backup, but back"
    assert set(range(end)) - ended.received <= back, f"{name}: waiting at the backup, but skipped"
    assert back & began.finished <= flow.repeated, f"{name}: finished before the backup, but back"
