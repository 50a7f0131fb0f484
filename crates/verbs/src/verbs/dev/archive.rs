//! The archive of `dev --archive`.

use std::fs;

use super::plan::Plan;
use crate::args::EnableArchive;
use crate::failure::{Failure, Result};
use crate::verbs::archive::{extend_to, request};

/// Enables it, and returns the line that says so.
pub(super) async fn enable(plan: &Plan) -> Result<String> {
    let folder = plan.data_dir().join("archive");
    let made = fs::create_dir_all(&folder).and_then(|()| folder.canonicalize());
    let url = format!(
        "file://{}",
        made.map_err(|error| Failure::local(folder.display(), error))?
            .display()
    );
    let args = EnableArchive {
        url: Some(url),
        ..EnableArchive::default()
    };
    let client = plan.admin_options().connect_lazy(&plan.endpoints())?;
    let main = client.with_shard("main");
    let url = main.enable_archive(request(args)).await?.url;
    for shard in main.shards().await?.iter().skip(1) {
        extend_to(&client, &shard.name).await?;
    }
    Ok(format!("the archive is at {url}"))
}
