//! The file of `dev --topology`.

use std::path::{Path, PathBuf};

use ticketrail_client::proto::ApplyTopologyRequest;
use ticketrail_views::text::units::count_of;
use ticketrail_views::topology::Declared;

use super::plan::Plan;
use crate::failure::Result;
use crate::verbs::topology::{declared, explained};

pub(super) struct StartTopology {
    path: PathBuf,
    declared: Declared,
}

impl StartTopology {
    pub(super) fn read(path: &Path) -> Result<Self> {
        let (path, declared) = (path.to_owned(), declared(path)?);
        Ok(Self { path, declared })
    }

    /// Applies it, and returns the line that says so.
    pub(super) async fn apply(self, plan: &Plan) -> Result<String> {
        let client = plan.admin_options().connect_lazy(&plan.endpoints())?;
        let request = ApplyTopologyRequest {
            topology: Some(self.declared.topology.clone()),
            ..Default::default()
        };
        let changes = client.apply_topology(request).await;
        let changes = changes.map_err(|error| explained(error, &self.declared, &self.path))?;
        Ok(format!(
            "applied {}: {}",
            self.path.display(),
            count_of(changes.len() as u64, "change")
        ))
    }
}
