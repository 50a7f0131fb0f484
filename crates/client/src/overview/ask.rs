//! Asks each node for its own view of the cluster.

use std::collections::HashMap;
use std::time::Duration;

use futures_util::future::join_all;

use super::answers::{Answer, Answers};
use crate::client::{Client, ClientOptions};
use crate::transport::endpoints::is_socket;

/// Queries all of a client's endpoints concurrently. An endpoint that does not answer within `timeout` counts as down.
pub async fn ask_all(client: &Client, timeout: Duration) -> Answers {
    let endpoints: Vec<String> = client.endpoints().map(str::to_owned).collect();
    let mut nodes = NodeClients::new(client, timeout);
    nodes.set(&endpoints);
    nodes.ask().await
}

/// As `ask_all`, and also asks each other member that the answers name. An answer from another cluster is left out.
pub async fn ask_members(client: &Client, timeout: Duration) -> Answers {
    let mut endpoints: Vec<String> = client.endpoints().map(str::to_owned).collect();
    let mut nodes = NodeClients::new(client, timeout);
    nodes.set(&endpoints);
    let answers = nodes.ask().await;
    let asked: Vec<u64> = answers.seen().map(|seen| seen.answering_node_id).collect();
    let members = answers.newest().into_iter().flat_map(|seen| &seen.nodes);
    let others = members.filter(|member| !asked.contains(&member.node_id));
    let others = others.map(|member| client.endpoint_of(&member.client_address));
    let before = endpoints.len();
    endpoints.extend(others.filter(|other| !answers.iter().any(|one| one.endpoint == *other)));
    if endpoints.len() == before {
        return answers;
    }
    nodes.set(&endpoints);
    let Answers(mut all) = nodes.ask().await;
    // From here, as through a tunnel, an advertised address may lead to another cluster.
    all.retain(|one| match &one.answer {
        Ok(seen) => answers.seen().any(|own| own.cluster_id == seen.cluster_id),
        Err(_) => true,
    });
    Answers(all)
}

/// One client for each node, by its endpoint. Their connections are kept between polls.
#[derive(Debug)]
pub(super) struct NodeClients {
    options: ClientOptions,
    /// Whether the client is logged in through a Unix socket. If so, other nodes are not queried, since it would be `anonymous` to them.
    only_sockets: bool,
    /// The endpoints as they were set, including those that this client cannot use.
    wanted: Vec<String>,
    clients: Vec<(String, Client)>,
}

impl NodeClients {
    pub(super) fn new(like: &Client, timeout: Duration) -> Self {
        Self {
            options: polling_options(like, timeout),
            only_sockets: like.shared.pool.is_socket(),
            wanted: Vec::new(),
            clients: Vec::new(),
        }
    }

    /// Replaces the endpoints to ask. Returns whether they changed.
    pub(super) fn set(&mut self, endpoints: &[String]) -> bool {
        if self.wanted == endpoints {
            return false;
        }
        let mut known: HashMap<String, Client> = self.clients.drain(..).collect();
        for endpoint in endpoints
            .iter()
            .filter(|one| !self.only_sockets || is_socket(one))
        {
            let client = match known.remove(endpoint) {
                Some(client) => Ok(client),
                None => self.options.clone().connect_lazy([endpoint]),
            };
            // Skip invalid endpoints: a node may advertise an address that this client cannot use.
            if let Ok(client) = client {
                self.clients.push((endpoint.clone(), client));
            }
        }
        self.wanted = endpoints.to_vec();
        true
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &(String, Client)> {
        self.clients.iter()
    }

    pub(super) fn endpoints(&self) -> impl Iterator<Item = &String> {
        self.clients.iter().map(|(endpoint, _)| endpoint)
    }

    pub(super) async fn ask(&self) -> Answers {
        let asked = self.clients.iter().map(async |(endpoint, client)| Answer {
            endpoint: endpoint.clone(),
            answer: client.cluster().await,
        });
        Answers(join_all(asked).await)
    }
}

/// The options of a polling client: it does not wait for an unreachable node, since the next poll tries again.
pub(crate) fn polling_options(like: &Client, timeout: Duration) -> ClientOptions {
    let mut options = ClientOptions::new();
    options.shard.clone_from(&like.shard);
    options
        .tls_of(like)
        .login_of(like)
        .timeout(timeout)
        .unreachable_max(Duration::ZERO)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn an_address_that_is_none_is_no_news_at_each_look() {
        let told = ["http://n1:7400".to_owned(), "http://".to_owned()];
        let client = Client::connect_lazy(&told[0]).unwrap();
        let mut nodes = NodeClients::new(&client, Duration::from_secs(1));
        assert!(nodes.set(&told));
        assert_eq!(nodes.endpoints().collect::<Vec<_>>(), ["http://n1:7400"]);
        assert!(!nodes.set(&told));
    }
}
