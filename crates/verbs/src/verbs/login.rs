//! `ticketrail login`, `logout` and `whoami`.

use std::time::Duration;

use serde_json::json;
use ticketrail_client::proto::new_secret::Kind;
use ticketrail_client::proto::{AddSecretRequest, AddSecretResponse, EndSecretRequest};
use ticketrail_client::{Error, Login, Reason};

use crate::args::{By, LogIn, Origin};
use crate::contexts::{ContextsFile, StoredLogin, Token, login_variables};
use crate::failure::{Failure, Result};
use crate::file_set::quoted_path;
use crate::invocation::Context;
use crate::invocation::secret::{self, TokenFile};
use crate::show::user::ANONYMOUS;
use crate::show::{self, name, second, time_json, user as shown};

/// The longest session that users may give themselves.
const SESSION: Duration = Duration::from_secs(30 * 24 * 60 * 60);

pub(super) async fn log_in(context: &Context, args: LogIn) -> Result {
    if args.user.as_deref().is_some_and(Token::is_one) {
        let text = "this is a token, not a user name: give it on standard input to `ticketrail login --token`";
        return Err(Failure::Usage(text.to_owned()));
    }
    secret::check_private(&context.client)?;
    if let Some(path) = &args.write_token {
        let file = TokenFile::replacing(path)?;
        let (user, added) = get_token(context, args.user).await?;
        file.write(&added.token)?;
        let place = format!("with the token in {}", quoted_path(path));
        return tell(context, &user, &place, end_of(&added));
    }
    let context_name = keeping_context(context)?;
    let old = ContextsFile::read()?.get(context_name)?.login.clone();
    let (user, token, end) = if args.token {
        let token = Token::read(&secret::read("the token").await?, "the input")?;
        let me = context
            .client
            .with_login(Some(token.login()))?
            .who_am_i()
            .await?;
        let user = me.user.unwrap_or_default();
        let own = user.secrets.iter().find(|secret| secret.id == me.secret_id);
        let end = own.and_then(|secret| secret.ends_at);
        (user.name, token, end)
    } else {
        let last = old.as_ref().and_then(|old| old.user.clone());
        let (user, added) = get_token(context, args.user.or(last)).await?;
        (
            user,
            Token::read(&added.token, "the answer")?,
            end_of(&added),
        )
    };
    let replaced = old.filter(|old| old.is_session && old.token != token);
    let login = StoredLogin {
        user: Some(user.clone()),
        token,
        is_session: !args.token,
    };
    store(context_name, Some(login))?;
    if let Some(old) = replaced {
        // Revoke the old token, only to keep the user's list of secrets short. Errors are ignored: it is no longer stored, and will expire.
        let _ = end_session(context, &old.token).await;
    }
    tell(
        context,
        &user,
        &format!("in the context `{context_name}`"),
        end,
    )?;
    remark_variables();
    Ok(())
}

/// The name of the context to store the login in. That context must point to the nodes that this command connects to.
fn keeping_context(context: &Context) -> Result<&str> {
    let global = &context.global;
    match global.context.as_deref() {
        Some(name) if global.login.reaches_context => Ok(name),
        Some(name) => Err(Failure::Usage(format!(
            "the options or variables select other nodes or another CA than those of the context `{name}`, so its credentials were not \
             changed: remove those options or variables"
        ))),
        None if global.given.endpoints == By::Variable => Err(Failure::Usage(
            "credentials are stored in a context, and TICKETRAIL_ENDPOINTS overrides the current one: `unset TICKETRAIL_ENDPOINTS`, or \
             name one with --context NAME. To add one: `ticketrail context add NAME --endpoints LIST --ca FILE --use`. Without a context: \
             `ticketrail login USER --write-token FILE`"
                .to_owned(),
        )),
        None => Err(Failure::Usage(
            "credentials are stored in a context, and this command uses none: name one with --context NAME, or add one with `ticketrail \
             context add NAME --endpoints LIST --ca FILE`. Without a context: `ticketrail login USER --write-token FILE`"
                .to_owned(),
        )),
    }
}

async fn get_token(context: &Context, user: Option<String>) -> Result<(String, AddSecretResponse)> {
    let user = user.ok_or_else(|| {
        Failure::Usage(
            "name the user: `ticketrail login USER`; or give a token to `ticketrail login --token`"
                .to_owned(),
        )
    })?;
    let password = secret::read(&format!("the password of `{}`", name(&user))).await?;
    let added = start_session(context, &user, password).await?;
    Ok((user, added))
}

async fn start_session(
    context: &Context,
    user: &str,
    password: String,
) -> Result<AddSecretResponse> {
    let request = AddSecretRequest {
        user: user.to_owned(),
        secret: Some(secret::new_secret(Kind::Token(true), Some(SESSION))),
        end_others_after: None,
    };
    let user = user.to_owned();
    let client = context
        .client
        .with_login(Some(Login::Password { user, password }))?;
    Ok(client.add_secret(request).await?)
}

/// Logs in with the new password and stores the session in the context, since changing the password ended the old session.
pub(super) async fn renew_session(context: &Context, user: &str, password: String) -> Result {
    let added = start_session(context, user, password).await?;
    let login = StoredLogin {
        user: Some(user.to_owned()),
        token: Token::read(&added.token, "the answer")?,
        is_session: true,
    };
    store(keeping_context(context)?, Some(login))
}

fn end_of(added: &AddSecretResponse) -> Option<prost_types::Timestamp> {
    let mut secrets = added.user.iter().flat_map(|user| &user.secrets);
    secrets.find(|secret| secret.id == added.secret_id)?.ends_at
}

fn tell(context: &Context, user: &str, place: &str, end: Option<prost_types::Timestamp>) -> Result {
    let until = end.map(|end| format!(", until {}", second(Some(&end))));
    let sentence = format!(
        "logged in as `{}` {place}{}",
        name(user),
        until.unwrap_or_default()
    );
    let object = json!({ "user": user, "context": context.global.context, "ends_at": time_json(end.as_ref()) });
    context.done(&sentence, &object)
}

/// Saves or clears a context's login. Rereads the contexts file, which may have changed while the user was typing.
fn store(context_name: &str, login: Option<StoredLogin>) -> Result {
    let mut file = ContextsFile::read()?;
    let mut stored = file.get(context_name)?.clone();
    stored.login = login;
    file.contexts.insert(context_name.to_owned(), stored);
    file.write()
}

async fn end_session(context: &Context, token: &Token) -> Result<(), Error> {
    let client = context.client.with_login(Some(token.login()))?;
    let me = match client.who_am_i().await {
        Err(error) if error.is(Reason::NotLoggedIn) => return Ok(()),
        me => me?,
    };
    let request = EndSecretRequest {
        user: me.user.unwrap_or_default().name,
        secret_id: me.secret_id,
        after: None,
    };
    client.end_secret(request).await.map(drop)
}

pub(super) async fn log_out(context: &Context) -> Result {
    let context_name = keeping_context(context)?;
    let old = ContextsFile::read()?.get(context_name)?.login.clone();
    let mut is_ended = false;
    let sentence = match &old {
        None => format!("the context `{context_name}` has no login"),
        Some(old) => {
            // Remove the stored token first, so that it is gone even if no node answers.
            store(context_name, None)?;
            if !old.is_session {
                show::remark(
                    "its token was given to the context, and still works elsewhere: `ticketrail user end-secret` revokes it",
                );
            } else if let Err(error) = end_session(context, &old.token).await {
                show::remark(&format!(
                    "warning: its token was not revoked, and works until its 30 days are over: {error}"
                ));
            } else {
                is_ended = true;
            }
            format!("logged out of the context `{context_name}`")
        }
    };
    let object =
        json!({ "context": context_name, "had_login": old.is_some(), "token_ended": is_ended });
    context.done(&sentence, &object)?;
    remark_variables();
    Ok(())
}

fn remark_variables() {
    let variables = login_variables().join(" ");
    if !variables.is_empty() {
        show::remark(&format!(
            "credentials in environment variables override those of a context; to use the context's: unset {variables}"
        ));
    }
}

pub(super) async fn who_am_i(context: &Context) -> Result {
    let me = context.client.who_am_i().await?;
    let user = me.user.unwrap_or_default();
    let own = user.secrets.iter().find(|secret| secret.id == me.secret_id);
    let context_name = context.global.context.as_deref().unwrap_or_default();
    let origin = match context.global.login.origin {
        Origin::Nowhere => "none".to_owned(),
        Origin::Withheld => format!(
            "none: that of the context `{context_name}` goes only to its own nodes, with its CA"
        ),
        Origin::AdminSocket => "the admin socket".to_owned(),
        Origin::Variables if !me.certificate_refusal.is_empty() => format!("none: {}", me.certificate_refusal),
        // A node before release 0.5.0 says why it did not accept the certificate only in the error of a call that needs a login.
        Origin::Variables if user.name == ANONYMOUS => match context.client.cluster().await {
            Err(error) if error.is(Reason::NotLoggedIn) => format!("none: {}", error.message()),
            _ => "a certificate that belongs to no user, or is not trusted: then the node's log says why".to_owned(),
        },
        Origin::Flag => "from --token-file".to_owned(),
        Origin::Variables => format!("from {}", login_variables().join(" and ")),
        Origin::Context => format!("from the context `{context_name}`"),
    };
    let login = match own {
        Some(own) => format!("{} {}, {origin}", shown::kind(own.kind()), own.id),
        None => origin,
    };
    let mut pairs = vec![("user", name(&user.name)), ("login", login)];
    pairs.extend((!user.home.is_empty()).then(|| ("home", name(&user.home))));
    let end = own.and_then(|own| own.ends_at);
    pairs.extend(end.map(|end| ("until", second(Some(&end)))));
    let mut object = shown::json(&user);
    object["secret_id"] = json!(own.map(|own| &own.id));
    object["open"] = me.open.into();
    let text = format!("{}\n\n{}", show::pairs(&pairs), shown::permissions(&user));
    context.done(&text, &object)
}
