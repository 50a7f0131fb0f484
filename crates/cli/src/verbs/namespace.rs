//! `ticketrail namespace ...`

use serde_json::{Value, json};
use ticketrail_client::{Labelled, Labels, proto};

use super::{Context, labels};
use crate::args::Namespace;
use crate::failure::Result;
use crate::show;

pub(super) async fn run(context: &Context, verb: Namespace) -> Result {
    match verb {
        Namespace::Create { name, labels } => {
            create(context, name, labels::given(&labels.labels)?).await
        }
        Namespace::Show { name } => show(context, &name).await,
        Namespace::Label { name, changes } => {
            let its = context.client.with_namespace(name);
            labels::run(context, &its, Labelled::Namespace, &changes).await
        }
        Namespace::List => list(context).await,
        Namespace::Delete { name } => delete(context, name).await,
    }
}

async fn create(context: &Context, name: String, labels: Labels) -> Result {
    let also = labels::also_set(&labels);
    let response = context
        .client
        .create_namespace_with_labels(&name, labels)
        .await?;
    let sentence = match response.already_existed {
        true => format!("namespace `{name}` exists already{also}"),
        false => format!("namespace `{name}` created"),
    };
    let labels = response.namespace.unwrap_or_default().labels;
    let object =
        json!({ "namespace": name, "labels": labels, "already_existed": response.already_existed });
    Ok(context.show.done(&sentence, &object)?)
}

async fn list(context: &Context) -> Result {
    let namespaces = context.client.list_namespaces().await?;
    let mut rows = Vec::new();
    for namespace in namespaces {
        if context.show.is_json() {
            context.show.json(&object(&namespace))?;
        } else {
            rows.push([
                show::name(&namespace.name),
                show::labels::in_short(&namespace.labels),
            ]);
        }
    }
    if !context.show.is_json() {
        context
            .show
            .line(&show::table_of(&["NAME", "LABELS"], &rows, "LABELS"))?;
    }
    Ok(())
}

async fn show(context: &Context, name: &str) -> Result {
    let namespace = context.client.get_namespace(name).await?;
    let mut pairs = vec![("name", show::name(&namespace.name))];
    let created = show::time(namespace.created_at.as_ref());
    pairs.extend(created.map(|created| ("created", created)));
    pairs.extend(show::labels::pairs(&namespace.labels));
    Ok(context
        .show
        .done(&show::pairs(&pairs), &object(&namespace))?)
}

fn object(namespace: &proto::Namespace) -> Value {
    let created_at = show::time(namespace.created_at.as_ref());
    json!({ "name": namespace.name, "created_at": created_at, "labels": namespace.labels })
}

async fn delete(context: &Context, name: String) -> Result {
    context.client.delete_namespace(&name).await?;
    let object = json!({ "namespace": name, "deleted": true });
    Ok(context
        .show
        .done(&format!("namespace `{name}` deleted"), &object)?)
}
