//! `ticketrail namespace ...`

use std::time::Duration;

use futures::future::join_all;
use serde_json::{Value, json};
use ticketrail_client::{Labelled, Labels, proto};
use ticketrail_views::json::node::in_shard;
use ticketrail_views::overview::several_shards;
use ticketrail_views::text::units::{show_bytes, show_count};
use tokio::time::timeout;

use crate::args::{Namespace, Quota};
use crate::failure::{Failure, Result};
use crate::invocation::Context;
use crate::queues::labels;
use crate::show;

/// How long a shard may take to show that it answers.
const SHARD_TIMEOUT: Duration = Duration::from_secs(2);

pub(super) async fn run(context: &Context, verb: Namespace) -> Result {
    match verb {
        Namespace::Create {
            name,
            shard,
            labels,
        } => create(context, name, shard, labels::given(&labels.labels)?).await,
        Namespace::Show { name } => show(context, &name).await,
        Namespace::Label { name, changes } => {
            let its = context.client.with_namespace(name);
            labels::run(context, &its, Labelled::Namespace, &changes).await
        }
        Namespace::Quota(args) => quota(context, args).await,
        Namespace::List => list(context).await,
        Namespace::Delete { name } => delete(context, name).await,
    }
}

async fn create(context: &Context, name: String, shard: Option<String>, labels: Labels) -> Result {
    let also = labels::also_set(&labels);
    let placed = match shard {
        Some(shard) => Some(context.client.place_namespace(&name, shard).await?),
        None => None,
    };
    let created = context.client.create_namespace_with_labels(&name, labels);
    let mut response = created.await.map_err(|error| match placed {
        Some(_) => Failure::Unwell(format!(
            "namespace `{name}` belongs to its shard now, which has not confirmed it: {}\n  run the same command again",
            error.message()
        )),
        None => error.into(),
    })?;
    response.already_existed &= placed.is_none_or(|it| it.already_existed);
    let sentence = match response.already_existed {
        true => format!("namespace `{name}` exists already{also}"),
        false => format!("namespace `{name}` created"),
    };
    let labels = response.namespace.unwrap_or_default().labels;
    let object =
        json!({ "namespace": name, "labels": labels, "already_existed": response.already_existed });
    context.done(&sentence, &object)
}

async fn list(context: &Context) -> Result {
    let namespaces = context.client.list_namespaces().await?;
    let shards = several_shards(&context.client).await?;
    let silent = join_all(shards.iter().map(|it| is_silent(context, it, &namespaces))).await;
    let mut rows = Vec::new();
    for namespace in namespaces {
        tell_quota(context, &namespace);
        let place = shards.iter().position(|it| owns(it, &namespace));
        let (shard, is_silent) = place.map_or(("", false), |it| (&shards[it].name, silent[it]));
        if context.show.is_json() {
            let mut object = in_shard(object(&namespace), shard);
            if place.is_some() {
                object["available"] = (!is_silent).into();
            }
            context.show.json(&object)?;
        } else {
            rows.push([
                show::name(&namespace.name),
                show::name(shard),
                show::only_if(is_silent, || "unavailable".to_owned()),
                show::labels::in_short(&namespace.labels),
            ]);
        }
    }
    if !context.show.is_json() {
        let titles = ["NAME", "SHARD", "STATE", "LABELS"];
        context
            .show
            .line(&show::table_of(&titles, &rows, &titles[1..]))?;
    }
    Ok(())
}

fn owns(shard: &proto::Shard, namespace: &proto::Namespace) -> bool {
    shard.namespaces.contains(&namespace.name)
}

/// The namespaces of a silent shard are listed with only their names. So are some old ones, so the shard is then asked again.
async fn is_silent(context: &Context, shard: &proto::Shard, listed: &[proto::Namespace]) -> bool {
    let mut owned = listed.iter().filter(|it| owns(shard, it));
    let Some(bare) = owned.find(|it| it.created_at.is_none()) else {
        return false;
    };
    match timeout(SHARD_TIMEOUT, context.client.get_namespace(&bare.name)).await {
        Ok(answer) => answer.is_err_and(|error| error.is_retryable()),
        Err(_) => true,
    }
}

async fn show(context: &Context, name: &str) -> Result {
    let namespace = context.client.get_namespace(name).await?;
    let shards = several_shards(&context.client).await?;
    let shard = shards.iter().find(|it| owns(it, &namespace));
    let mut pairs = vec![("name", show::name(&namespace.name))];
    pairs.extend(shard.map(|it| ("shard", show::name(&it.name))));
    let created = show::time(namespace.created_at.as_ref());
    pairs.extend(created.map(|created| ("created", created)));
    let limited = limits(&namespace).filter(|(.., limit)| limit != "none");
    pairs.extend(limited.map(|(what, used, limit)| (what, format!("{used} of {limit}"))));
    pairs.extend(show::labels::pairs(&namespace.labels));
    let object = in_shard(object(&namespace), shard.map_or("", |it| &it.name));
    context.done(&show::pairs(&pairs), &object)
}

fn object(namespace: &proto::Namespace) -> Value {
    let created_at = show::time(namespace.created_at.as_ref());
    let mut object =
        json!({ "name": namespace.name, "created_at": created_at, "labels": namespace.labels });
    if let Some(quota) = namespace.quota {
        let used = namespace.quota_use.unwrap_or_default();
        let limit = |limit: u64| (limit > 0).then_some(limit);
        object["quota"] = json!({
            "max_queues": limit(quota.max_queues), "max_bytes": limit(quota.max_bytes), "max_routes": limit(quota.max_routes),
            "max_deduplication_ids": limit(quota.max_deduplication_ids),
            "queues": used.queues, "bytes": used.bytes, "routes": used.routes, "deduplication_ids": used.deduplication_ids,
        });
    }
    object
}

async fn quota(context: &Context, args: Quota) -> Result {
    let namespace = match (
        args.max_queues,
        args.max_bytes,
        args.max_routes,
        args.max_deduplication_ids,
    ) {
        (None, None, None, None) => context.client.get_namespace(&args.name).await?,
        (max_queues, max_bytes, max_routes, max_deduplication_ids) => {
            let request = proto::SetQuotaRequest {
                namespace: args.name,
                max_queues,
                max_bytes,
                max_routes,
                max_deduplication_ids,
            };
            context.client.set_quota(request).await?
        }
    };
    let mut table = show::table(&["QUOTA", "#USED", "#LIMIT"]);
    table.add_rows(limits(&namespace).map(|(what, used, limit)| [what.to_owned(), used, limit]));
    let text = match namespace.quota {
        Some(_) => show::lines(&table),
        None => format!("namespace `{}` has no quota", show::name(&namespace.name)),
    };
    context.done(&text, &object(&namespace))?;
    tell_quota(context, &namespace);
    Ok(())
}

/// Warns if the namespace is at or near its quota, which users could mistake for workers that hang.
pub(super) async fn warn_of_quota(context: &Context) {
    if let Ok(namespace) = context
        .client
        .get_namespace(&context.global.namespace)
        .await
    {
        tell_quota(context, &namespace);
    }
}

fn tell_quota(context: &Context, namespace: &proto::Namespace) {
    let (used, quota) = (
        namespace.quota_use.unwrap_or_default(),
        namespace.quota.unwrap_or_default(),
    );
    if let Some((_, words)) =
        ticketrail_views::advice::quota::warning(used.bytes, quota.max_bytes, 0)
        && !context.show.is_json()
    {
        let name = show::name(&namespace.name);
        show::remark(&format!("warning: namespace `{name}`{words}"));
    }
}

/// For each part of a quota: its name, how much is used, and the limit.
fn limits(namespace: &proto::Namespace) -> impl Iterator<Item = (&'static str, String, String)> {
    let quota = namespace.quota.unwrap_or_default();
    let used = namespace.quota_use.unwrap_or_default();
    let part = |what, used, limit, shown: fn(u64) -> String| match limit {
        0 => (what, shown(used), "none".to_owned()),
        limit => (what, shown(used), shown(limit)),
    };
    // Without a quota the ids have a default limit, so `none` would be wrong.
    let max_ids = quota.max_deduplication_ids;
    let ids = (max_ids > 0).then(|| {
        part(
            "deduplication ids",
            used.deduplication_ids,
            max_ids,
            show_count,
        )
    });
    [
        part("queues", used.queues, quota.max_queues, show_count),
        part("bytes", used.bytes, quota.max_bytes, show_bytes),
        part("routes", used.routes, quota.max_routes, show_count),
    ]
    .into_iter()
    .chain(ids)
}

async fn delete(context: &Context, name: String) -> Result {
    context.client.delete_namespace(&name).await?;
    let object = json!({ "namespace": name, "deleted": true });
    context.done(&format!("namespace `{name}` deleted"), &object)?;
    super::user::home::remark_on_deleted(context, &name).await;
    Ok(())
}
