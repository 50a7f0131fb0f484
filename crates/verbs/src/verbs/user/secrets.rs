//! `user create`, and the verbs that add and end secrets.

use std::time::Duration;

use serde_json::{Value, json};
use ticketrail_client::proto::new_secret::Kind;
use ticketrail_client::proto::{
    AddSecretRequest, CreateUserRequest, EndSecretRequest, Secret, SecretKind, User,
};
use ticketrail_client::{Login, Reason};
use ticketrail_views::text::units::plural;

use super::{access_keys, named};
use crate::args::{CreateUser, Origin, Rotate};
use crate::contexts::Token;
use crate::failure::{Failure, Result};
use crate::file_set::quoted_path;
use crate::invocation::Context;
use crate::invocation::secret::{self, TokenFile, new_secret, wire};
use crate::show::user::ANONYMOUS;
use crate::show::{self, name, quoted, second, user as shown};
use crate::verbs::login;

/// How long the earlier tokens still work if `rotate` fails before the new one is in its file.
const HANDOVER: Duration = Duration::from_secs(60 * 60);

pub(super) async fn create(context: &Context, args: CreateUser) -> Result {
    let file = args
        .write_token
        .as_deref()
        .map(TokenFile::new)
        .transpose()?;
    let (kind, with) = if args.password {
        secret::check_private(&context.client)?;
        // Checked first, so that the user does not type a password twice in vain.
        match context.client.user(&args.name).await {
            Err(error) if !error.is(Reason::UserNotFound) => {
                return Err(Failure::before_change(error));
            }
            Err(_) => {}
            Ok(_) => {
                return Err(Failure::Refused(format!(
                    "{} already exists; to change its password: ticketrail user password {}",
                    named(&args.name),
                    quoted(&args.name)
                )));
            }
        }
        let password = secret::read_new(&format!("the password of `{}`", name(&args.name))).await?;
        (
            Some(password_kind(password, args.scram)),
            ", with a password".to_owned(),
        )
    } else if let Some(certificate) = args.certificate {
        let with = format!(", for certificates with the name `{}`", name(&certificate));
        (Some(Kind::CertificateName(certificate)), with)
    } else if args.access_key {
        let home = args.settings.home.as_deref().unwrap_or_default();
        (Some(access_keys::kind(context, None, home)), String::new())
    } else if args.no_secret {
        (None, ", without a secret".to_owned())
    } else {
        (Some(Kind::Token(true)), String::new())
    };
    let request = CreateUserRequest {
        name: args.name,
        description: args.settings.description.unwrap_or_default(),
        permissions: Vec::new(),
        secret: kind.map(|kind| new_secret(kind, args.valid_for)),
        max_connections: args.settings.max_connections.unwrap_or_default(),
        home: args.settings.home.unwrap_or_default(),
    };
    let created = context.client.create_user(request).await?;
    let user = created.user.unwrap_or_default();
    let object = with_secret(&user, user.secrets.first().map(|secret| &*secret.id));
    let done = format!("{} created{with}", named(&user.name));
    if args.access_key {
        let done = format!("{done}, with the access key above");
        access_keys::hand_over(context, &user, &created.secret_access_key, &done)?;
    } else if created.token.is_empty() {
        context.done(&done, &object)?;
    } else {
        let words = [
            format!("{done}, with the token above"),
            format!("{done}; its token is in"),
        ];
        if let Some(file) = &file {
            file.write(&created.token)?;
        }
        hand_over(context, &created.token, file.as_ref(), words, object)?;
    }
    let command = super::home::allow_command(&user);
    context.advise(&format!("it has no permissions yet: {command}"));
    Ok(())
}

pub(super) async fn rotate(context: &Context, args: Rotate) -> Result {
    let file = args
        .write_token
        .as_deref()
        .map(TokenFile::replacing)
        .transpose()?;
    // Programs read the file again when their token is refused, so the new token must be there before the old ones end.
    let ends_soon = args
        .end_old
        .filter(|time| file.is_some() && *time < HANDOVER);
    let request = AddSecretRequest {
        user: args.name,
        secret: Some(new_secret(Kind::Token(true), args.valid_for)),
        end_others_after: ends_soon.and(Some(HANDOVER)).or(args.end_old).map(wire),
    };
    let added = context.client.add_secret(request).await?;
    let mut user = added.user.unwrap_or_default();
    let unfinished = |_: &Failure| {
        if ends_soon.is_some() {
            show::remark(
                "warning: the earlier tokens may work for another hour; repeat the command",
            );
        }
    };
    if let Some(file) = &file {
        file.write(&added.token).inspect_err(unfinished)?;
    }
    if let Some(after) = ends_soon {
        user = end_earlier_tokens(context, user, after)
            .await
            .inspect_err(unfinished)?;
    }
    let done = format!("{} has a new token", named(&user.name));
    let words = [format!("{done}, the one above"), format!("{done}, in")];
    let object = with_secret(&user, Some(&added.secret_id));
    hand_over(context, &added.token, file.as_ref(), words, object)?;
    let tokens = user
        .secrets
        .iter()
        .filter(|one| one.kind() == SecretKind::Token);
    for old in tokens.filter(|one| one.id != added.secret_id) {
        context.advise(&fate_of_earlier(old, &user, args.end_old));
        if old.ends_at.is_some() && is_in_context(context, &old.id) {
            show::remark(
                "warning: your context has that token; give it the new one: ticketrail login --token",
            );
        }
    }
    if access_keys::keys(&user).next().is_some() {
        show::remark(&format!(
            "warning: its access keys are unchanged; to replace them: ticketrail user rotate {} --access-key",
            quoted(&user.name)
        ));
    }
    Ok(())
}

/// Says how long a secret still works after a rotation with this --end-old.
pub(super) fn fate_of_earlier(old: &Secret, user: &User, end_old: Option<Duration>) -> String {
    let (id, user) = (&old.id, quoted(&user.name));
    let fate = match old.ends_at {
        _ if end_old.is_some_and(|time| time.is_zero()) => "is no longer valid".to_owned(),
        Some(end) => format!("works until {}", second(Some(&end))),
        None => format!("still works; to revoke it: ticketrail user end-secret {user} {id}"),
    };
    format!("the earlier {} {id} {fate}", shown::kind(old.kind()))
}

/// Makes all tokens but the newest expire sooner. Returns the user with the new expiry times.
async fn end_earlier_tokens(context: &Context, mut user: User, after: Duration) -> Result<User> {
    let (own, clock) = (
        context.client.who_am_i().await?.secret_id,
        context.clock().await?,
    );
    let earlier = user.secrets.iter_mut().rev().skip(1).filter(|one| {
        one.kind() == SecretKind::Token && one.ends_at.is_none_or(|end| clock.until(&end) > after)
    });
    let mut earlier: Vec<_> = earlier.collect();
    // Expire this command's own token last, since the remaining calls need it.
    earlier.sort_by_key(|one| one.id == own);
    for old in earlier {
        let request = EndSecretRequest {
            user: user.name.clone(),
            secret_id: old.id.clone(),
            after: Some(wire(after)),
        };
        let listed = match context.client.end_secret(request).await {
            // The token has ended meanwhile.
            Err(error) if error.is(Reason::SecretNotFound) => continue,
            changed => changed?.secrets,
        };
        if let Some(ended) = listed.into_iter().find(|one| one.id == old.id) {
            *old = ended;
        }
    }
    Ok(user)
}

/// Whether the context's token is this secret. A token contains its id.
fn is_in_context(context: &Context, secret_id: &str) -> bool {
    let chosen = &context.global.login;
    chosen.origin == Origin::Context
        && matches!(&chosen.login, Some(Login::Token(token)) if token.contains(secret_id))
}

/// Prints a new token followed by the remark `printed` or, if the token is in `file`, prints `written` followed by the file's path.
fn hand_over(
    context: &Context,
    token: &str,
    file: Option<&TokenFile>,
    [printed, written]: [String; 2],
    mut object: Value,
) -> Result {
    if let Some(file) = file {
        object["token_file"] = file.path().display().to_string().into();
        let sentence = format!("{written} {}", quoted_path(file.path()));
        return context.done(&sentence, &object);
    }
    object["token"] = token.into();
    // Report even a broken pipe, which would normally end the command silently: the token is lost then.
    context.show.done(token, &object).map_err(|error| {
        let what = "the cluster issued a token, but it is lost: create another with `ticketrail user rotate`; standard output";
        Failure::local(what, error)
    })?;
    context
        .show
        .note(&format!("{printed}; it is not shown again"));
    Ok(())
}

fn password_kind(password: String, scram: bool) -> Kind {
    match scram {
        true => Kind::ScramPassword(password),
        false => Kind::Password(password),
    }
}

pub(super) async fn password(context: &Context, user: String, scram: bool) -> Result {
    secret::check_private(&context.client)?;
    let me = context.client.who_am_i().await;
    let me = me.map_err(Failure::before_change)?.user.unwrap_or_default();
    let has_password = matches!(context.global.login.login, Some(Login::Password { .. }));
    let mut client = context.client.clone();
    if me.name != user || shown::is_admin(&me) || context.global.is_admin_socket() {
        // Checked first, so that the user does not type a password twice in vain.
        client.user(&user).await.map_err(Failure::before_change)?;
    } else if !has_password && user != ANONYMOUS {
        // Require the current password, so that a token left on some machine is not enough to take over the account.
        let password = secret::read(&format!("the current password of `{}`", name(&user))).await?;
        let user = user.clone();
        client = client.with_login(Some(Login::Password { user, password }))?;
    }
    let password = secret::read_new(&format!("the new password of `{}`", name(&user))).await?;
    let request = AddSecretRequest {
        user,
        secret: Some(new_secret(password_kind(password.clone(), scram), None)),
        end_others_after: Some(wire(Duration::ZERO)),
    };
    let added = client.add_secret(request).await?;
    let user = added.user.unwrap_or_default();
    let tokens = user
        .secrets
        .iter()
        .filter(|one| one.kind() == SecretKind::Token);
    let (others, sessions): (Vec<_>, Vec<_>) = tokens.partition(|one| one.session_of.is_empty());
    if sessions.iter().any(|one| is_in_context(context, &one.id))
        && login::renew_session(context, &user.name, password)
            .await
            .is_err()
    {
        show::remark("warning: your own session has ended, too: ticketrail login");
    }
    let ended = match sessions.len() as u64 {
        0 => String::new(),
        count => format!("; {count} session{} of the old one ended", plural(count)),
    };
    let sentence = format!("{} has a new password{ended}", named(&user.name));
    context.done(&sentence, &with_secret(&user, Some(&added.secret_id)))?;
    let had_scram = |one: &Secret| one.kind() == SecretKind::Password && one.scram;
    if !scram && user.secrets.iter().any(had_scram) {
        show::remark(
            "warning: unlike the old password, the new one does not work with SCRAM; if it should, repeat this with --scram",
        );
    }
    for token in others.iter().filter(|_| !context.show.is_json()) {
        let (id, made, user) = (
            &token.id,
            second(token.created_at.as_ref()),
            quoted(&user.name),
        );
        let text = format!(
            "its token {id} of {made} still works; an administrator can revoke it: ticketrail user end-secret {user} {id}"
        );
        context.remark(&text);
    }
    Ok(())
}

pub(super) async fn certificate(context: &Context, user: String, certificate: String) -> Result {
    let sentence = format!(
        "certificates with the name `{}` log in as {}",
        name(&certificate),
        named(&user)
    );
    let request = AddSecretRequest {
        user,
        secret: Some(new_secret(Kind::CertificateName(certificate), None)),
        end_others_after: None,
    };
    let added = context.client.add_secret(request).await?;
    let object = with_secret(&added.user.unwrap_or_default(), Some(&added.secret_id));
    context.done(&sentence, &object)
}

pub(super) async fn end(
    context: &Context,
    user: String,
    id: String,
    after: Option<Duration>,
) -> Result {
    // A user may paste a whole leaked token. Only its id is used, so that no error quotes the secret.
    let id = match Token::is_one(&id) {
        true => id
            .split('_')
            .nth(1)
            .unwrap_or_default()
            .chars()
            .take(16)
            .collect(),
        false => access_keys::secret_id(id),
    };
    let request = EndSecretRequest {
        user,
        secret_id: id.clone(),
        after: after.map(wire),
    };
    let user = context.client.end_secret(request).await?;
    let end = user
        .secrets
        .iter()
        .find(|one| one.id == id)
        .and_then(|one| one.ends_at);
    let when = match end.filter(|_| after.is_some_and(|time| !time.is_zero())) {
        Some(end) => format!("works until {}", second(Some(&end))),
        None => "has ended".to_owned(),
    };
    let sentence = format!("secret {id} of {} {when}", named(&user.name));
    context.done(&sentence, &with_secret(&user, Some(&id)))
}

pub(super) fn with_secret(user: &User, secret_id: Option<&str>) -> Value {
    let mut object = shown::json(user);
    object["secret_id"] = json!(secret_id);
    object
}
