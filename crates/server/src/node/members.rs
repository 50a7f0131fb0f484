//! A change of the members as a client asks for it, with its entry in the audit log.
//!
//! Raft makes these changes, so there is no command that could carry the audit entry. The entry is written before the change, since the
//! node that takes the call may be the one that leaves.

use ticketrail_broker::{AuthorizedBroker, Broker, MembersAnswer, MembersRequest};
use ticketrail_core::{Act, State};
use ticketrail_gateway::cluster::MemberChange;
use ticketrail_proto::error::Problem;
use tokio::time::Instant;

use super::Node;
use crate::peer::members::change;

/// How many recent audit entries are searched for a duplicate. A joining node repeats its request, which should be audited only once.
const REPEATS_LOOKED_FOR: usize = 16;

/// Makes a change for a caller whose right the gateway has checked.
pub(crate) async fn change_for(
    node: &Node,
    broker: &AuthorizedBroker,
    wanted: &MemberChange,
    deadline: Instant,
) -> Result<MembersAnswer, Problem> {
    let act = act(broker, wanted);
    let mut is_due =
        !changes_nothing(&node.broker, wanted) && !is_repeated(&node.broker, wanted, &act);
    // Without a leader, do not wait for the audit entry here: `change` below soon reports the missing leader.
    let has_leader = node.broker.leadership().borrow().leader.is_some();
    if is_due && has_leader {
        is_due = !node.broker.try_to_note(act.clone(), deadline).await;
    }
    let answer = change(&node.broker, &node.peers, wanted, deadline).await?;
    if is_due && !answer.unchanged {
        node.broker.try_to_note(act, deadline).await;
    }
    Ok(answer)
}

fn act(broker: &AuthorizedBroker, wanted: &MemberChange) -> Act {
    let (action, node, address) = match wanted {
        MemberChange::Add { node, address }
        | MemberChange::Other(MembersRequest::Add { node, address, .. }) => {
            ("AddNode", Some(*node), Some(address))
        }
        MemberChange::Other(MembersRequest::Promote(node)) => ("PromoteNode", Some(*node), None),
        MemberChange::Other(MembersRequest::Demote(node)) => ("DemoteNode", Some(*node), None),
        MemberChange::Other(MembersRequest::Remove(node)) => ("RemoveNode", Some(*node), None),
        MemberChange::Other(MembersRequest::Transfer(to)) => ("TransferLeadership", *to, None),
    };
    let name = node.map(|node| node.to_string()).unwrap_or_default();
    let detail = address.map(|at| format!("clients at {}, nodes at {}", at.client, at.peer));
    let caller = broker.caller();
    caller.act_in_cluster(action, &name, detail.unwrap_or_default())
}

/// Whether the change is already made, as far as this node knows. A node that has joined asks to be added at each start.
fn changes_nothing(broker: &Broker, wanted: &MemberChange) -> bool {
    let members = broker.replica().status().members;
    match wanted {
        MemberChange::Add { node, address } => {
            members.get(node).is_some_and(|it| it.address == *address)
        }
        MemberChange::Other(MembersRequest::Promote(node)) => {
            members.get(node).is_some_and(|it| it.voter)
        }
        MemberChange::Other(_) => false,
    }
}

/// Whether the latest audit entry about the affected node records the same request by the same user.
fn is_repeated(broker: &Broker, wanted: &MemberChange, act: &Act) -> bool {
    let look = |state: &State| {
        let lately = state.audit(u64::MAX).take(REPEATS_LOOKED_FOR);
        let mut acts = lately.map(|row| &row.act);
        let last = acts.find(|last| last.namespace.is_empty() && last.name == act.name);
        last.is_some_and(|last| {
            (&last.user, &last.action, &last.detail) == (&act.user, &act.action, &act.detail)
        })
    };
    wanted.joining().is_some() && broker.replica().with_state(look)
}
