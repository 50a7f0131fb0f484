//! Three nodes of Ticketrail, as `ticketrail serve` starts them.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result};

use super::{Launch, NodePlan, Plan};
use crate::ca;

const CLIENTS: u16 = 27_100;
const PEERS: u16 = 27_110;
const GATEWAY: u16 = 27_120;

/// Which connections are encrypted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Tls {
    Off,
    ForClients,
    Everywhere,
}

pub(super) fn plan(folder: &Path, program: &Path, tls: Tls) -> Result<Plan> {
    let members: Vec<_> = (1..=3)
        .map(|id| format!("{id}=127.0.0.1:{}@127.0.0.1:{}", PEERS + id, CLIENTS + id))
        .collect();
    let mut nodes = Vec::new();
    for id in 1..=3 {
        let data = folder.join(format!("node-{id}"));
        let mut launch = Launch::new(program, folder.join(format!("node-{id}.log")))
            .arguments(["serve", "--node-id", &id.to_string()])
            .arguments(["--listen", &format!("127.0.0.1:{}", CLIENTS + id)])
            .arguments(["--peer-listen", &format!("127.0.0.1:{}", PEERS + id)])
            .arguments(["--bootstrap", &members.join(",")])
            .arguments(["--data-dir", &data.display().to_string()]);
        let mut scheme = "http";
        if tls != Tls::Off {
            let file = folder.join(format!("node-{id}.toml"));
            fs::write(&file, settings(id, tls)?).with_context(|| file.display().to_string())?;
            launch = launch.arguments(["--config", &file.display().to_string()]);
            scheme = "https";
        }
        nodes.push(NodePlan {
            launch,
            endpoint: Some(format!("{scheme}://127.0.0.1:{}", CLIENTS + id)),
        });
    }
    Ok(Plan {
        helpers: Vec::new(),
        nodes,
    })
}

/// The same nodes without TLS, on tokio's multi-threaded scheduler.
pub(super) fn plan_with_two_threads(folder: &Path, program: &Path) -> Result<Plan> {
    let Plan { helpers, nodes } = plan(folder, program, Tls::Off)?;
    let nodes = nodes.into_iter().map(|node| NodePlan {
        launch: node.launch.arguments(["--worker-threads", "2"]),
        ..node
    });
    Ok(Plan {
        helpers,
        nodes: nodes.collect(),
    })
}

/// The same nodes without TLS, whose endpoints are the ports that `flag` opens for another protocol.
pub(super) fn plan_with_gateway(folder: &Path, program: &Path, flag: &str) -> Result<Plan> {
    let Plan { helpers, nodes } = plan(folder, program, Tls::Off)?;
    let nodes = (GATEWAY + 1..).zip(nodes).map(|(port, node)| {
        let address = format!("127.0.0.1:{port}");
        NodePlan {
            launch: node.launch.arguments([flag, &address]),
            endpoint: Some(address),
        }
    });
    Ok(Plan {
        helpers,
        nodes: nodes.collect(),
    })
}

/// The same nodes with their SQS ports. Their endpoints stay those of gRPC, by which a load finds the leader.
pub(super) fn plan_with_sqs(folder: &Path, program: &Path) -> Result<Plan> {
    let mut plan = plan_with_gateway(folder, program, "--sqs-listen")?;
    for (node, endpoint) in plan.nodes.iter_mut().zip(grpc_endpoints()) {
        node.endpoint = Some(endpoint);
    }
    Ok(plan)
}

/// The SQS port of the node at this place in the plan.
pub(crate) fn sqs_address(place: usize) -> String {
    format!("127.0.0.1:{}", usize::from(GATEWAY) + 1 + place)
}

/// Where nodes without TLS serve gRPC, in the order of their plan.
pub(crate) fn grpc_endpoints() -> Vec<String> {
    let endpoint = |id: u16| format!("http://127.0.0.1:{}", CLIENTS + id);
    (1..=3).map(endpoint).collect()
}

/// TLS is required, also on loopback. So a connection that stays plain by mistake fails, and is not measured as encrypted.
fn settings(id: u16, tls: Tls) -> Result<String> {
    let issued = ca::issue_for_node(id)?;
    Ok(format!(
        "[tls]\nrequire = true\nplain_loopback = false\nbetween_nodes = {}\n\
         certificate = '''\n{}'''\nkey = '''\n{}'''\nca = '''\n{}'''\n",
        tls == Tls::Everywhere,
        issued.certificate,
        issued.key,
        ca::certificate()
    ))
}
