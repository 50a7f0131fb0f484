//! The commands of the operator's procedures, with nodes that run.

mod site;

use std::net::TcpListener;

use self::site::{Site, free_address};

#[test]
fn can_stop_makes_the_checks_of_a_start() {
    let mut site = Site::init(&[]);
    site.start(1);
    // The only voter can never stop, but a learner can.
    let file = "ticketrail-2.toml";
    site.ok(&format!(
        "init --join --secure --data-dir data --nodes {}",
        free_address()
    ));
    let mut good: toml::Table = site.read(file).parse().unwrap();
    good.insert("learner".to_owned(), true.into());
    site.write(file, &good.to_string());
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
