//! The requests of `UserService` in the broker's types.

use ticketrail_broker::{AuditQuery, SecretRequest, WantedSecret, check, namespace_or_default};
use ticketrail_core::limits::SECRET_MS_MAX;
use ticketrail_core::{Permission, Right};
use ticketrail_proto::error::Problem;
use ticketrail_proto::v1::new_secret::Kind;
use ticketrail_proto::{public, v1};

use crate::convert::{self, Checked};

/// The prefix before the number in a page token of the audit log.
pub(super) const BEFORE: &str = "before:";

pub(super) fn permissions(given: Vec<v1::Permission>, field: &str) -> Checked<Vec<Permission>> {
    let one = |(place, given)| permission(given, &format!("{field}[{place}]"));
    given.into_iter().enumerate().map(one).collect()
}

/// Converts a permission, with defaults for omitted fields.
pub(super) fn permission(given: v1::Permission, field: &str) -> Checked<Permission> {
    let wrong = |part: &str, must: &str| Problem::invalid_field(format!("{field}.{part}"), must);
    let is_it = |right: &Right| i32::from(public::right(*right)) == given.right;
    let Some(right) = Right::ALL.into_iter().find(is_it) else {
        let words = Right::ALL.map(Right::word).join(", ");
        return Err(wrong("right", &format!("one of {words}")));
    };
    if right.is_cluster_wide() {
        let parts = [
            ("namespace", &given.namespace),
            ("name", &given.name),
            ("group", &given.group),
        ];
        return match parts
            .iter()
            .find(|(_, text)| !["", "*"].contains(&text.as_str()))
        {
            Some((part, _)) => {
                let must = format!("left out: `{}` holds for the whole cluster", right.word());
                Err(wrong(part, &must))
            }
            None => Ok(Permission::everywhere(right)),
        };
    }
    if given.name.is_empty() {
        let must = "given: a name, the beginning of names followed by `*`, or `*` for all";
        return Err(wrong("name", must));
    }
    Ok(Permission {
        right,
        namespace: namespace_or_default(&given.namespace).to_owned(),
        name: given.name,
        group: given.group,
    })
}

pub(super) fn secret(given: v1::NewSecret) -> Checked<SecretRequest> {
    let valid_for = given.valid_for.as_ref();
    let valid_for_ms = check::millis(valid_for, 1..=SECRET_MS_MAX, "secret.valid_for")?;
    let kind = match given.kind {
        Some(Kind::Token(true)) => WantedSecret::Token,
        Some(Kind::Password(password)) => WantedSecret::Password(password),
        Some(Kind::CertificateName(name)) => WantedSecret::Certificate(name),
        Some(Kind::Token(false)) | None => {
            let must = "given, with `token` set to true, a `password` or a `certificate_name`";
            return Err(Problem::invalid_field("secret", must));
        }
    };
    Ok(SecretRequest { kind, valid_for_ms })
}

/// The time until a secret expires.
pub(super) fn delay(span: Option<&prost_types::Duration>, field: &str) -> Checked<Option<u64>> {
    check::millis(span, 0..=SECRET_MS_MAX, field)
}

pub(super) fn audit_query(request: v1::ListAuditEntriesRequest) -> Checked<AuditQuery> {
    let time = |given: Option<prost_types::Timestamp>, field: &str| {
        let checked = given.map(|time| check::wall_time((time.seconds, time.nanos), field));
        checked.transpose()
    };
    let before_number = match request.page_token.as_str() {
        "" => None,
        token => {
            let number = token
                .strip_prefix(BEFORE)
                .and_then(|rest| rest.parse().ok());
            Some(number.ok_or_else(convert::bad_token)?)
        }
    };
    Ok(AuditQuery {
        since: time(request.since, "since")?,
        until: time(request.until, "until")?,
        user: request.user,
        namespace: request.namespace,
        name: request.name,
        action: request.action,
        after_number: request.after_number,
        before_number,
    })
}
