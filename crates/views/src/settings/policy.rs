//! The words for what a policy applies to, and for a value that it cannot have.

use ticketrail_client::proto::PolicyScope;

use super::{Setting, written_name};

/// Each scope, with its word in topology files and JSON. The first is the default.
pub const POLICY_SCOPES: [(&str, PolicyScope); 5] = [
    ("queues", PolicyScope::Queues),
    ("classic_queues", PolicyScope::ClassicQueues),
    ("quorum_queues", PolicyScope::QuorumQueues),
    ("streams", PolicyScope::Streams),
    ("groups", PolicyScope::Groups),
];

/// The word for a scope.
pub fn scope_word(scope: PolicyScope) -> &'static str {
    let found = POLICY_SCOPES.into_iter().find(|(_, one)| *one == scope);
    found.unwrap_or(POLICY_SCOPES[0]).0
}

/// Parses the word for a scope, with underscores or hyphens.
pub fn parse_scope(text: &str) -> Result<PolicyScope, String> {
    let text = text.replace('-', "_");
    let found = POLICY_SCOPES.into_iter().find(|(word, _)| *word == text);
    found.map(|(_, scope)| scope).ok_or_else(|| {
        let words = POLICY_SCOPES.map(|(word, _)| word);
        format!("write one of {}", words.join(", "))
    })
}

/// The mistake of giving a setting as `none` or `default` in a policy.
pub fn needs_value(setting: &Setting) -> String {
    let name = written_name(setting.name);
    format!("a policy cannot remove or reset `{name}`: give it a value, or leave it out")
}
