//! Nobody listens in, only nodes are nodes, and certificates change while the cluster works.
//!
//! One cluster of `ticketrail init --secure` goes through all of it. [`rollout`] turns TLS on in the cluster of the test `upgrade`.

mod bad_files;
mod eavesdropping;
mod reconnect_storm;
mod renewal;
mod restarts;
pub(crate) mod rollout;
mod site;
mod untrusted_peers;

use std::process::Output;
use std::time::Instant;

use ticketrail_tests::cluster::checks::{agreed, all_acknowledged};

use self::site::Site;
use crate::rolling::load::{Load, QUEUE, QUIET_QUEUE};

const RATE: usize = 400;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs openssl"]
async fn a_secure_cluster_keeps_others_out_and_renews_its_certificates_under_load() {
    let began = Instant::now();
    let mut site = Site::init().await;
    eavesdropping::the_network_sees_no_name_and_no_body(&site).await;
    eavesdropping::a_client_that_is_set_up_wrongly_is_told_what_to_do(&site).await;

    site.cluster.queue(QUIET_QUEUE).create().await;
    let load = Load::start_with(&site.options(), &site.endpoints(), RATE).await;
    let flows = async |site: &Site, when: &str| {
        load.flows(&site.cluster, when).await;
        println!("{:?}: messages flow {when}", began.elapsed());
    };
    flows(&site, "at first").await;

    let before = renewal::Running::now(&site, &load).await;
    renewal::certificates_are_renewed(&site).await;
    flows(&site, "after the renewal").await;
    renewal::the_ca_is_replaced_in_steps(&site, &load).await;
    flows(&site, "with the new CA").await;
    bad_files::a_running_node_keeps_its_certificate(&site).await;
    flows(&site, "after the bad files").await;
    before.goes_on(&site).await;

    untrusted_peers::the_port_of_the_nodes_answers_only_nodes(&site).await;
    untrusted_peers::a_stranger_can_neither_join_nor_be_added(&mut site).await;
    flows(&site, "after the strangers").await;

    restarts::a_node_remembers_that_tls_is_required(&site).await;
    flows(&site, "after a restart").await;
    bad_files::a_node_does_not_start_with_them(&site).await;
    flows(&site, "after the refused starts").await;
    restarts::an_expired_certificate_is_good_between_nodes_for_30_days(&site, &load).await;
    flows(&site, "after the expiry").await;

    site.join().await;
    flows(&site, "with a fourth node").await;
    // The queue had messages before the load.
    let of_the_load = async || {
        let mut stats = site.cluster.stats(QUEUE).await;
        stats.published -= eavesdropping::MESSAGES;
        stats.acknowledged -= eavesdropping::MESSAGES;
        stats
    };
    println!("{}", load.finish_by(of_the_load).await);
    for queue in [QUEUE, QUIET_QUEUE] {
        all_acknowledged(&site.cluster, queue).await;
    }
    agreed(&site.cluster).await;
}

/// All that a program printed, whether it succeeded or failed.
pub(crate) fn said(output: Output) -> Result<String, String> {
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    match output.status.success() {
        true => Ok(text),
        false => Err(text),
    }
}

/// # Panics
/// When some of the words are not in the text.
#[track_caller]
pub(crate) fn assert_says(text: &str, all: &[&str]) {
    for words in all {
        assert!(text.contains(words), "`{words}` is missing in: {text}");
    }
}
