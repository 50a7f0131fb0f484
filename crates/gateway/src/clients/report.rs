//! The details that a protocol keeps of its connections, and this node's part of a list of them that covers the cluster.

use std::sync::{MutexGuard, PoisonError};

use prost::Message as _;
use ticketrail_proto::peer::{ConnectionQuery, ConnectionReport, OpenConnection};

use super::{Client, Clients};
use crate::limits::CONNECTION_REPORT_BYTES_MAX;

impl Clients {
    /// Counts the connections that match, and lists as many as fit.
    pub(crate) fn report(&self, query: &ConnectionQuery) -> ConnectionReport {
        let (mut report, mut bytes) = (ConnectionReport::default(), 0);
        for client in self.open() {
            if client.protocol != query.protocol {
                continue;
            }
            let details = client.details();
            let Some(connection) = details.as_deref().filter(|one| is_selected(one, query)) else {
                continue;
            };
            report.connection_count += 1;
            report.channel_count += connection.channels.len() as u64;
            if !query.counts_only {
                bytes += connection.encoded_len();
                if bytes <= CONNECTION_REPORT_BYTES_MAX {
                    report.connections.push(connection.clone());
                }
            }
        }
        report
    }
}

impl Client {
    /// Includes the connection in the node's reports until it closes.
    pub fn set_details(&self, details: OpenConnection) {
        *self.details() = Some(Box::new(details));
    }

    /// Changes the details, if they have been set.
    pub fn update_details(&self, change: impl FnOnce(&mut OpenConnection)) {
        if let Some(details) = self.details().as_deref_mut() {
            change(details);
        }
    }

    fn details(&self) -> MutexGuard<'_, Option<Box<OpenConnection>>> {
        self.details.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn is_selected(connection: &OpenConnection, query: &ConnectionQuery) -> bool {
    let fits = |wanted: Option<&str>, found: &str| wanted.is_none_or(|wanted| wanted == found);
    query.user_id.is_none_or(|id| id == connection.user_id)
        && fits(query.namespace.as_deref(), &connection.namespace)
        && fits(query.client_address.as_deref(), &connection.client_address)
}
