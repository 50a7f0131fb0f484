//! Checks that an election may spoil, and nothing else.

use std::fmt::Debug;

use super::{Cluster, READY_WITHIN, until};

impl Cluster {
    /// Runs a check, and repeats it only if it failed and the term has changed meanwhile.
    ///
    /// # Panics
    /// When it fails within one term, or elections do not end.
    pub async fn unless_elected<T, E: Debug>(
        &self,
        what: &str,
        mut check: impl AsyncFnMut() -> Result<T, E>,
    ) -> T {
        until(what, READY_WITHIN, async || {
            let term = self.agreed_term().await;
            let checked = check().await;
            if let Err(seen) = &checked {
                let is_same = self.agreed_term().await == term;
                assert!(
                    !is_same,
                    "{what} failed in term {term}, without an election: {seen:?}"
                );
            }
            checked
        })
        .await
    }

    /// The term, once all members that answer follow one leader in it.
    async fn agreed_term(&self) -> u64 {
        until(
            "all members to follow one leader",
            READY_WITHIN,
            async || {
                let leader = self.leader().await;
                let view = self.view(leader).await.map_err(|why| why.to_string())?;
                let members = view.nodes.iter().map(|node| node.node_id);
                for id in members.filter(|id| self.running().contains(id)) {
                    if let Ok(other) = self.view(id).await
                        && (other.leader_node_id, other.term) != (leader, view.term)
                    {
                        return Err(format!(
                            "node {leader} leads in term {}: {other:?}",
                            view.term
                        ));
                    }
                }
                Ok(view.term)
            },
        )
        .await
    }
}
