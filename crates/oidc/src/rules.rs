//! Which claims give which permissions.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::Value;
use ticketrail_api::v1::Permission;
use ticketrail_hints::Allow;

/// As written.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct RawRule {
    claims: BTreeMap<String, toml::Value>,
    allow: Vec<Allow>,
    home: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Rule {
    /// Each claim must match one of its patterns.
    claims: Vec<(String, Vec<String>)>,
    pub(crate) permissions: Vec<Permission>,
    pub(crate) home: Option<String>,
}

impl RawRule {
    pub(crate) fn validate(self) -> Result<Rule, String> {
        if self.claims.is_empty() {
            let remedy = "name one, such as { groups = \"developers\" }, or write { sub = \"*\" } for everybody";
            return Err(format!("`claims` is empty: {remedy}"));
        }
        if self
            .home
            .as_ref()
            .is_some_and(|it| it.is_empty() || it.contains('*'))
        {
            return Err("`home` must be the name of one namespace".to_owned());
        }
        let mut rule = Rule {
            home: self.home,
            claims: Vec::new(),
            permissions: Vec::new(),
        };
        for (name, wanted) in self.claims {
            let all = wanted
                .as_array()
                .map_or(std::slice::from_ref(&wanted), |all| all);
            let patterns = all.iter().map(pattern).collect::<Result<_, _>>();
            let patterns = patterns.map_err(|why| format!("the claim `{name}` {why}"))?;
            rule.claims.push((name, patterns));
        }
        for allow in &self.allow {
            rule.permissions.extend(allow.permissions("default")?);
        }
        Ok(rule)
    }
}

fn pattern(written: &toml::Value) -> Result<String, &'static str> {
    match written {
        toml::Value::String(text) => {
            let rest = text.strip_suffix('*').or(text.strip_prefix('*'));
            match rest.unwrap_or(text).contains('*') {
                true => Err("may have only one `*`, at its beginning or its end"),
                false => Ok(text.clone()),
            }
        }
        toml::Value::Boolean(value) => Ok(value.to_string()),
        toml::Value::Integer(value) => Ok(value.to_string()),
        _ => Err(
            "must be a text or a list of texts; write a nested claim as a path in quotes, such as \"/realm_access/roles\"",
        ),
    }
}

impl Rule {
    pub(crate) fn claim_names(&self) -> impl Iterator<Item = &str> {
        self.claims.iter().map(|(name, _)| name.as_str())
    }

    pub(crate) fn matches(&self, claims: &Value) -> bool {
        self.claims.iter().all(|(name, patterns)| {
            let is_wanted = |value: &String| patterns.iter().any(|it| matches(it, value));
            values(claims, name).iter().any(is_wanted)
        })
    }
}

fn matches(pattern: &str, value: &str) -> bool {
    match (pattern.strip_suffix('*'), pattern.strip_prefix('*')) {
        (Some(beginning), _) => value.starts_with(beginning),
        (_, Some(end)) => value.ends_with(end),
        _ => value == pattern,
    }
}

/// The values of a claim, as texts. A name that begins with `/` is a JSON pointer.
pub(crate) fn values(claims: &Value, name: &str) -> Vec<String> {
    let key = name.strip_prefix('/').unwrap_or(name);
    // Anyone can type another person's address. Some providers send the flag as a text.
    let is_unverified = |flag: &Value| *flag != true && *flag != "true";
    if key == "email" && claims.get("email_verified").is_some_and(is_unverified) {
        return Vec::new();
    }
    let text = |value: &Value| match value {
        Value::String(text) => Some(text.clone()),
        Value::Bool(_) | Value::Number(_) => Some(value.to_string()),
        _ => None,
    };
    let found = match name.starts_with('/') {
        true => claims.pointer(name),
        false => claims.get(name),
    };
    match found {
        Some(Value::Array(all)) => all.iter().filter_map(text).collect(),
        Some(Value::String(words)) if ["scope", "scp"].contains(&key) => {
            words.split(' ').map(str::to_owned).collect()
        }
        found => found.and_then(text).into_iter().collect(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn rule(claims: &str) -> Result<Rule, String> {
        let text = format!("claims = {{ {claims} }}\nallow = []");
        toml::from_str::<RawRule>(&text).unwrap().validate()
    }

    #[test]
    fn a_rule_matches_if_each_of_its_claims_does() {
        let claims = json!({
            "sub": "system:serviceaccount:shop:billing", "email": "ada@example.com", "groups": ["a", "shop admins"],
            "scope": "openid orders.write", "kubernetes.io": { "namespace": "shop" }, "staff": true,
        });
        for (written, is_matched) in [
            ("sub = 'system:serviceaccount:shop:*'", true),
            ("sub = 'system:serviceaccount:shop'", false),
            ("email = '*@example.com', groups = 'a'", true),
            ("email = '*@example.com', groups = 'b'", false),
            ("groups = ['b', 'shop admins']", true),
            ("groups = 'admins'", false),
            ("groups = []", false),
            ("scope = 'orders.write'", true),
            ("'/kubernetes.io/namespace' = 'shop'", true),
            ("'kubernetes.io' = '*'", false),
            ("staff = true", true),
            ("missing = '*'", false),
        ] {
            let rule = rule(written).unwrap();
            assert_eq!(rule.matches(&claims), is_matched, "{written}");
        }
    }

    #[test]
    fn an_unverified_address_matches_no_rule() {
        for flag in [json!(false), json!("false"), json!(null)] {
            let claims = json!({ "email": "ada@example.com", "email_verified": flag });
            assert!(!rule("email = '*'").unwrap().matches(&claims));
            assert!(!rule("'/email' = '*'").unwrap().matches(&claims));
        }
    }

    #[test]
    fn a_rule_that_could_be_misread_is_refused() {
        for (written, told) in [
            ("", "`claims` is empty"),
            ("sub = 'a*b'", "only one `*`"),
            ("realm_access.roles = 'a'", "a path in quotes"),
        ] {
            assert!(rule(written).unwrap_err().contains(told), "{written}");
        }
    }
}
