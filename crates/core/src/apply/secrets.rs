//! `AddSecret` and `EndSecret`. Their tests are in `stories/users.rs`.

use alloc::collections::BTreeMap;

use super::users::{is_line, unchanged};
use super::{Answer, check, check_cap};
use crate::command::{AddSecret, EndSecret};
use crate::data::id::UserId;
use crate::data::limits;
use crate::data::outcome::Rejection;
use crate::data::user::{NewSecret, Secret, SecretKind, UserRow};
use crate::data::version::CREDENTIAL_CHANGES;
use crate::state::State;
use crate::state::users::certificates;

impl State {
    pub(super) fn add_secret(&mut self, command: &AddSecret) -> Answer {
        let (before, new) = (self.find_user(&command.user)?, &command.secret);
        let must = "not be `anonymous`, who has no secrets";
        check(before.id != UserId::ANONYMOUS, "user", must)?;
        let is_same = |there: &Secret| {
            (there.id, there.kind, &there.verifier) == (new.id, new.kind, &new.verifier)
        };
        if before.secrets.iter().any(is_same) {
            return Ok(unchanged(before));
        }
        let after_ms = command.end_others_after_ms;
        check_delay("end_others_after_ms", after_ms.unwrap_or(0))?;
        let mut user = self.without_ended_secrets(before);
        let secret = self.secret_for(&user, new)?;
        self.make_room(&mut user, &secret, after_ms.is_some())?;
        if let Some(end) = after_ms.map(|ms| self.context.wall_now.plus_ms(ms)) {
            for other in user.secrets.iter_mut().filter(|it| it.kind == new.kind) {
                other.ends_at = Some(other.ends_at.map_or(end, |earlier| earlier.min(end)));
            }
        }
        user.secrets.push(secret);
        self.limit_sessions(&mut user);
        self.put_user(user)
    }

    pub(super) fn end_secret(&mut self, command: &EndSecret) -> Answer {
        let before = self.find_user(&command.user)?;
        check_delay("after_ms", command.after_ms)?;
        if self.users.owner_of_secret(command.secret) != Some(before.id) {
            return Err(Rejection::SecretNotFound {
                user: command.user.clone(),
                secret: command.secret,
            });
        }
        let end = Some(self.context.wall_now.plus_ms(command.after_ms));
        let mut user = self.without_ended_secrets(before);
        if let Some(secret) = user.secrets.iter_mut().find(|it| it.id == command.secret) {
            secret.ends_at = end;
        }
        self.limit_sessions(&mut user);
        if user == self.without_ended_secrets(before) {
            return Ok(unchanged(before));
        }
        self.put_user(user)
    }

    /// Enforces the limit on a user's secrets. Logins and replacements are exempt, so that someone with a stolen password cannot block
    /// them by filling the list.
    fn make_room(&self, user: &mut UserRow, new: &Secret, replaces: bool) -> Result<(), Rejection> {
        let is_session = |secret: &Secret| secret.session_of.is_some();
        let is_exempt = self.has(CREDENTIAL_CHANGES) && (replaces || is_session(new));
        let counted = user.secrets.iter().filter(|it| !is_session(it));
        if !is_exempt {
            check_cap("secrets", counted.count(), limits::SECRETS_MAX)?;
        }
        let is_alike = |it: &Secret| it.kind == new.kind && is_session(it) == is_session(new);
        if user.secrets.iter().filter(|it| is_alike(it)).count() >= 2 * limits::SECRETS_MAX
            && let Some(oldest) = user.secrets.iter().position(is_alike)
        {
            user.secrets.remove(oldest);
        }
        Ok(())
    }

    /// Caps the expiry of each login session at the expiry of the password that opened it.
    fn limit_sessions(&self, user: &mut UserRow) {
        let ends: BTreeMap<_, _> = user.secrets.iter().map(|it| (it.id, it.ends_at)).collect();
        let now = Some(self.context.wall_now);
        for secret in &mut user.secrets {
            if let Some(password) = secret.session_of {
                let latest = ends.get(&password).copied().unwrap_or(now);
                secret.ends_at = secret.ends_at.into_iter().chain(latest).min();
            }
        }
    }

    /// Builds the stored form of a new secret. The user's ended secrets have been dropped already.
    pub(super) fn secret_for(&self, user: &UserRow, new: &NewSecret) -> Result<Secret, Rejection> {
        check_bounds(new)?;
        let is_others = |owner: Option<UserId>| owner.is_some_and(|owner| owner != user.id);
        let is_taken = is_others(self.users.owner_of_secret(new.id))
            || user.secrets.iter().any(|secret| secret.id == new.id);
        check(!is_taken, "secret.id", "not be the id of another secret")?;
        if new.kind == SecretKind::CERTIFICATE {
            let is_taken = is_others(self.users.owner_of_certificate(&new.verifier))
                || certificates(&user.secrets).any(|name| name == new.verifier);
            let must = "not be the name of a certificate that a user has already";
            check(!is_taken, "secret.certificate_name", must)?;
        }
        // Check that the password still exists: it may have been replaced after the node verified it.
        if let Some(secret) = new.made_with {
            let is_it = |it: &Secret| (it.id, it.kind) == (secret, SecretKind::PASSWORD);
            if !user.secrets.iter().any(is_it) {
                let user = user.name.clone();
                return Err(Rejection::SecretNotFound { user, secret });
            }
        }
        let now = self.context.wall_now;
        Ok(Secret {
            id: new.id,
            kind: new.kind,
            verifier: new.verifier.clone(),
            created_at: now,
            ends_at: new.valid_for_ms.map(|ms| now.plus_ms(ms)),
            session_of: new.made_with.filter(|_| new.kind == SecretKind::TOKEN),
        })
    }
}

fn check_bounds(new: &NewSecret) -> Result<(), Rejection> {
    check(
        (1..=limits::VERIFIER_BYTES_MAX).contains(&new.verifier.len()),
        "secret.verifier",
        "be 1 to 1,024 bytes",
    )?;
    let is_name = |name| is_line(name, limits::CERTIFICATE_NAME_BYTES_MAX);
    check(
        new.kind != SecretKind::CERTIFICATE || str::from_utf8(&new.verifier).is_ok_and(is_name),
        "secret.certificate_name",
        "be 1 to 255 bytes of text without control characters",
    )?;
    check(
        (1..=limits::SECRET_MS_MAX).contains(&new.valid_for_ms.unwrap_or(1)),
        "secret.valid_for_ms",
        "be 1 ms to 100 years",
    )
}

fn check_delay(field: &'static str, ms: u64) -> Result<(), Rejection> {
    check(ms <= limits::SECRET_MS_MAX, field, "be up to 100 years")
}
