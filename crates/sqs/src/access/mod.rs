//! Who sends a request. An SDK signs each one with whatever key it has, so only keys and tokens that this product issued count as a login.
//!
//! | the request has | its user is |
//! | --- | --- |
//! | one of our access keys | that key's, if the signature is valid |
//! | one of our tokens as its session token | that token's; the signature is not checked |
//! | anything else | that of the client's certificate, or `anonymous` |
//!
//! This folder checks signatures. The broker judges the key and the connection, and records each refusal.

mod canonical;
mod claim;
#[cfg(test)]
mod tests;
mod verifier;

use std::borrow::Cow;

use http::request::Parts;
use jiff::Timestamp;
use ticketrail_broker::{Credentials, Problem, Signature};
use ticketrail_gateway::Gateway;
use ticketrail_proto::access_key::parse_id;

use self::claim::Claim;
use self::verifier::Fault;
pub(crate) use self::verifier::Signatures;
use crate::error::Error;

/// What a request presents. It has no `Debug`, since it may hold a token.
pub(crate) struct Login<'a> {
    region: Option<&'a str>,
    secret: Secret<'a>,
}

enum Secret<'a> {
    None,
    Token(Cow<'a, str>),
    AccessKey { id: String, fault: Option<Fault> },
}

impl Signatures {
    /// Reads the login of a request, and checks its signature if the key is ours. Only [`Gateway::admit`] refuses it.
    pub(crate) fn check<'a>(
        &self,
        gateway: &Gateway,
        head: &'a Parts,
        body: &'a [u8],
    ) -> Login<'a> {
        let claim = Claim::read(head);
        // Only older clients put their login into the form, so no other body is searched.
        let has_form = claim.is_none() && !head.headers.contains_key("x-amz-target");
        let form = if has_form { body } else { &[] };
        let token = claim::token(gateway, head, form);
        let other_key = claim
            .is_none()
            .then(|| claim::key_of_other_signature(head, form))
            .flatten();
        let id = match &claim {
            Some(claim) => claim.key_and_scope().0,
            None => other_key.as_deref().unwrap_or_default(),
        };
        let verify = |key| match (&claim, &token) {
            (None, _) => Err(Fault::unsupported()),
            (_, Some(_)) => Err(Fault::unreadable(
                "the request has both an access key and a token, which may belong to different users; unset AWS_SESSION_TOKEN",
            )),
            (Some(claim), None) => {
                let secret = || gateway.secret_access_key(key);
                self.verify(claim, (head, body), secret, Timestamp::now())
            }
        };
        let secret = match parse_id(id).map(verify) {
            Some(verdict) => Secret::AccessKey {
                id: id.to_owned(),
                fault: verdict.err(),
            },
            None => token.map_or(Secret::None, Secret::Token),
        };
        let region = claim::region(head);
        Login { region, secret }
    }
}

impl Login<'_> {
    /// The region for which the request was signed, with any key.
    pub(crate) fn region(&self) -> Option<&str> {
        self.region
    }

    pub(crate) fn credentials(&self) -> Credentials<'_> {
        match &self.secret {
            Secret::None => Credentials::None,
            Secret::Token(token) => Credentials::Token(token),
            Secret::AccessKey { id, fault } => {
                let signature = fault
                    .as_ref()
                    .map_or(Signature::Valid, |fault| fault.signature);
                Credentials::AccessKey { id, signature }
            }
        }
    }

    /// The error for a call that was not admitted. If the signature is the cause, this side knows the details.
    pub(crate) fn refusal(&self, problem: Problem) -> Error {
        match (&self.secret, problem.metadata("login")) {
            (
                Secret::AccessKey {
                    fault: Some(fault), ..
                },
                Some("signature"),
            ) => fault.error.clone(),
            _ => problem.into(),
        }
    }
}
