//! `user create --access-key` and `user rotate --access-key`: the keys with which AWS SDKs sign their requests.

use ticketrail_client::proto::new_secret::Kind;
use ticketrail_client::proto::{AddSecretRequest, NewAccessKey, Secret, SecretKind, User};

use super::named;
use super::secrets::{fate_of_earlier, with_secret};
use crate::args::{By, Rotate};
use crate::failure::{Failure, Result};
use crate::invocation::Context;
use crate::invocation::secret::{new_secret, wire};

pub(super) async fn rotate(context: &Context, args: Rotate) -> Result {
    let before = context.client.user(&args.name).await;
    let before = before.map_err(Failure::before_change)?;
    let kind = kind(context, keys(&before).next_back(), &before.home);
    let request = AddSecretRequest {
        user: args.name,
        secret: Some(new_secret(kind, args.valid_for)),
        end_others_after: args.end_old.map(wire),
    };
    let added = context.client.add_secret(request).await?;
    let user = added.user.unwrap_or_default();
    let done = format!("{} has a new access key, the one above", named(&user.name));
    hand_over(context, &user, &added.secret_access_key, &done)?;
    for old in keys(&user).filter(|one| one.id != added.secret_id) {
        context.advise(&fate_of_earlier(old, &user, args.end_old));
    }
    Ok(())
}

/// The access key to ask for. Only the flag overrides the namespace of the `last` one, or the user's `home`, so that no program moves by accident.
pub(super) fn kind(context: &Context, last: Option<&Secret>, home: &str) -> Kind {
    let own = context.global.namespace.as_str();
    let namespace = match last {
        _ if context.global.given.namespace == By::Flag => own,
        Some(last) => &last.namespace,
        None if own == "default" || !home.is_empty() => "",
        None => own,
    };
    let namespace = namespace.to_owned();
    Kind::AccessKey(NewAccessKey { namespace })
}

/// Prints the user's newest access key as the lines of an environment file, followed by the remark `done`.
pub(super) fn hand_over(context: &Context, user: &User, secret: &str, done: &str) -> Result {
    let key = keys(user).next_back().cloned().unwrap_or_default();
    let id = &key.access_key_id;
    let mut object = with_secret(user, Some(&key.id));
    object["access_key_id"] = id.as_str().into();
    object["secret_access_key"] = secret.into();
    let lines = format!("AWS_ACCESS_KEY_ID={id}\nAWS_SECRET_ACCESS_KEY={secret}");
    // Report even a broken pipe, which would normally end the command silently: the secret is lost then.
    context.show.done(&lines, &object).map_err(|error| {
        let what = "the cluster issued an access key, but it is lost: create another with `ticketrail user rotate --access-key`; standard output";
        Failure::local(what, error)
    })?;
    let note = format!("{done}; its secret is not shown again");
    context.show.note(&note);
    Ok(())
}

/// The id of the credential that an access key id names. Any other text stays as it is.
pub(super) fn secret_id(text: String) -> String {
    let digits = text.strip_prefix("TRAK").map(str::to_ascii_lowercase);
    digits.unwrap_or(text)
}

/// The user's access keys, the oldest first.
pub(super) fn keys(user: &User) -> impl DoubleEndedIterator<Item = &Secret> {
    let secrets = user.secrets.iter();
    secrets.filter(|one| one.kind() == SecretKind::AccessKey)
}
