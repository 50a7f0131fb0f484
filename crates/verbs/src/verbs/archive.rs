//! `ticketrail archive ...`.

use std::time::Duration;

use serde_json::{Value, json};
use ticketrail_client::Client;
use ticketrail_client::proto::{
    ArchiveFault, ArchiveSettings, ArchiveStatus, EnableArchiveRequest, VerifyArchiveRequest,
};
use ticketrail_views::overview::{Answers, KnownNode};
use ticketrail_views::text::units::{count_of, show_bytes};

use super::cluster::status;
use crate::args::{Archive, ArchiveArgs, EnableArchive};
use crate::failure::{Failure, Result};
use crate::invocation::Context;
use crate::show::{self, archive};

const PROGRESS: &str = "{spinner} {bar:30} {bytes} of about {total_bytes}   {bytes_per_sec}";
const LOOK_EVERY: Duration = Duration::from_millis(500);
const NONE: &str = "this cluster has no archive";

pub(super) async fn run(context: &Context, args: ArchiveArgs) -> Result {
    let only = args.shard.as_deref();
    let done = match args.verb {
        Archive::Enable(args) => {
            let request = request(args);
            let enable = async |it: &Context| enable(it, request.clone()).await;
            context.in_each_shard(only, enable).await
        }
        Archive::Status => {
            let are_on = context.in_each_shard(only, show_status).await?;
            if are_on.contains(&true) && are_on.contains(&false) {
                let text =
                    "not every shard has the archive: run `ticketrail archive enable URL` again";
                return Err(Failure::Unwell(text.to_owned()));
            }
            return Ok(());
        }
        Archive::Verify { repair } => {
            let verify = async |it: &Context| verify(it, repair).await;
            context.in_each_shard(only, verify).await
        }
        Archive::Disable { wait } => {
            let disable = async |it: &Context| disable(it, wait).await;
            context.in_each_shard(only, disable).await
        }
    };
    done.map(drop)
}

/// Gives a shard the archive of `main`, if that has one and the shard has none. Returns its URL then.
pub(super) async fn extend_to(client: &Client, shard: &str) -> Result<Option<String>> {
    let archive_of =
        async |name| Ok::<_, Failure>(client.with_shard(name).cluster().await?.archive);
    let Some(of_main) = archive_of("main").await?.filter(|it| !it.is_disabling) else {
        return Ok(None);
    };
    if archive_of(shard).await?.is_some() {
        return Ok(None);
    }
    let request = EnableArchiveRequest {
        url: of_main.url,
        settings: of_main.settings,
        keep_half_of_disk: false,
    };
    let enabled = client.with_shard(shard).enable_archive(request).await?;
    Ok(Some(enabled.url))
}

/// Prints a result, with the name of its shard if there are several.
fn done(context: &Context, sentence: &str, object: &Value) -> Result {
    let Some(shard) = context.shard() else {
        return context.done(sentence, object);
    };
    let mut object = object.clone();
    object["shard"] = json!(shard);
    let sentence = sentence.replace("this cluster", "this shard");
    context.done(&format!("shard `{shard}`:\n{sentence}\n"), &object)
}

pub(super) fn request(args: EnableArchive) -> EnableArchiveRequest {
    // A duration that is too long for the message is refused by the node as any other.
    let duration = |given: Option<Duration>| given.map(|it| it.try_into().unwrap_or_default());
    EnableArchiveRequest {
        url: args.url.unwrap_or_default(),
        keep_half_of_disk: args.keep_local.is_some_and(|it| it.0.is_none()),
        settings: Some(ArchiveSettings {
            keep_local_bytes: args.keep_local.and_then(|it| it.0),
            restore_point_every: duration(args.restore_point_every),
            keep_restore_points: duration(args.keep_restore_points),
            delete_after: duration(args.delete_after),
        }),
    }
}

async fn enable(context: &Context, request: EnableArchiveRequest) -> Result {
    let status = context.client.enable_archive(request).await?;
    let sentence = format!(
        "the archive is at {}\n{}",
        show::name(&status.url),
        archive::settings(&status).join("\n")
    );
    done(context, &sentence, &archive::json(&status))
}

/// The archive as the most up-to-date node sees it.
fn newest(answers: &Answers) -> Result<Option<&ArchiveStatus>> {
    Ok(status::newest(answers)?.archive.as_ref())
}

/// Returns whether there is an archive.
async fn show_status(context: &Context) -> Result<bool> {
    let answers = status::ask_members(context).await;
    let Some(status) = newest(&answers)? else {
        let sentence = format!("{NONE}; begin one with: ticketrail archive enable URL");
        return done(context, &sentence, &json!({ "state": "off" })).map(|()| false);
    };
    let (nodes, now) = (answers.nodes(), status::now(status::newest(&answers)?));
    let mut object = archive::json(status);
    object["nodes"] = nodes.iter().map(archive::node_json).collect();
    done(context, &archive::text(status, &nodes, now), &object)?;
    let own = answers.seen().filter_map(|it| it.archive.as_ref());
    match own.flat_map(|it| &it.failures).count() {
        0 => Ok(true),
        _ => Err(Failure::Unwell("some work on the archive fails".to_owned())),
    }
}

async fn verify(context: &Context, repair: bool) -> Result {
    let answers = status::ask_members(context).await;
    let status = newest(&answers)?.ok_or_else(|| Failure::Unwell(NONE.to_owned()))?;
    // A repair needs the leader. A follower has more time for the rest.
    let leads = |node: &&KnownNode<'_>| {
        node.own
            .is_some_and(|it| (it.leader_node_id == it.answering_node_id) == repair)
    };
    let nodes = answers.nodes();
    let node = nodes
        .iter()
        .find(leads)
        .or_else(|| nodes.iter().find(|it| it.own.is_some()))
        .ok_or_else(|| Failure::Unwell("no member answers".to_owned()))?;
    // A node shows the damage that it has found until a run of its own is clean.
    let has_found_damage = |node: &&KnownNode<'_>| {
        let archive = node.own.and_then(|it| it.archive.as_ref());
        archive.is_some_and(|it| it.failures.iter().any(|it| it.work == "verify"))
    };
    let mut chosen = Vec::from_iter(nodes.iter().filter(has_found_damage));
    if repair || chosen.is_empty() {
        chosen.retain(|it| it.node_id != node.node_id);
        chosen.insert(0, node);
    }
    let (mut bytes, mut faults) = (0, Vec::new());
    for (nth, node) in chosen.into_iter().enumerate() {
        let found;
        (bytes, found) = verify_on(context, node, status, repair && nth == 0).await?;
        faults.extend(found);
        if faults.iter().any(|it| !it.is_repaired) {
            break;
        }
    }
    let sentence = match faults.is_empty() {
        true => format!("the archive is intact: {} were checked", show_bytes(bytes)),
        false => archive::faults(&faults),
    };
    let object = json!({ "bytes": bytes, "faults": faults.iter().map(archive::fault_json).collect::<Value>() });
    done(context, &sentence, &object)?;
    let remedy = match repair {
        true if nodes.len() == 1 => "put them back from a copy of the bucket",
        true => "put them back from a copy of the bucket; for a pack, also try with another leader",
        false => {
            "put them back from a copy of the bucket, or replace packs with: ticketrail archive verify --repair"
        }
    };
    match faults.iter().filter(|it| !it.is_repaired).count() as u64 {
        0 => Ok(()),
        count => Err(Failure::Unwell(format!(
            "{} missing or damaged: {remedy}",
            count_of(count, "object")
        ))),
    }
}

/// Returns how many bytes the node has checked, and what it has found.
async fn verify_on(
    context: &Context,
    node: &KnownNode<'_>,
    status: &ArchiveStatus,
    repair: bool,
) -> Result<(u64, Vec<ArchiveFault>)> {
    let endpoint = node.endpoint.unwrap_or_default();
    let client = context.client_of(endpoint, context.global.timeout)?;
    let bar = show::progress(
        Some(status.pack_bytes + status.restore_point_bytes + status.retired_bytes),
        PROGRESS,
    );
    let (mut page_token, mut bytes, mut faults) = (String::new(), 0, Vec::new());
    loop {
        let step = client
            .verify_archive(VerifyArchiveRequest { page_token, repair })
            .await?;
        (page_token, bytes) = (step.next_page_token, bytes + step.bytes);
        faults.extend(step.fault);
        bar.iter().for_each(|bar| bar.set_position(bytes));
        if page_token.is_empty() {
            break;
        }
    }
    bar.iter().for_each(|bar| bar.finish_and_clear());
    Ok((bytes, faults))
}

async fn disable(context: &Context, wait: bool) -> Result {
    let unchanged = context.client.disable_archive().await?.unchanged;
    let mut bar = None;
    let is_off = loop {
        let answers = status::ask_members(context).await;
        let Some(status) = newest(&answers)? else {
            break true;
        };
        if !wait {
            break false;
        }
        let own = || {
            answers
                .seen()
                .filter_map(|it| Some((it.answering_node_id, it.archive.as_ref()?)))
        };
        let mut failures =
            own().flat_map(|(node, it)| it.failures.iter().map(move |failure| (node, failure)));
        if let Some((node, failure)) = failures.find(|(_, it)| it.work == "fetch_back") {
            return Err(Failure::Unwell(format!(
                "node {node} keeps trying to fetch its messages: {}",
                failure.message
            )));
        }
        if let Some(bar) =
            bar.get_or_insert_with(|| show::progress(Some(status.pack_bytes), PROGRESS))
        {
            bar.set_position(
                status
                    .pack_bytes
                    .saturating_sub(own().map(|(_, it)| it.bytes_to_fetch).max().unwrap_or(0)),
            );
        }
        tokio::time::sleep(LOOK_EVERY).await;
    };
    bar.into_iter()
        .flatten()
        .for_each(|bar| bar.finish_and_clear());
    let sentence = match (is_off, unchanged) {
        (true, true) => NONE,
        (true, false) => {
            "the archive is off; its objects and restore points stay until you delete them"
        }
        (false, _) => {
            "the archive is off once all members have fetched their messages; keep the bucket until then: see `ticketrail archive status`"
        }
    };
    done(
        context,
        sentence,
        &json!({ "state": if is_off { "off" } else { "disabling" }, "unchanged": unchanged }),
    )
}
