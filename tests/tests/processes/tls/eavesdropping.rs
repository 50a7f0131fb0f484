//! What the network sees of a new cluster, and what a client without its CA gets.

use std::fs;

use ticketrail_client::ClientOptions;
use ticketrail_proto::v1::CreateQueueRequest;
use ticketrail_tests::cluster::{Clients, READY_WITHIN, Refused, secs, until, within};
use ticketrail_tls::begins_with_tls;
use tonic::Code;

use super::assert_says;
use super::site::{CA_FILE, Site, TOKEN_FILE};

/// The messages that go through `orders` here.
pub(super) const MESSAGES: u64 = 3;
const BODY: &str = "two coffees for table nine";

pub(super) async fn the_network_sees_no_name_and_no_body(site: &Site) {
    site.ok("ticketrail queue create orders").await;
    // Through each node, so that some are forwarded to the leader. A repetition stores nothing.
    for (id, tap) in &site.client_taps {
        let node = format!(
            "ticketrail --endpoints {} --ca {CA_FILE} --token-file {TOKEN_FILE}",
            tap.address()
        );
        site.ok(&format!(
            "{node} publish orders '{BODY}' --idempotent till-{id}"
        ))
        .await;
        assert_says(
            &site.ok(&format!("{node} receive orders --ack")).await,
            &[BODY],
        );
    }
    let token = fs::read_to_string(site.file(TOKEN_FILE)).unwrap();
    let mut between_nodes = 0;
    for tap in site.taps() {
        let (address, heard) = (tap.address(), tap.take());
        assert!(!heard.has("orders") && !heard.has(BODY), "at {address}");
        assert!(!heard.has(token.trim()), "at {address}");
        let first = &heard.first_bytes;
        assert!(
            first.iter().all(|byte| begins_with_tls(*byte)),
            "at {address}: {first:?}"
        );
        match site.endpoints().iter().any(|one| one == address) {
            true => assert!(!first.is_empty(), "no client went through {address}"),
            false => between_nodes += first.len(),
        }
    }
    assert!(between_nodes >= 2, "the nodes went around the taps");

    // The same tap does see a plain call, which the node refuses.
    let tap = &site.client_taps[&1];
    until("the tap to see a plain call", READY_WITHIN, async || {
        let request = CreateQueueRequest {
            name: "in plain sight".to_owned(),
            ..CreateQueueRequest::default()
        };
        let mut plain = Clients::of(tap.address());
        let answer = plain.topology.create_queue(within(secs(5), request)).await;
        let refused = Refused::from(&answer.unwrap_err());
        let is_refused = refused.is(Code::FailedPrecondition, "TLS_REQUIRED");
        (is_refused && tap.take().has("in plain sight"))
            .then_some(())
            .ok_or(refused)
    })
    .await;
}

pub(super) async fn a_client_that_is_set_up_wrongly_is_told_what_to_do(site: &Site) {
    let bare = site.endpoints().join(",");
    let https = format!("https://{}", site.endpoints().join(",https://"));
    let (own, other) = (site.ca(), &site.other_ca.ca);
    let (own, other) = (&*own.certificate().subject, &*other.certificate().subject);
    let mistakes: [(String, &[&str]); 4] = [
        (bare.clone(), &["TLS", "--ca"]),
        (https, &[own, "not among this machine's CAs", "--ca"]),
        (
            format!("{bare} --ca other-ca.pem"),
            &[own, "trusts only", other],
        ),
        (
            format!("{bare} --ca {CA_FILE} --server-name shop.example.com"),
            &["`ticketrail`", "not for `shop.example.com`"],
        ),
    ];
    for (options, because) in mistakes {
        // As on a machine without the operator's context.
        let line = format!(
            "TICKETRAIL_CONTEXTS_FILE=/dev/null ticketrail --endpoints {options} queue create unwanted"
        );
        site.refused(&line, because).await;
    }
    // The CA is no secret, and opens no door.
    let without_a_login = format!(
        "TICKETRAIL_CONTEXTS_FILE=/dev/null ticketrail --endpoints {bare} --ca {CA_FILE} queue create unwanted"
    );
    site.refused(&without_a_login, &["log in"]).await;
    assert!(!site.ok("ticketrail queue list").await.contains("unwanted"));

    // A program does not wait for its deadline.
    let options = ClientOptions::new().timeout(secs(3_600));
    let connect = options
        .ca_pem(site.other_ca.pem.as_str())
        .connect(site.endpoints());
    let error = tokio::time::timeout(READY_WITHIN, connect)
        .await
        .unwrap()
        .unwrap_err();
    assert_eq!(error.reason(), "TLS_FAILED", "{error}");
}
