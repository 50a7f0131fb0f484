//! URLs, ARNs and ids. Any host, region and account in those that a client sends mean the same queues.

use std::borrow::Cow;

use http::uri::Authority;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use ticketrail_gateway::tls::Protection;
use xxhash_rust::xxh3::xxh3_128;

use super::Context;
use crate::wire::uuid;

/// The account in all URLs and ARNs that a node writes.
pub(crate) const ACCOUNT: &str = "000000000000";
/// The region of a request without a signature.
pub(crate) const DEFAULT_REGION: &str = "us-east-1";

/// Other protocols allow any character in a name.
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.');

impl Context<'_> {
    pub(crate) fn arn(&self, service: &str, name: &str) -> String {
        format!("arn:aws:{service}:{}:{ACCOUNT}:{name}", self.region)
    }

    pub(crate) fn queue_url(&self, name: &str) -> String {
        format!(
            "{}/{ACCOUNT}/{}",
            self.origin(),
            utf8_percent_encode(name, ESCAPED)
        )
    }

    /// The address by which the client has reached this node. A client that forges these headers misleads only itself.
    pub(crate) fn origin(&self) -> String {
        if let Some(url) = &self.settings.url {
            return url.trim_end_matches('/').to_owned();
        }
        // Each proxy appends its value, so the first is the client's.
        let first = |name: &str| Some(self.header(name)?.split(',').next()?.trim());
        let forwarded = |key: &str| {
            let mut pairs = first("forwarded")?
                .split(';')
                .filter_map(|pair| pair.trim().split_once('='));
            let (_, value) = pairs.find(|(found, _)| found.eq_ignore_ascii_case(key))?;
            Some(value.trim_matches('"'))
        };
        let is_https = match first("x-forwarded-proto").or_else(|| forwarded("proto")) {
            Some(scheme) => scheme.eq_ignore_ascii_case("https"),
            None => self.connection.protection == Protection::Tls,
        };
        let hosts = [
            first("x-forwarded-host"),
            forwarded("host"),
            self.header("host"),
        ];
        let host = hosts
            .into_iter()
            .flatten()
            .find(|host| host.parse::<Authority>().is_ok());
        format!(
            "{}://{}",
            if is_https { "https" } else { "http" },
            host.unwrap_or("localhost")
        )
    }

    /// Consumers store these ids, so a restore must not change them.
    pub(crate) fn message_id(&self, id: u64) -> String {
        uuid(self.broker.cluster_of_message(id), id)
    }

    /// Each queue's copy of a routed message has its own id, as at Amazon: copies meet in one program, or in one dead-letter queue.
    pub(crate) fn id_of_copy(&self, id: u64, queue: &str) -> String {
        let cluster = self.broker.cluster_of_message(id);
        uuid(cluster ^ xxh3_128(queue.as_bytes()), id)
    }
}

/// A message's id, padded so that the numbers also sort as texts.
pub(crate) fn sequence_number(id: u64) -> String {
    format!("{id:020}")
}

/// All that follows the account in an ARN of this service.
pub(crate) fn name_in_arn<'a>(arn: &'a str, service: &str) -> Option<&'a str> {
    let mut parts = arn.strip_prefix("arn:")?.splitn(5, ':');
    if parts.nth(1)? != service {
        return None;
    }
    parts.nth(2).filter(|name| !name.is_empty())
}

/// The queue of a URL, whichever emulator wrote it. A name alone, or an ARN, will do, too.
pub(crate) fn name_in_url(url: &str) -> Cow<'_, str> {
    if let Some(name) = name_in_arn(url, "sqs") {
        return name.into();
    }
    let path = url.split(['?', '#']).next().unwrap_or(url);
    let last = path
        .trim_end_matches('/')
        .rsplit('/')
        .next()
        .unwrap_or(path);
    percent_decode_str(last).decode_utf8_lossy()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn urls_of_amazon_and_of_emulators_name_the_queue() {
        for url in [
            "https://sqs.eu-west-1.amazonaws.com/123456789012/jobs",
            "http://localhost:9324/queue/jobs/",
            "http://localhost:4566/queue/us-east-1/000000000000/job%73?x=/y",
            "arn:aws-cn:sqs:cn-north-1:1:jobs",
            "jobs",
        ] {
            assert_eq!(name_in_url(url), "jobs");
        }
        assert_eq!(
            name_in_arn("arn:aws:sns:r:1:topic:id", "sns"),
            Some("topic:id")
        );
        assert_eq!(name_in_arn("arn:aws:sns:r:1:topic", "sqs"), None);
    }
}
