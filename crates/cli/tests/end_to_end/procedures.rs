//! The commands of the operator's procedures, with nodes that run.

mod site;

use std::net::TcpListener;

use serde_json::json;
use ticketrail_tests::cluster::ports;

use self::site::Site;

#[test]
fn can_stop_makes_the_checks_of_a_start() {
    let mut site = Site::init(&[]);
    site.start(1);
    // The only voter can never stop, but a learner can.
    let file = "ticketrail-2.toml";
    site.join(2);
    let good: toml::Table = site.read(file).parse().unwrap();
    site.start(2);

    let other_program = TcpListener::bind("127.0.0.1:0").unwrap();
    let in_use = format!("redis.listen = '{}'", other_program.local_addr().unwrap());
    let other_cluster = format!("cluster_id = '{:032x}'", 7);
    for (change, wanted) in [
        (other_cluster.as_str(), "`cluster_id` says 0000"),
        ("node_id = 3", "`node_id` says 3"),
        ("data_dir = 'empty'", "`data_dir` has changed"),
        (in_use.as_str(), "of `redis.listen`"),
        ("log.filter = 'ticketrail=loud'", "`log.filter` must be"),
    ] {
        let mut changed = good.clone();
        changed.extend(change.parse::<toml::Table>().unwrap());
        site.write(file, &changed.to_string());
        site.refused("cluster can-stop 2", wanted);
    }
    site.write(file, &good.to_string());
    site.ok("cluster can-stop 2 --wait --timeout 1m");
}

#[test]
fn renewal_refuses_the_files_of_another_cluster_and_of_a_removed_node() {
    let mut site = Site::init(&[]);
    let renew = "certificate renew ticketrail-1.toml";
    assert!(site.ok(renew).contains("check yourself"));
    site.start(1);
    site.ok("init --secure --nodes a --to old --ca-dir .");
    let of_old = "old/ticketrail-1.toml --ca-dir .";
    for verb in ["renew", "replace-ca trust"] {
        let wanted = "old/ticketrail-1.toml is of cluster";
        site.refused(&format!("certificate {verb} {of_old}"), wanted);
    }
    site.ok(&format!("certificate renew {of_old} --offline"));

    site.join(2);
    site.ok("certificate create --nodes 2=b");
    let both = format!("{renew} ticketrail-2.toml");
    assert!(!site.ok(&both).contains("check yourself"));
    site.start(2);
    site.ok("cluster remove 2 --timeout 1m");
    site.refused(
        &both,
        "ticketrail-2.toml is of node 2, which is not a member",
    );
    site.refused("certificate renew ticketrail-2.pem", "is of node 2");
    site.ok(renew);
}

#[test]
fn the_status_shows_an_administrator_which_settings_differ() {
    let mut site = Site::init(&[]);
    site.start(1);
    site.join(2);
    let (file, port) = ("ticketrail-2.toml", ports::free());
    let own = format!("redis = {{ listen = '127.0.0.1:{port}', namespace = 'hidden' }}");
    site.write(file, &format!("{own}\n{}", site.read(file)));
    site.start(2);
    let said = site.ok("cluster status");
    for line in [
        "redis.listen: not set on node 1; open on node 2",
        "redis.namespace: \"default\" on node 1; \"hidden\" on node 2",
    ] {
        assert!(said.contains(line), "{said}");
    }
    let values = json!([{"value": null, "node_ids": [1]}, {"value": "open", "node_ids": [2]}]);
    let expected = json!({"setting": "redis.listen", "values": values});
    assert_eq!(site.status()["differing_settings"][0], expected);

    site.ok("user create shop --write-token shop.token");
    let said = site.ok("cluster status --token-file shop.token");
    assert!(!said.contains("hidden"), "{said}");
}

#[test]
fn a_node_that_joins_gets_the_ports_settings_key_and_names_of_the_members() {
    // The second node on a machine gets the next port.
    let [amqp, redis, sqs, kafka, console] = [(); 5].map(|()| ports::free_with(&[1]));
    let flags = format!("--amqp {amqp} --redis {redis} --sqs {sqs} --kafka {kafka}");
    let mut site = Site::init(&[&flags, "--names shop.example"]);
    let first = "ticketrail-1.toml";
    let own = format!("election_timeout_ms = 1500\nconsole.listen = '127.0.0.1:{console}'");
    site.write(first, &format!("{own}\n{}", site.read(first)));
    site.start(1);

    site.join(2);
    let second = site.written("ticketrail-2.toml");
    assert_eq!(
        second.kafka.listen,
        Some(format!("127.0.0.1:{}", kafka + 1))
    );
    assert_eq!(second.election_timeout_ms, Some(1_500));
    assert_eq!(second.limits.body_bytes_max, None);
    assert_eq!(
        site.shown("ticketrail-2.toml")[0]["names"][3],
        "shop.example"
    );
    site.start(2);
    let status = site.status();
    assert_eq!(status["nodes"][1]["up"], true);
    assert_eq!(status["differing_settings"], json!([]));

    site.write("ticketrail-signing.key", &"0".repeat(64));
    let said = site.join(3);
    assert!(
        said.contains("the members' signing key is not in"),
        "{said}"
    );
    assert_eq!(site.written("ticketrail-3.toml").sqs.signing_key_file, None);
}
