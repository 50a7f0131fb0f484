"""One backup, one archive and one TLS policy cover all shards, and each shard can be restored by itself."""

import contextlib
import shutil

import buckets
import grpc
import pytest
import ticketrail
from support import objects, wait_for
from support.shards import added, new_shard
from support.site import Site
from test_shards import outage, refusal
from ticketrail.v1.cluster_service_pb2_grpc import ClusterServiceStub


@pytest.fixture
def main(new_cluster):
    return new_cluster()


@pytest.fixture
def events(main):
    """It owns `clicks`. That and `default` have one message."""
    with added(new_shard(main, "events"), main.cli) as shard:
        create(main, "clicks", "events")
        create(main, "default", "main")
        yield shard


def create(main, namespace, shard):
    main.cli("namespace", "create", namespace, f"--shard={shard}")
    main.cli("queue", "create", "jobs", namespace=namespace)
    main.cli("publish", "jobs", f"of {namespace}", namespace=namespace)


def delete(main, namespace):
    main.cli("queue", "delete", "jobs", "--force", "--yes", namespace=namespace)
    main.cli("namespace", "delete", namespace)


def messages(cluster, namespace):
    return [it["body"] for it in objects(cluster.cli, f"--namespace={namespace}", "queue", "peek", "jobs")]


def restore(cluster, source, folder=None):
    """Starts its node from a backup or an archive, in place of what it had. Returns what `restore` prints."""
    (node,) = cluster.nodes
    if node.data.exists():
        node.kill()
        shutil.rmtree(node.data)
    printed = (folder or cluster).cli("restore", f"--from={source}", *node.flags).stdout
    node.launch()
    return printed


def attach(main, shard):
    return main.cli("shard", "create", "events", "--peer", shard.nodes[0].peer).stdout


def test_one_backup_restores_all_shards(main, events):
    nightly = main.folder / "nightly"
    (taken,) = objects(events.cli, "backup", "--to", nightly)
    assert (taken["messages"], [it["shard"] for it in taken["shards"]]) == (2, ["main", "events"])
    main.cli("publish", "jobs", "later", namespace="clicks")

    assert "attach `events`" in restore(main, nightly)
    assert "shard create events" in restore(events, nightly)
    wait_for(main.nodes[0].serves)
    assert "not been attached" in outage(main, "publish", "jobs", "early", namespace="clicks")
    assert "attached again" in attach(main, events)
    for cluster in main, events:
        assert (messages(cluster, "clicks"), messages(cluster, "default")) == (["of clicks"], ["of default"])


def test_a_backup_is_whole_or_leaves_nothing(main, events):
    with grpc.insecure_channel(main.endpoints) as channel, pytest.raises(grpc.RpcError, match="several shards"):
        next(ClusterServiceStub(channel).Backup(ticketrail.BackupRequest()))

    main.cli("backup", "--to=nightly")
    assert "events: 1 message" in main.cli("backup", "verify", "nightly").stdout
    assert "`shard = " in refusal(main, "restore", "--from=nightly/events", *main.nodes[0].flags)
    shutil.rmtree(main.folder / "nightly/events")
    assert "nightly/events" in refusal(main, "backup", "verify", "nightly")

    # The part of `main` comes last.
    main.nodes[0].kill()
    assert "admin socket); this is about shard `main`" in outage(events, "backup", "--to=half")
    assert not (events.folder / "half").exists()
    assert "only the shard `events`" in events.cli("backup", "--to=part", "--shard=events").stdout


def test_a_restored_shard_replaces_only_one_that_is_gone(main, events):
    create(main, "deleted", "events")
    create(main, "moved", "events")
    main.cli("backup", "--to=nightly")
    delete(main, "deleted")
    delete(main, "moved")
    create(main, "moved", "main")
    create(main, "newer", "events")
    (receipt,) = (it["receipt"] for it in objects(main.cli, "--namespace=clicks", "receive", "jobs"))

    with contextlib.closing(new_shard(main, "events", folder="restored")) as restored:
        (old,), (new,) = events.nodes, restored.nodes
        restore(restored, main.folder / "nightly", main)
        command = ("shard", "create", "events", "--peer", new.peer)
        wait_for(lambda: "still answer" in refusal(main, *command))
        assert "not been attached" in outage(restored, "publish", "jobs", "early", namespace="clicks")
        old.kill()
        assert "namespace `moved`" in refusal(main, *command)
        delete(main, "moved")
        attach(main, restored)

        assert "receipt" in refusal(main, "settle", "--ack", "jobs", receipt, namespace="clicks")
        for namespace in "clicks", "deleted", "moved":
            assert messages(main, namespace) == [f"of {namespace}"]
        main.cli("queue", "create", "jobs", namespace="newer")
        old.launch()
        wait_for(lambda: not old.is_running())
        assert "replaced by a restored one" in old.log()
        assert messages(main, "clicks") == ["of clicks"]


def test_a_restored_main_takes_a_running_shard_with_all_that_it_has(main, events, new_cluster):
    main.cli("backup", "--to=nightly")
    create(main, "newer", "events")
    login = {"TICKETRAIL_TOKEN": main.cli("user", "create", "newer").stdout.strip()}
    events.cli("whoami", env=login)

    rehearsal = new_cluster()
    restore(rehearsal, main.folder / "nightly")
    wait_for(rehearsal.nodes[0].serves)
    assert "still answers" in refusal(rehearsal, "shard", "create", "events", "--peer", events.nodes[0].peer)

    restore(main, "nightly")
    wait_for(main.nodes[0].serves)
    attach(main, events)
    assert messages(main, "newer") == messages(events, "newer") == ["of newer"]
    assert "NOT_LOGGED_IN" in refusal(events, "whoami", env=login)


def test_a_lost_shard_without_a_backup_can_be_given_up(main, events):
    assert "is not lost" in refusal(main, "shard", "remove", "events", "--lost")
    (node,) = events.nodes
    node.kill()
    assert "namespace delete" in refusal(main, "shard", "remove", "events")
    main.cli("shard", "remove", "events", "--lost")
    create(main, "clicks", "main")
    node.launch()
    wait_for(lambda: not node.is_running())
    assert "was removed" in node.log()


def test_all_shards_use_one_archive(main, tmp_path):
    store = buckets.Folder(tmp_path)
    main.cli("archive", "enable", store.url, "--restore-point-every=1s", "--keep-restore-points=1h")
    with added(new_shard(main, "events"), main.cli) as events:
        create(main, "clicks", "events")
        create(main, "default", "main")

        def points():
            return {it["shard"]: it["restore_points"] for it in objects(main.cli, "archive", "status")}

        # The next point may have begun before the messages were published.
        before = points()
        assert list(before) == ["main", "events"]
        wait_for(lambda: all(count >= before[shard] + 2 for shard, count in points().items()))
        restore(main, store.url)
        restore(events, store.url)
        wait_for(main.nodes[0].serves)
        attach(main, events)
        assert (messages(main, "clicks"), messages(main, "default")) == (["of clicks"], ["of default"])
        assert [it["faults"] for it in objects(main.cli, "archive", "verify")] == [[], []]

        # A backup has no archive, and the folder of the replaced group is in nobody's way.
        main.cli("backup", "--to=nightly")
        restore(events, main.folder / "nightly")
        attach(main, events)
        main.cli("archive", "status")

        main.cli("archive", "disable", "--wait", "--shard=events")
        assert "not every shard" in refusal(main, "archive", "status")
        main.cli("archive", "disable", "--wait")
        assert [it["state"] for it in objects(main.cli, "archive", "status")] == ["off", "off"]


def test_the_tls_policy_holds_in_all_shards(tmp_path):
    with Site(tmp_path) as site:
        main = site.cluster

        def is_refused(shard):
            return "TLS" in shard.cli("--timeout=3s", "queue", "list", namespace="clicks", check=False).stderr

        with added(new_shard(main, "events", config=site.tls_settings), site.cli) as events:
            site.cli("namespace", "create", "clicks", "--shard=events")
            events.cli("queue", "list", namespace="clicks")
            events.cli("cluster", "tls", "require", "--force", env=site.env)
            assert is_refused(events)
            assert is_refused(main)

            with added(new_shard(main, "later", config=site.tls_settings), site.cli) as later:
                wait_for(lambda: is_refused(later))
                site.cli("cluster", "tls", "allow-plain")
                assert not any(map(is_refused, (main, events, later)))
                later.nodes[0].kill()
                assert "shard `later`" in refusal(main, "cluster", "tls", "require", "--force", env=site.env)
                assert not is_refused(events)
                later.nodes[0].start()
                site.cli("cluster", "tls", "require", "--force")
                later.nodes[0].kill()
                assert "shard `later` lacks" in refusal(main, "cluster", "tls", "allow-plain", env=site.env)
                wait_for(lambda: not is_refused(events))


def test_only_main_changes_shards(main, events):
    socket = f"--endpoints=unix:{events.nodes[0].data}/admin.sock"
    for command in ("create", "jobs", "--peer", main.nodes[0].peer), ("remove", "events", "--lost"):
        assert "only `main`" in refusal(events, socket, "shard", *command)
    assert "SHARD_NOT_FOUND" in refusal(main, "archive", "disable", "--shard=event")
