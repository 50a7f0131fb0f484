//! `ticketrail backup` and `ticketrail restore`.

use std::path::{Path, PathBuf};
use std::pin::{Pin, pin};
use std::time::{Duration, Instant, UNIX_EPOCH};

use serde_json::{Value, json};
use ticketrail_client::proto::BackupBegun;
use ticketrail_client::{Backup as BackupStream, BackupPart, Reason};
use ticketrail_server::backup::{
    self, BackupContents, BackupError, BackupWriter, Identity, LogPosition, Overdue, RestoreError,
};
use ticketrail_server::wall_ms;
use ticketrail_verbs::args::{Backup, BackupVerb, Restore};
use ticketrail_verbs::failure::{Effect, Failure, Result};
use ticketrail_verbs::process::signals;
use ticketrail_verbs::show::{self, Show};
use ticketrail_verbs::{Context, by_role};
use ticketrail_views::text::units::{count_of, show_about, show_bytes, show_count};
use tokio::signal::unix::SignalKind;

use crate::restore_point::{self, PROGRESS};
use crate::{environment, serve};

/// The text that explains what a restore does to messages in each state.
const STATES: &str = "ready, delayed and parked messages are as they were, dead letters with their history; those that were in flight count \
    as failed: they are delivered again, or given up if that was their last delivery";

pub(crate) async fn run(context: &Context, args: Backup) -> Result {
    match (args.verb, args.to) {
        (Some(BackupVerb::Verify { folder }), _) => verify(context.show, folder).await,
        (None, Some(to)) => take(context, to).await,
        (None, None) => Err(Failure::Usage("--to is missing".to_owned())),
    }
}

async fn take(context: &Context, to: PathBuf) -> Result {
    let started = Instant::now();
    // Check the target folder first, so that no node sends a backup that cannot be saved.
    BackupWriter::check_folder(&to).map_err(|error| written(&to, error))?;
    let copy = begin(context).await?;
    let node = copy.begun().node_id;
    let mut stop = pin!(signals::stop_signal());
    let received = receive(copy, &to, stop.as_mut()).await;
    received.map_err(|failure| incomplete(failure, &to))?;
    let contents = tokio::select! {
        contents = checked(to.clone()) => contents?,
        by = stop => {
            let folder = show::quoted(&to.display().to_string());
            let text = format!("stopped: the backup is written; check it with `ticketrail backup verify {folder}`");
            return Err(Failure::Stopped { by, text });
        }
    };
    let took = show_about(started.elapsed());
    let sentence = format!(
        "backup of node {node} in `{}`, taken in {took} and checked: {}",
        to.display(),
        in_words(&contents)
    );
    let mut object = as_json(&contents);
    object["folder"] = json!(to);
    Ok(context.show.done(&sentence, &object)?)
}

/// Requests a backup from each node in turn, followers first, until one starts sending.
async fn begin(context: &Context) -> Result<BackupStream> {
    let mut failed = None;
    for endpoint in by_role(context).await? {
        let client = context.global.client_options().connect_lazy([&endpoint])?;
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
    let contents = checked(folder.clone()).await?;
    let sentence = format!("`{}` is whole: {}", folder.display(), in_words(&contents));
    Ok(show.done(&sentence, &as_json(&contents))?)
}

/// The URL of the archive in a folder that has no backup.
fn archive_in(folder: &Path) -> Option<String> {
    restore_point::url_of(folder).filter(|_| !folder.join("manifest").exists())
}

async fn checked(folder: PathBuf) -> Result<BackupContents> {
    let shown = format!("`{}`", folder.display());
    let checked = tokio::task::spawn_blocking(move || backup::check_backup(&folder)).await;
    let checked = checked.map_err(|error| Failure::local("checking", error))?;
    checked.map_err(|error| Failure::local(shown, error))
}

pub(crate) async fn restore(show: Show, args: Restore) -> Result {
    environment::check()?;
    let config = serve::config(args.serve)?;
    let has_first_admin = config.users.first_admin.is_some();
    let (from, keep) = (args.from, args.keep_expired);
    let shown = format!("`{}`", from.display());
    let url = from.to_str().filter(|text| backup::is_url(text));
    if let Some(url) = archive_in(&from) {
        let from = show::quoted(&url);
        return Err(Failure::Usage(format!(
            "{shown} is an archive: use `--from {from}`"
        )));
    }
    let (done, of_archive) = match url {
        Some(url) => {
            let point =
                restore_point::choose(&config, url, args.folder.as_deref(), args.at).await?;
            let done =
                restore_point::restore(config, url.to_owned(), point, args.detach, keep).await;
            (done, Some(restore_point::describe(point, args.detach)))
        }
        None if args.at.is_some() || args.folder.is_some() || args.detach => {
            return Err(Failure::Usage(
                "--at, --folder and --detach need the URL of an archive in --from".to_owned(),
            ));
        }
        None => (
            tokio::task::spawn_blocking(move || backup::restore(&config, &from, wall_ms(), keep))
                .await,
            None,
        ),
    };
    let done = done.map_err(|error| Failure::local("restoring", error))?;
    let restored = done.map_err(|error| match error {
        RestoreError::Failed(error) => Failure::local(shown, error),
        error => Failure::local("the settings", error),
    })?;
    let has_no_archive = |url| {
        format!(
            "the old cluster had an archive at {url}; the new one has all messages on its disk, and no archive"
        )
    };
    let of_archive =
        of_archive.or_else(|| restored.contents.archive_url.as_ref().map(has_no_archive));
    let data_dir = restored.data_dir.display();
    let users = users(
        restored.contents.users,
        restored.contents.is_open,
        has_first_admin,
    );
    let sentence = format!(
        "`{data_dir}` is node {} of the new cluster {:032x}: {}{}{}\nstart it with the same settings; add other nodes with `ticketrail init --join`",
        restored.node,
        restored.cluster_id,
        in_words(&restored.contents),
        match restored.contents.messages {
            0 => String::new(),
            _ => format!("\n{}", states(restored.overdue, keep)),
        },
        users
            .into_iter()
            .chain(of_archive)
            .map(|text| format!("\n{text}"))
            .collect::<String>(),
    );
    let mut object = as_json(&restored.contents);
    // Add unambiguous aliases: `cluster_id` and `node_id` are the backup's ids, but could be mistaken for the new ones.
    object["backup_cluster_id"] = object["cluster_id"].clone();
    object["backup_node_id"] = object["node_id"].clone();
    object["new_cluster_id"] = json!(format!("{:032x}", restored.cluster_id));
    object["cut_messages"] = json!(restored.overdue.cut);
    object["expired_messages"] = json!(restored.overdue.messages);
    object["expired_messages_kept"] = json!(keep);
    object["restored"] = json!({
        "cluster_id": format!("{:032x}", restored.cluster_id),
        "node_id": restored.node.0,
        "data_dir": restored.data_dir,
    });
    if let Some(text) = past_age(restored.overdue, keep).filter(|_| show.is_json()) {
        show::remark(&text);
    }
    if show.is_json() && !keep && restored.overdue.messages > 0 {
        show::remark(&expiring(restored.overdue));
    }
    show.done(&sentence, &object)?;
    warn_of_offsets(&restored.contents);
    Ok(())
}

/// Warns that restored streams reuse offsets. The cluster cannot detect that an offset saved since the backup now means another message.
fn warn_of_offsets(contents: &BackupContents) {
    if contents.stream_ends.is_empty() {
        return;
    }
    show::remark(
        "warning: streams continue where the backup ends, so offsets that were assigned since are used again",
    );
    for ((namespace, stream), end) in &contents.stream_ends {
        let (namespace, stream) = (show::name(namespace), show::name(stream));
        show::remark(&format!(
            "  stream `{stream}` of namespace `{namespace}` continues at offset {end}"
        ));
    }
    show::remark(
        "a reader that has stored a higher bare offset would skip new messages without an error: set it back to that end before it starts",
    );
}

/// Describes who can log in after a restore. `has_first_admin` means that the settings name a first administrator,
/// so the operator may expect the cluster to require logins.
fn users(count: u64, is_open: bool, has_first_admin: bool) -> Option<String> {
    let back = (count > 0).then(|| {
        format!(
            "{} came back with the rights and secrets of that time, also any that were deleted or ended since: check `ticketrail user list`\n\
             tokens and passwords that were made since the backup do not work: `ticketrail user show NAME` lists those that do",
            count_of(count, "user")
        )
    });
    let first = has_first_admin.then_some(match is_open {
        true => "warning: the backup is of an open cluster, so this one is open, too, and a token that `init` has just written does not work: \
                 `ticketrail user show anonymous` says how to close it",
        false => "log in as in the old cluster: a token that `init` has just written does not work",
    });
    let lines = back.into_iter().chain(first.map(str::to_owned));
    lines.reduce(|one, other| format!("{one}\n{other}"))
}

fn states(overdue: Overdue, keep: bool) -> String {
    match past_age(overdue, keep) {
        Some(streams) => format!("{streams}\n{}", states_of_queues(overdue, keep)),
        None => states_of_queues(overdue, keep),
    }
}

/// Describes what happens to restored messages that are past their stream's age limit; `None` if there are none.
fn past_age(overdue: Overdue, keep: bool) -> Option<String> {
    let messages = count_of(overdue.cut, "message");
    let policies = match overdue.policies {
        0 => "",
        _ => {
            "\n  the policies of such streams now have a max_age of 100 years, for all their streams, until you set them again"
        }
    };
    (overdue.cut > 0).then(|| match keep {
        true => format!(
            "kept: {messages} past the age limit of a stream; such a stream has no age limit until: ticketrail queue update NAME --keep-age DURATION{policies}"
        ),
        false => format!(
            "warning: when the node starts, it cuts {messages} past the age limit of a stream\n  \
             to keep them, empty the data folder and restore again with --keep-expired"
        ),
    })
}

fn states_of_queues(overdue: Overdue, keep: bool) -> String {
    let count = overdue.messages;
    match (count, keep) {
        (0, _) => STATES.to_owned(),
        (_, true) => format!(
            "kept without a time to live: {} whose time has ended since the backup\notherwise {STATES}",
            count_of(count, "message")
        ),
        (_, false) => format!("{}\notherwise {STATES}", expiring(overdue)),
    }
}

fn expiring(overdue: Overdue) -> String {
    format!(
        "warning: the time to live of {} has ended since the backup; when the node starts, it drops {} and dead-letters {}\n  \
         to keep them, empty the data folder and restore again with --keep-expired",
        count_of(overdue.messages, "message"),
        show_count(overdue.without_target),
        show_count(overdue.messages - overdue.without_target)
    )
}

fn in_words(contents: &BackupContents) -> String {
    let BackupContents {
        manifest,
        queues,
        messages,
        message_bytes,
        ..
    } = contents;
    format!(
        "{} ({}) in {}, up to entry {} of cluster {:032x}, {} of files",
        count_of(*messages, "message"),
        show_bytes(*message_bytes),
        count_of(*queues, "queue"),
        show_count(manifest.last.index),
        manifest.owner.cluster_id,
        show_bytes(manifest.file_bytes())
    )
}

fn as_json(contents: &BackupContents) -> Value {
    let manifest = &contents.manifest;
    let streams = contents.stream_ends.iter().map(|((namespace, stream), end)| {
        json!({ "namespace": namespace, "stream": stream, "end_offset": end })
    });
    let taken_at = UNIX_EPOCH + Duration::from_millis(manifest.taken_at_ms);
    json!({
        "cluster_id": format!("{:032x}", manifest.owner.cluster_id),
        "node_id": manifest.owner.node_id,
        "last_index": manifest.last.index,
        "last_term": manifest.last.term,
        "taken_at": ticketrail_views::json::time(Some(&taken_at.into())),
        "taken_at_ms": manifest.taken_at_ms,
        "queues": contents.queues,
        "streams": streams.collect::<Value>(),
        "users": contents.users,
        "open": contents.is_open,
        "messages": contents.messages,
        "message_bytes": contents.message_bytes,
        "file_bytes": manifest.file_bytes(),
    })
}
