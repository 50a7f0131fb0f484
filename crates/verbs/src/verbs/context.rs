//! `ticketrail context`: manages named connection settings for clusters. None of its subcommands connects to a node.

use serde_json::{Value, json};
use ticketrail_client::ClientOptions;
use ticketrail_tls::{Certificate, time_text};

use crate::args::{By, Contexts, Global};
use crate::contexts::{self, Ca, ContextsFile, Stored, StoredLogin, Token};
use crate::failure::{Failure, Result};
use crate::show::{self, Show};

/// The size limit of a context's CA. `consume` passes the CA to its commands in an environment variable, which Linux limits to 128 KiB.
const CA_BYTES_MAX: usize = 100 << 10;

pub(super) fn run(global: &Global, verb: Contexts) -> Result {
    let show = Show::new(global.output);
    let mut file = ContextsFile::read()?;
    match verb {
        Contexts::Add {
            name,
            make_current,
            replace,
        } => add(show, file, &name, of_flags(global)?, make_current, replace),
        Contexts::Use { name, none: _ } => {
            let sentence = match &name {
                Some(name) => format!(
                    "commands use the context `{name}`: {}",
                    file.get(name)?.endpoints
                ),
                None => "commands use no context".to_owned(),
            };
            file.current = name;
            file.write()?;
            show.done(&sentence, &json!({ "current": file.current }))?;
            remark_variables();
            Ok(())
        }
        Contexts::List => list(show, &file),
        Contexts::Show { name } => {
            let named = name.or(global.context.clone()).or(file.current.clone());
            let name = named.ok_or_else(|| {
                Failure::Usage(
                    "no context is current: name one of `ticketrail context list`".into(),
                )
            })?;
            details(show, &file, &name)
        }
        Contexts::Remove { name } => {
            file.get(&name)?;
            file.contexts.remove(&name);
            let sentence = match file.current.take_if(|current| *current == name) {
                Some(_) => format!("context `{name}` removed; no context is current now"),
                None => format!("context `{name}` removed"),
            };
            file.write()?;
            Ok(show.done(
                &sentence,
                &json!({ "removed": name, "current": file.current }),
            )?)
        }
    }
}

/// Builds a context from the command-line flags only. Environment variables are ignored, since they may refer to another cluster.
fn of_flags(global: &Global) -> Result<Stored> {
    let given = global.given;
    if given.endpoints != By::Flag {
        let sentence = "a context needs the nodes of its cluster: add --endpoints LIST";
        return Err(Failure::Usage(sentence.to_owned()));
    }
    let ca = global.ca.as_deref().filter(|_| given.ca == By::Flag);
    let ca = ca.map(|value| Ca::given(By::Flag, value)).transpose()?;
    let server_name = global.server_name.clone();
    let server_name = server_name.filter(|_| given.server_name == By::Flag);
    let options = match contexts::connector(ca.as_ref(), server_name.as_deref())? {
        Some(connector) => ClientOptions::new().tls_connector(connector),
        None => ClientOptions::new(),
    };
    let client = options.connect_lazy(&global.endpoints)?;
    let ca = ca.map(|ca| ca.text());
    if ca.as_ref().is_some_and(|text| text.len() > CA_BYTES_MAX) {
        return Err(Failure::Usage(format!(
            "the file of --ca has more than {} KiB of certificates: give only the cluster's CA, or write https:// without --ca to trust the system's CAs",
            CA_BYTES_MAX >> 10
        )));
    }
    let token = global.token_file.as_deref().map(Token::of_file);
    let login = token.transpose()?.map(|token| StoredLogin {
        user: None,
        token,
        is_session: false,
    });
    Ok(Stored {
        // The endpoints include their scheme, so that they stay encrypted if somebody removes the CA from the file.
        endpoints: client.endpoints().collect::<Vec<_>>().join(","),
        namespace: (given.namespace == By::Flag).then(|| global.namespace.clone()),
        server_name,
        ca,
        login,
    })
}

fn add(
    show: Show,
    mut file: ContextsFile,
    name: &str,
    mut stored: Stored,
    make_current: bool,
    replace: bool,
) -> Result {
    let old = file.contexts.get(name);
    if let Some(old) = old.filter(|old| stored.login.is_none() && is_same_cluster(old, &stored)) {
        stored.login = old.login.clone();
    }
    let loses_login = stored.login.is_none() && old.is_some_and(|old| old.login.is_some());
    let done = match file.contexts.get(name) {
        None => "added",
        Some(old) if *old == stored => "unchanged",
        Some(_) if replace => "replaced",
        Some(old) => {
            return Err(Failure::Refused(format!(
                "the context `{name}` exists with other settings, for {}: add --replace, or choose another name",
                old.endpoints
            )));
        }
    };
    if make_current || file.contexts.is_empty() {
        file.current = Some(name.to_owned());
    }
    let mut object = object(&file, name, &stored);
    object["change"] = done.into();
    file.contexts.insert(name.to_owned(), stored);
    file.write()?;
    let is_current = file.current.as_deref() == Some(name);
    let sentence = match is_current {
        true => format!("context `{name}` {done}; it is the current one"),
        false => format!("context `{name}` {done}; to use it: ticketrail context use {name}"),
    };
    show.done(&sentence, &object)?;
    if loses_login {
        show::remark(
            "its credentials were removed, because these may be the nodes of another cluster: `ticketrail login` adds new ones",
        );
    }
    if is_current {
        remark_variables();
    }
    Ok(())
}

/// Whether two contexts share at least one address and, with TLS, one CA. That still holds after a change of members or of the CA.
fn is_same_cluster(old: &Stored, new: &Stored) -> bool {
    let addresses = |stored: &Stored| -> Vec<String> {
        let endpoints = stored.endpoints.split(',');
        let address = |endpoint: &str| endpoint.rsplit("://").next().map(str::to_owned);
        endpoints.filter_map(address).collect()
    };
    let (new_addresses, new_cas) = (addresses(new), cas("", new));
    addresses(old).iter().any(|one| new_addresses.contains(one))
        && (old.ca.is_none() || cas("", old).iter().any(|ca| new_cas.contains(ca)))
}

fn list(show: Show, file: &ContextsFile) -> Result {
    if show.is_json() {
        for (name, stored) in &file.contexts {
            show.json(&object(file, name, stored))?;
        }
        return Ok(());
    }
    if file.contexts.is_empty() {
        show::remark(
            "no contexts; add one: ticketrail context add NAME --endpoints LIST --ca FILE",
        );
        return Ok(());
    }
    let mut table = show::table(&["CURRENT", "NAME", "NAMESPACE", "ENDPOINTS"]);
    for (name, stored) in &file.contexts {
        let is_current = file.current.as_ref() == Some(name);
        table.add_row([
            if is_current { "*" } else { "" },
            name,
            stored.namespace.as_deref().unwrap_or("default"),
            &stored.endpoints,
        ]);
    }
    show.line(&show::lines(&table))?;
    remark_variables();
    Ok(())
}

fn details(show: Show, file: &ContextsFile, name: &str) -> Result {
    let stored = file.get(name)?;
    let is_current = file.current.as_deref() == Some(name);
    let mut pairs = vec![
        ("context", name.to_owned()),
        ("current", if is_current { "yes" } else { "no" }.to_owned()),
        ("endpoints", stored.endpoints.clone()),
        (
            "namespace",
            stored.namespace.as_deref().unwrap_or("default").to_owned(),
        ),
    ];
    pairs.extend(stored.login.as_ref().map(|login| match &login.user {
        Some(user) => ("login", format!("a token of user `{}`", show::name(user))),
        None => ("login", "a token".to_owned()),
    }));
    pairs.extend(stored.server_name.clone().map(|name| ("server name", name)));
    let cas = cas(name, stored);
    let told = |ca: &Certificate| format!("{}, until {}", ca.subject, time_text(ca.not_after));
    pairs.extend(cas.iter().map(|ca| ("CA", told(ca))));
    if cas.is_empty() {
        let text = match (&stored.ca, is_encrypted(stored)) {
            (Some(_), _) => "damaged: replace the context",
            (None, true) => "those of this machine",
            (None, false) => "none: no TLS",
        };
        pairs.push(("CA", text.to_owned()));
    }
    pairs.extend(file.path().map(|path| ("file", path.display().to_string())));
    Ok(show.done(&show::pairs(&pairs), &object(file, name, stored))?)
}

fn object(file: &ContextsFile, name: &str, stored: &Stored) -> Value {
    let cas = cas(name, stored).into_iter().map(|ca| {
        let expires_at = show::time_json(Some(&ca.not_after.into()));
        json!({ "subject": ca.subject, "expires_at": expires_at })
    });
    json!({
        "name": name,
        "current": file.current.as_deref() == Some(name),
        "endpoints": stored.endpoints,
        "namespace": stored.namespace,
        "login": stored.login.as_ref().map(|login| json!({ "user": login.user })),
        "encrypted": is_encrypted(stored),
        "server_name": stored.server_name,
        "ca": stored.ca,
        "ca_certificates": cas.collect::<Vec<_>>(),
    })
}

fn cas(name: &str, stored: &Stored) -> Vec<Certificate> {
    let pem = stored.ca.as_ref().map(|text| contexts::pem_of(name, text));
    pem.and_then(|pem| pem.certificates().ok())
        .unwrap_or_default()
}

fn is_encrypted(stored: &Stored) -> bool {
    stored.endpoints.contains("https://") || stored.ca.is_some() || stored.server_name.is_some()
}

fn remark_variables() {
    let variables = contexts::overriding_variables();
    if !variables.is_empty() {
        show::remark(&format!(
            "environment variables override the current context; to use the context: unset {}",
            variables.join(" ")
        ));
    }
}
