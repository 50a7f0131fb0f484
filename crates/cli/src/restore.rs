//! `ticketrail restore`.

use serde_json::json;
use ticketrail_server::backup::{self, BackupContents, Overdue, RestoreError};
use ticketrail_server::wall_ms;
use ticketrail_verbs::args::Restore;
use ticketrail_verbs::failure::{Failure, Result};
use ticketrail_verbs::show::{self, Show};
use ticketrail_views::text::units::{count_of, show_count};

use crate::backup_folder::{archive_in, as_json, has_parts, in_words};
use crate::{environment, restore_point, serve};

/// The text that explains what a restore does to messages in each state.
const STATES: &str = "ready, delayed and parked messages are as they were, dead letters with their history; those that were in flight count \
    as failed: they are delivered again, or given up if that was their last delivery";

pub(crate) async fn restore(show: Show, args: Restore) -> Result {
    environment::check()?;
    let config = serve::config(args.serve)?;
    let has_first_admin = config.users.first_admin.is_some();
    let (mut from, keep) = (args.from, args.keep_expired);
    if has_parts(&from) {
        from.push(config.shard.as_deref().unwrap_or(backup::MAIN));
    }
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
    let contents = &restored.contents;
    // Another shard takes its users from `main` before it serves.
    let users = users(contents.users, contents.is_open, has_first_admin);
    let users = users.filter(|_| contents.shard.is_none());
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
            .chain(how_to_attach(contents))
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

fn how_to_attach(contents: &BackupContents) -> Option<String> {
    if let Some(name) = &contents.shard {
        return Some(format!(
            "this is shard `{name}`; once it runs, attach it at a node of `main`: ticketrail shard create {name} --peer ADDR"
        ));
    }
    let others = Vec::from_iter(contents.other_shards.keys().map(|it| format!("`{it}`")));
    (!others.is_empty()).then(|| {
        format!(
            "this is the shard `main`; attach {}, restored or still running, with: ticketrail shard create NAME --peer ADDR",
            others.join(", ")
        )
    })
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
