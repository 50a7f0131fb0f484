//! Translates the users of an export, with their password hashes and the permissions that stay within RabbitMQ's.

mod expression;
mod names;
mod rights;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use ticketrail_api::v1::new_secret::Kind;
use ticketrail_api::v1::{
    CreateUserRequest, NewSecret, PasswordHash, PasswordHashAlgorithm, Permission, Right,
};

use self::names::is_own_pattern;
use self::rights::{Grant, Host, Rights};
use super::ImportError;
use super::file::RawFile;

/// The cluster's limits for a user. They are checked here, so that a dry run tells the same as the import.
const NAME_BYTES_MAX: usize = 128;
const PERMISSIONS_MAX: usize = 100;

/// RabbitMQ's names of its algorithms, and the length of each one's hash with its 4 bytes of salt.
const ALGORITHMS: [(&str, PasswordHashAlgorithm, usize); 3] = [
    (
        "rabbit_password_hashing_sha256",
        PasswordHashAlgorithm::RabbitmqSha256,
        36,
    ),
    (
        "rabbit_password_hashing_sha512",
        PasswordHashAlgorithm::RabbitmqSha512,
        68,
    ),
    (
        "rabbit_password_hashing_md5",
        PasswordHashAlgorithm::RabbitmqMd5,
        20,
    ),
];

/// A user of an export.
#[derive(Debug)]
pub struct ImportedUser {
    /// Its name.
    pub name: String,
    /// The request that creates it, or why it is left out.
    pub request: Result<CreateUserRequest, String>,
    /// What it could do in RabbitMQ, and cannot here.
    pub withheld: Vec<Withheld>,
    /// Its tags that give rights in RabbitMQ, and none here.
    pub unused_tags: Vec<String>,
}

/// A permission or a limit of a user that is not imported.
#[derive(Debug)]
pub struct Withheld {
    /// What it is.
    pub what: String,
    /// The reason, or what to do instead.
    pub why: String,
    /// Permissions that would allow it, and more.
    pub remedy: Vec<Permission>,
}

/// The hash is any JSON value, so that no error of the parser quotes it.
#[derive(Deserialize)]
struct RawUser {
    name: String,
    #[serde(default)]
    password_hash: Value,
    hashing_algorithm: Option<String>,
    /// A list, or in older releases one text with commas.
    #[serde(default)]
    tags: Value,
    #[serde(default)]
    limits: Value,
}

#[derive(Deserialize)]
struct RawPermission {
    user: String,
    vhost: String,
    configure: String,
    write: String,
    read: String,
}

#[derive(Deserialize)]
struct RawTopicPermission {
    user: String,
    vhost: String,
    exchange: String,
    write: String,
    read: String,
}

/// What an export allows one user, by virtual host.
#[derive(Default)]
struct Allowed {
    permissions: BTreeMap<String, RawPermission>,
    topics: BTreeMap<String, Vec<RawTopicPermission>>,
}

/// Removes the users and their permissions from the file, and translates them. Of two entries for one thing the later counts, as in RabbitMQ.
pub(super) fn take(file: &mut RawFile) -> Result<Vec<ImportedUser>, ImportError> {
    let users = section::<RawUser>(file, "users")?.into_iter();
    let users = BTreeMap::from_iter(users.map(|user| (user.name.clone(), user)));
    if users.is_empty() {
        return Err(ImportError::NoUsers);
    }
    let mut allowed = BTreeMap::<String, Allowed>::new();
    for raw in section::<RawPermission>(file, "permissions")? {
        let of_user = allowed.entry(raw.user.clone()).or_default();
        of_user.permissions.insert(raw.vhost.clone(), raw);
    }
    for raw in section::<RawTopicPermission>(file, "topic_permissions")? {
        let of_user = allowed.entry(raw.user.clone()).or_default();
        of_user
            .topics
            .entry(raw.vhost.clone())
            .or_default()
            .push(raw);
    }
    let hosts = Host::all(file);
    let translate = |user: RawUser| {
        let allowed = allowed.remove(&user.name).unwrap_or_default();
        user.translate(&allowed, &hosts)
    };
    Ok(users.into_values().map(translate).collect())
}

impl Withheld {
    fn new(what: impl Into<String>, why: impl Into<String>) -> Self {
        Self {
            what: what.into(),
            why: why.into(),
            remedy: Vec::new(),
        }
    }
}

impl RawUser {
    fn translate(self, allowed: &Allowed, hosts: &BTreeMap<&str, Host<'_>>) -> ImportedUser {
        let (mut permissions, mut withheld, mut unused_tags) = (Vec::new(), Vec::new(), Vec::new());
        for tag in self.tags() {
            match tag {
                "impersonator" => permissions.push(Permission {
                    right: Right::Impersonate.into(),
                    namespace: "*".to_owned(),
                    name: "*".to_owned(),
                    group: String::new(),
                }),
                "administrator" | "monitoring" | "policymaker" => unused_tags.push(tag.to_owned()),
                // Every user may use the HTTP API, which is all that `management` allows.
                _ => {}
            }
        }
        let grants = allowed.grants(hosts, &mut withheld);
        withheld.extend(add_what_fits(grants, &mut permissions));
        if self.limit("max-channels").is_some() {
            let why = "a user has only a limit on connections: `ticketrail user update --max-connections`";
            withheld.push(Withheld::new("its limit `max-channels`", why));
        }
        ImportedUser {
            request: self.request(permissions),
            name: self.name,
            withheld,
            unused_tags,
        }
    }

    fn request(&self, permissions: Vec<Permission>) -> Result<CreateUserRequest, String> {
        let is_wrong = |letter: char| letter == ':' || letter.is_control();
        if !(1..=NAME_BYTES_MAX).contains(&self.name.len()) || self.name.contains(is_wrong) {
            return Err(format!(
                "a name must be 1 to {NAME_BYTES_MAX} bytes without `:` and control characters; rename it in the file and in its programs"
            ));
        }
        let max_connections = self.limit("max-connections");
        if max_connections == Some(0) {
            return Err("its limit `max-connections` is 0, which locks it out; remove that limit to import it".to_owned());
        }
        let hash = self.hash().map_err(|cause| {
            format!(
                "{cause}; create it with `ticketrail user create`, with --password or --certificate"
            )
        })?;
        Ok(CreateUserRequest {
            name: self.name.clone(),
            description: String::new(),
            home: String::new(),
            permissions,
            secret: Some(NewSecret {
                kind: Some(Kind::PasswordHash(hash)),
                valid_for: None,
            }),
            max_connections: max_connections
                .map_or(0, |max| u32::try_from(max).unwrap_or(u32::MAX)),
        })
    }

    fn hash(&self) -> Result<PasswordHash, &'static str> {
        let text = self.password_hash.as_str().filter(|text| !text.is_empty());
        let hash = STANDARD.decode(text.ok_or("it has no password hash")?);
        let hash = hash.map_err(|_| "its password hash is not base64")?;
        // Without a name, RabbitMQ takes MD5 for a file from before 3.6, and otherwise its own setting. The length tells which it was.
        let named = self.hashing_algorithm.as_deref();
        let fitting = ALGORITHMS.into_iter().find(|(name, _, length)| {
            *length == hash.len() && named.is_none_or(|named| named == *name)
        });
        let (_, algorithm, _) =
            fitting.ok_or("its password hash is not one of RabbitMQ's SHA-256, SHA-512 or MD5")?;
        Ok(PasswordHash {
            algorithm: algorithm.into(),
            hash: hash.into(),
        })
    }

    fn tags(&self) -> BTreeSet<&str> {
        match &self.tags {
            Value::String(tags) => tags.split(',').map(str::trim).collect(),
            Value::Array(tags) => tags.iter().filter_map(Value::as_str).collect(),
            _ => BTreeSet::new(),
        }
    }

    /// A negative limit means none.
    fn limit(&self, name: &str) -> Option<u64> {
        self.limits[name].as_u64()
    }
}

impl Allowed {
    fn grants(&self, hosts: &BTreeMap<&str, Host<'_>>, withheld: &mut Vec<Withheld>) -> Vec<Grant> {
        let mut grants = Vec::new();
        for (vhost, raw) in &self.permissions {
            let why = match hosts.get(vhost.as_str()) {
                Some(host) if is_own_pattern(vhost) => {
                    let topics = self
                        .topics
                        .get(vhost)
                        .map(Vec::as_slice)
                        .unwrap_or_default();
                    let rights = Rights::new(host, raw, topics);
                    grants.extend(rights.grants);
                    withheld.extend(rights.withheld);
                    continue;
                }
                Some(_) => "no permission can name exactly this namespace; rename the virtual host",
                None => "the file does not list this virtual host; add it to `vhosts`",
            };
            withheld.push(Withheld::new(format!("its permissions in `{vhost}`"), why));
        }
        grants
    }
}

/// Adds the grants for which the user has room, the most important first, and describes the others.
fn add_what_fits(mut grants: Vec<Grant>, permissions: &mut Vec<Permission>) -> Option<Withheld> {
    grants.sort_by_key(|grant| grant.rank);
    let mut missing = BTreeMap::<&str, BTreeSet<String>>::new();
    for grant in grants {
        if permissions.len() + grant.permissions.len() <= PERMISSIONS_MAX {
            permissions.extend(grant.permissions);
        } else if let Some(one) = grant.permissions.first() {
            let namespaces = missing.entry(one.right().word()).or_default();
            namespaces.insert(one.namespace.clone());
        }
    }
    let parts = Vec::from_iter(missing.into_iter().map(|(right, namespaces)| {
        format!("`{right}` in `{}`", Vec::from_iter(namespaces).join("`, `"))
    }));
    let why = format!(
        "a user has at most {PERMISSIONS_MAX} permissions; grant wider patterns of names or namespaces with `ticketrail user allow`"
    );
    (!parts.is_empty()).then(|| Withheld::new(format!("some of {}", parts.join(" and ")), why))
}

fn section<T: DeserializeOwned>(file: &mut RawFile, name: &str) -> Result<Vec<T>, ImportError> {
    let items = file.rest.remove(name).map(serde_json::from_value::<Vec<T>>);
    Ok(items.transpose()?.unwrap_or_default())
}
