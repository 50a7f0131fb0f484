//! Tests of the cluster's TLS policy: requiring TLS step by step, and reverting that.

use std::vec::Vec;

use super::script::*;
use crate::TlsPolicy::{AllowPlain, Require, RequireForClients};
use crate::command::SetTlsPolicy;
use crate::*;

/// The id that a script's cluster has.
const CLUSTER: u128 = 7;
const RESTORED: u128 = 77;

/// Sets the policy, and says whether that changed it.
fn set(script: &mut Script, cluster_id: u128, policy: TlsPolicy) -> bool {
    match script.run(Command::SetTlsPolicy(SetTlsPolicy { cluster_id, policy })) {
        Outcome::TlsPolicySet { changed } => changed,
        other => panic!("not set but {other:?}"),
    }
}

fn rule(cluster_id: u128, policy: TlsPolicy, revision: u64) -> TlsRule {
    TlsRule {
        cluster_id,
        policy,
        revision,
    }
}

fn stored(script: &Script) -> Vec<Row> {
    let rows = script.state.rows().into_iter();
    rows.filter_map(|(key, row)| (key == RowKey::TlsRule).then_some(row))
        .collect()
}

#[test]
fn a_cluster_has_no_rule_and_no_row_until_it_is_given_a_policy() {
    let mut script = Script::newest();
    assert_eq!(script.state.tls_rule(), None);
    assert_eq!(stored(&script), []);

    // Even `AllowPlain` counts as a change, since a cluster policy overrides the nodes' own settings.
    assert!(set(&mut script, CLUSTER, AllowPlain));
    let first = rule(CLUSTER, AllowPlain, 1);
    assert_eq!(script.state.tls_rule(), Some(first));
    assert_eq!(stored(&script), [Row::TlsRule(first)]);
}

#[test]
fn each_step_counts_once_and_can_be_taken_back() {
    let mut script = Script::newest();
    let steps = [RequireForClients, Require, RequireForClients, AllowPlain];
    for (policy, revision) in steps.into_iter().zip(1..) {
        assert!(set(&mut script, CLUSTER, policy));
        assert!(!set(&mut script, CLUSTER, policy));
        let expected = rule(CLUSTER, policy, revision);
        assert_eq!(script.state.tls_rule(), Some(expected));
    }
}

#[test]
fn a_restart_keeps_the_rule() {
    let mut script = Script::newest();
    set(&mut script, CLUSTER, Require);
    script.state = State::restore(script.state.rows()).unwrap();
    assert!(!set(&mut script, CLUSTER, Require));
    assert_eq!(script.state.tls_rule(), Some(rule(CLUSTER, Require, 1)));
}

#[test]
fn the_rule_in_a_backup_stays_that_of_its_cluster() {
    let mut script = Script::newest();
    set(&mut script, CLUSTER, Require);
    script.state.take_over(RESTORED, 1).unwrap();
    assert_eq!(script.state.tls_rule(), Some(rule(CLUSTER, Require, 1)));

    assert!(set(&mut script, RESTORED, Require));
    assert_eq!(script.state.tls_rule(), Some(rule(RESTORED, Require, 2)));
}

#[test]
fn a_stricter_policy_is_the_greater_one() {
    assert!([AllowPlain, RequireForClients, Require].is_sorted());
}
