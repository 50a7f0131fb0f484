//! The one statement of a `Policy` that is enforced: a `Deny` for everybody where `aws:SecureTransport` is false.

use serde_json::Value;

use crate::context::Context;
use crate::error::{Error, Kind, Result};

/// Refuses a request on a connection that could carry no secret, if the policy of its queue or topic requires TLS for its action.
pub(crate) fn check_transport(context: &Context<'_>, policy: Option<&str>) -> Result<()> {
    let policy = policy.filter(|_| !context.broker.has_private_connection());
    let Some(policy) = policy.and_then(|text| serde_json::from_str::<Value>(text).ok()) else {
        return Ok(());
    };
    // A batch needs the permission for its single messages.
    let method = context.method.trim_end_matches("Batch");
    let action = method.replace('/', ":").to_ascii_lowercase();
    let covers = |pattern: &str| {
        let pattern = pattern.to_ascii_lowercase();
        let prefix = pattern.strip_suffix('*');
        prefix.map_or(action == pattern, |prefix| action.starts_with(prefix))
    };
    let statements = items(&policy["Statement"]).iter();
    let mut actions = statements.filter_map(actions_that_need_tls).flatten();
    if !actions.any(covers) {
        return Ok(());
    }
    let message = "The Policy denies requests without TLS (aws:SecureTransport). Use an endpoint with https://.";
    Err(Error::new(Kind::ACCESS_DENIED, message))
}

/// The actions of a statement that requires TLS and says nothing else; `None` for any other statement. Its `Resource` is taken to be the
/// queue or topic that has the policy.
pub(super) fn actions_that_need_tls(statement: &Value) -> Option<Vec<&str>> {
    let is_known = |field: &String| {
        [
            "Sid",
            "Effect",
            "Principal",
            "Action",
            "Resource",
            "Condition",
        ]
        .contains(&field.as_str())
    };
    let principal = &statement["Principal"];
    let is_for_all = [principal, &principal["AWS"], &principal["*"]]
        .into_iter()
        .any(|who| items(who).iter().any(|one| one == "*"));
    let actions = items(&statement["Action"]).iter().map(|action| {
        let is_prefix = |pattern: &&str| {
            let stem = pattern.strip_suffix('*').unwrap_or(pattern);
            !stem.contains(['*', '?'])
        };
        action.as_str().filter(is_prefix)
    });
    let actions: Vec<&str> = actions.collect::<Option<_>>()?;
    let fits = statement["Effect"] == "Deny"
        && statement.as_object()?.keys().all(is_known)
        && is_for_all
        && !actions.is_empty()
        && means_without_tls(&statement["Condition"])?;
    fits.then_some(actions)
}

fn means_without_tls(condition: &Value) -> Option<bool> {
    let operators = condition.as_object().filter(|all| all.len() == 1)?;
    let tests = operators.get("Bool").or(operators.get("BoolIfExists"))?;
    let is_false = |value: &Value| match items(value) {
        [Value::String(text)] => text.eq_ignore_ascii_case("false"),
        [Value::Bool(flag)] => !flag,
        _ => false,
    };
    let mut names_transport = false;
    for (key, value) in tests.as_object()? {
        match key.to_ascii_lowercase().as_str() {
            "aws:securetransport" if is_false(value) => names_transport = true,
            // Policies exempt Amazon's own services by this, and no client here is one.
            "aws:principalisawsservice" if is_false(value) => {}
            _ => return None,
        }
    }
    Some(names_transport)
}

/// A policy may give one value in place of a list.
pub(super) fn items(value: &Value) -> &[Value] {
    match value {
        Value::Null => &[],
        Value::Array(all) => all,
        one => std::slice::from_ref(one),
    }
}
