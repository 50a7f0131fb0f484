//! `ticketrail backup`.

use std::fs;
use std::path::{Path, PathBuf};
use std::pin::Pin;
use std::time::Instant;

use serde_json::json;
use ticketrail_client::proto::BackupBegun;
use ticketrail_client::{Backup as BackupStream, BackupPart, Reason};
use ticketrail_server::backup::{
    self, BackupContents, BackupError, BackupWriter, Identity, LogPosition, MAIN, is_shard_name,
};
use ticketrail_server::wall_ms;
use ticketrail_verbs::args::{Backup, BackupVerb};
use ticketrail_verbs::failure::{Effect, Failure, Result};
use ticketrail_verbs::process::signals;
use ticketrail_verbs::show::{self, Show};
use ticketrail_verbs::{Context, by_role};
use ticketrail_views::text::units::{count_of, show_about, show_bytes};
use tokio::signal::unix::SignalKind;

use crate::backup_folder::{
    archive_in, as_json, has_parts, in_words, parts_as_json, parts_in_words, shard_of,
};
use crate::restore_point::PROGRESS;

pub(crate) async fn run(context: &Context, args: Backup) -> Result {
    match (args.verb, args.to) {
        (Some(BackupVerb::Verify { folder }), _) => verify(context.show, folder).await,
        (None, Some(to)) => take(context, to, args.shard.as_deref()).await,
        (None, None) => Err(Failure::Usage("--to is missing".to_owned())),
    }
}

async fn take(context: &Context, to: PathBuf, only: Option<&str>) -> Result {
    let started = Instant::now();
    // Check the target folder first, so that no node sends a backup that cannot be saved.
    BackupWriter::check_folder(&to).map_err(|error| written(&to, error))?;
    let shards = context.of_each_shard(only).await?;
    let mut stop;
    let received = match &shards[..] {
        [shard] => {
            let copy = begin(shard).await?;
            stop = Box::pin(signals::stop_signal());
            receive(copy, &to, stop.as_mut()).await
        }
        _ => {
            stop = Box::pin(signals::stop_signal());
            receive_parts(&shards, &to, stop.as_mut()).await
        }
    };
    received.map_err(|failure| incomplete(failure, &to))?;
    let parts = tokio::select! {
        parts = checked_parts(&to) => parts?,
        by = stop => {
            let folder = show::quoted(&to.display().to_string());
            let text = format!("stopped: the backup is written; check it with `ticketrail backup verify {folder}`");
            return Err(Failure::Stopped { by, text });
        }
    };
    let (of, words, mut object) = match &parts[..] {
        [one] => {
            let node = format!("node {}", one.manifest.owner.node_id);
            (node, format!(" {}", part_in_words(one)), as_json(one))
        }
        all => {
            let count = count_of(all.len() as u64, "shard");
            (count, parts_in_words(all), parts_as_json(all))
        }
    };
    let (folder, took) = (to.display(), show_about(started.elapsed()));
    let sentence = format!("backup of {of} in `{folder}`, taken in {took} and checked:{words}");
    object["folder"] = json!(to);
    Ok(context.show.done(&sentence, &object)?)
}

/// Takes `main` last, so that it knows the namespaces and users of all other parts. A failure removes them all.
async fn receive_parts(
    shards: &[Context],
    to: &Path,
    mut stop: Pin<&mut impl Future<Output = SignalKind>>,
) -> Result {
    let (is_new, mut finished) = (!to.exists(), Vec::new());
    let all = async {
        for shard in shards.iter().rev() {
            let name = shard.shard().unwrap_or(MAIN);
            let folder = part_folder(to, name)?;
            let how = match name {
                MAIN => " (with users, at a node's admin socket)",
                _ => "",
            };
            let remedy = format!(
                "each of the others can still be saved with --shard NAME{how}; this is about shard `{name}`"
            );
            let copy = tokio::select! {
                copy = begin(shard) => copy.map_err(|failure| failure.hint(remedy))?,
                by = &mut stop => return Err(Failure::Stopped { by, text: "stopped".to_owned() }),
            };
            let received = receive(copy, &folder, stop.as_mut()).await;
            received.map_err(|failure| shard.naming_shard(failure))?;
            finished.push(folder);
        }
        Ok(())
    };
    let received = all.await;
    if received.is_err() {
        // The caller reports what is left.
        for folder in finished {
            let _ = fs::remove_dir_all(folder);
        }
        let _ = is_new.then(|| fs::remove_dir(to));
    }
    received
}

/// The name comes from a node or a file, and must not lead out of the backup.
fn part_folder(backup: &Path, shard: &str) -> Result<PathBuf> {
    let refusal = || Failure::Local(format!("`{}` is no name of a shard", show::name(shard)));
    (is_shard_name(shard).then(|| backup.join(shard))).ok_or_else(refusal)
}

/// Requests a backup from each node in turn, followers first, until one starts sending.
async fn begin(context: &Context) -> Result<BackupStream> {
    let mut failed = None;
    for endpoint in by_role(context).await? {
        let client = context.global.client_options().connect_lazy([&endpoint])?;
        let client = client.with_shard(context.shard().unwrap_or_default());
        match client.backup().await {
            Ok(copy) => return Ok(copy),
            // Do not try other nodes: they would all return the same login or permission error.
            Err(error) if error.is(Reason::NotAllowed) || error.is(Reason::NotLoggedIn) => {
                return Err(error.into());
            }
            Err(error) => {
                let why = error.message().to_owned();
                show::remark(&format!("{endpoint} cannot create a backup now: {why}"));
                failed = Some(error);
            }
        }
    }
    let failed = failed.map_or_else(|| Failure::Usage("no endpoints".to_owned()), Failure::from);
    Err(failed.with_effect(Effect::Nothing))
}

/// Writes the backup as it arrives. Each disk operation is awaited even after a signal, so that the unfinished writer can remove its
/// files.
async fn receive(
    mut copy: BackupStream,
    to: &Path,
    mut stop: Pin<&mut impl Future<Output = SignalKind>>,
) -> Result {
    let begun = copy.begun();
    let total_bytes = begun.state_bytes + begun.body_bytes_about;
    let (owner, last) = origin_of(begun);
    let create = move |to: &Path| BackupWriter::create_in(to, owner, last);
    let mut writer = on_disk(to, total_bytes, create).await?;
    let bar = show::progress(Some(total_bytes), PROGRESS);
    loop {
        let part = tokio::select! {
            biased;
            by = &mut stop => {
                let text = "stopped".to_owned();
                return Err(Failure::Stopped { by, text });
            }
            part = copy.next() => part?,
        };
        let Some(part) = part else { break };
        let bytes = match &part {
            BackupPart::State(data) => data.len(),
            BackupPart::Bodies(bodies) => bodies.iter().map(|(_, body)| body.len()).sum(),
        };
        writer = on_disk(to, total_bytes, move |_| {
            match part {
                BackupPart::State(data) => writer.push_state(&data)?,
                BackupPart::Bodies(bodies) => {
                    for (index, body) in bodies {
                        writer.push_body(index, &body)?;
                    }
                }
            }
            Ok(writer)
        })
        .await?;
        if let Some(bar) = &bar {
            bar.inc(bytes as u64);
        }
    }
    on_disk(to, total_bytes, move |_| writer.finish(wall_ms())).await?;
    if let Some(bar) = bar {
        bar.finish_and_clear();
    }
    Ok(())
}

async fn on_disk<T: Send + 'static>(
    to: &Path,
    total_bytes: u64,
    work: impl FnOnce(&Path) -> Result<T, BackupError> + Send + 'static,
) -> Result<T> {
    let folder = to.to_owned();
    let done = tokio::task::spawn_blocking(move || work(&folder)).await;
    let done = done.map_err(|error| Failure::local("writing", error))?;
    done.map_err(|error| match error.is_disk_full() {
        true => {
            let needed = show_bytes(total_bytes);
            let why = format!(
                "{error}; the backup needs about {needed}: free some space, or name another disk"
            );
            Failure::local(format!("`{}`", to.display()), why)
        }
        false => written(to, error),
    })
}

/// Adds to a failure whether the incomplete backup has left files behind.
fn incomplete(failure: Failure, to: &Path) -> Failure {
    let what = match BackupWriter::check_folder(to) {
        Err(BackupError::Leftover | BackupError::NotEmpty { .. }) => format!(
            "no backup was made, and `{}` is not empty: check its contents before you run the same command again",
            to.display()
        ),
        _ => "no backup was made, and nothing of it is left: run the same command again".to_owned(),
    };
    match failure {
        Failure::Local(why) => Failure::Local(format!("{why}\n  {what}")),
        Failure::Stopped { by, text } => Failure::Stopped {
            by,
            text: format!("{text}: {what}"),
        },
        failure => failure.with_effect(Effect::Incomplete).hint(what),
    }
}

fn written(to: &Path, error: BackupError) -> Failure {
    Failure::local(format!("`{}`", to.display()), error)
}

fn origin_of(begun: &BackupBegun) -> (Identity, LogPosition) {
    // A malformed cluster id becomes 0 here; the error is detected later, when the backup is read back.
    let cluster_id = <[u8; 16]>::try_from(&begun.cluster_id[..]).map_or(0, u128::from_be_bytes);
    let owner = Identity {
        cluster_id,
        node_id: begun.node_id,
    };
    let last = LogPosition {
        index: begun.last_index,
        term: begun.last_term,
    };
    (owner, last)
}

async fn verify(show: Show, folder: PathBuf) -> Result {
    if folder.to_str().is_some_and(backup::is_url) || archive_in(&folder).is_some() {
        return Err(Failure::Usage(
            "this is an archive: check it with `ticketrail archive verify` on its cluster, or rehearse with `ticketrail restore --detach`".to_owned(),
        ));
    }
    let (words, object) = match &checked_parts(&folder).await?[..] {
        [one] => (format!(" {}", part_in_words(one)), as_json(one)),
        all => (parts_in_words(all), parts_as_json(all)),
    };
    let sentence = format!("`{}` is whole:{words}", folder.display());
    Ok(show.done(&sentence, &object)?)
}

fn part_in_words(contents: &BackupContents) -> String {
    let only = shard_of(contents).map(|name| format!("\nit has only the shard `{name}`"));
    in_words(contents) + &only.unwrap_or_default()
}

/// The backup in a folder, or else all its parts with `main` first.
async fn checked_parts(folder: &Path) -> Result<Vec<BackupContents>> {
    if !has_parts(folder) {
        return Ok(vec![checked(folder.to_owned()).await?]);
    }
    let mut parts = vec![checked(folder.join(MAIN)).await?];
    for (name, cluster_id) in parts[0].other_shards.clone() {
        let part = part_folder(folder, &name)?;
        let contents = checked(part.clone()).await?;
        if contents.manifest.owner.cluster_id != cluster_id {
            let why = format!("it is not the shard `{name}` that `main` had; take another backup");
            return Err(Failure::local(format!("`{}`", part.display()), why));
        }
        parts.push(contents);
    }
    Ok(parts)
}

async fn checked(folder: PathBuf) -> Result<BackupContents> {
    let shown = format!("`{}`", folder.display());
    let checked = tokio::task::spawn_blocking(move || backup::check_backup(&folder)).await;
    let checked = checked.map_err(|error| Failure::local("checking", error))?;
    checked.map_err(|error| Failure::local(shown, error))
}
