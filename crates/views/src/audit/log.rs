//! One audit log, merged by time from those of the shards.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::join_all;
use prost_types::Timestamp;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use ticketrail_client::proto::{AuditEntry, ListAuditEntriesRequest, ListAuditEntriesResponse};
use ticketrail_client::{Client, Error};
use tokio::time::timeout;

use crate::json::node::in_shard;
use crate::json::user::audit_entry_json;
use crate::overview::{MAIN, several_shards};

/// How long one of several shards may take. It outlasts an election.
const SHARD_TIMEOUT: Duration = Duration::from_secs(5);
const PAGE_SIZE_MAX: u32 = 1_000;

/// A reader of the audit log.
#[derive(Debug)]
pub struct Log {
    client: Client,
    /// The newest entry that [`Self::newest`] has seen of each shard.
    seen: BTreeMap<String, u64>,
}

/// An entry, and the shard that keeps it. Its number and its node's id count within that shard.
#[derive(Debug, Clone)]
pub struct Entry {
    /// Empty if the cluster has only one.
    pub shard: String,
    /// The entry.
    pub entry: AuditEntry,
}

/// A part of the log.
#[derive(Debug, Default)]
pub struct Page {
    /// The newest first.
    pub entries: Vec<Entry>,
    /// Empty on the last page.
    pub next_page_token: String,
    /// The time before which some shard has dropped entries.
    pub kept_since: Option<Timestamp>,
    /// The shards whose entries are missing here and on the later pages, each with the reason.
    pub silent: BTreeMap<String, String>,
    /// The newest entry that each shard has sent, including those left for later pages.
    newest_numbers: BTreeMap<String, u64>,
}

/// Where the reading of one shard goes on.
#[derive(Debug, Default, Clone, Serialize, Deserialize)]
struct Cursor {
    page_token: String,
    /// The entries of that page from this number on have been returned.
    below: Option<u64>,
}

/// By the name of the shard. A shard that has been read to its end has none.
type Cursors = BTreeMap<String, Cursor>;

impl Entry {
    /// As `--output json` has it.
    pub fn json(&self) -> Value {
        in_shard(audit_entry_json(&self.entry), &self.shard)
    }
}

impl Log {
    /// A reader that has seen nothing.
    pub fn new(client: &Client) -> Self {
        Self {
            client: client.clone(),
            seen: BTreeMap::new(),
        }
    }

    /// At least the newest `most` entries, if there are as many. A further call returns only those that have been added since.
    pub async fn newest(
        &mut self,
        mut request: ListAuditEntriesRequest,
        most: u32,
    ) -> Result<Page, Error> {
        request.page_size = Some(most.min(PAGE_SIZE_MAX));
        let mut all = Page::default();
        loop {
            let page = self.page(&request).await?;
            all.entries.extend(page.entries);
            all.kept_since = later(all.kept_since, page.kept_since);
            all.silent.extend(page.silent);
            for (shard, number) in page.newest_numbers {
                all.newest_numbers.entry(shard).or_insert(number);
            }
            if page.next_page_token.is_empty() || all.entries.len() >= most as usize {
                break;
            }
            request.page_token = page.next_page_token;
        }
        // A shard that fell silent half way counts as not read, so that the next call leaves no gap in it.
        all.entries.retain(|it| !all.silent.contains_key(&it.shard));
        all.newest_numbers
            .retain(|shard, _| !all.silent.contains_key(shard));
        self.seen.append(&mut all.newest_numbers);
        Ok(all)
    }

    /// One page. With several shards it has up to `page_size` entries of each, and fails only if all of them do.
    pub async fn page(&self, request: &ListAuditEntriesRequest) -> Result<Page, Error> {
        let cursors = match request.page_token.as_str() {
            "" => self.first_cursors().await?,
            token => serde_json::from_str(token).unwrap_or_default(),
        };
        if cursors.is_empty() {
            return self.page_of_only_shard(request).await;
        }
        let asked = cursors.iter().map(|(shard, cursor)| {
            let client = self.client.with_shard(shard);
            let request = self.request_for(shard, request, &cursor.page_token);
            timeout(
                SHARD_TIMEOUT,
                async move { client.audit_page(request).await },
            )
        });
        let answers = join_all(asked).await;
        if request.page_token.is_empty()
            && answers.iter().all(|it| matches!(it, Ok(Err(_))))
            && let Some(Ok(Err(error))) = answers.first()
        {
            return Err(error.clone());
        }
        let (mut parts, mut silent) = (Vec::new(), BTreeMap::new());
        for ((shard, cursor), answer) in cursors.into_iter().zip(answers) {
            match answer {
                Ok(Ok(part)) => parts.push((shard, cursor, part)),
                Ok(Err(error)) => drop(silent.insert(shard, error.message().to_owned())),
                Err(_) => drop(silent.insert(shard, "no answer in time".to_owned())),
            }
        }
        Ok(Page {
            silent,
            ..merge(parts)
        })
    }

    async fn first_cursors(&self) -> Result<Cursors, Error> {
        let shards = several_shards(&self.client).await?.into_iter();
        Ok(shards.map(|it| (it.name, Cursor::default())).collect())
    }

    async fn page_of_only_shard(&self, request: &ListAuditEntriesRequest) -> Result<Page, Error> {
        // It keeps this name if a second shard is added while somebody follows the log.
        let request = self.request_for(MAIN, request, &request.page_token);
        let part = self.client.audit_page(request).await?;
        let newest = part.entries.first().map(|it| (MAIN.to_owned(), it.number));
        let entries = part.entries.into_iter().map(|entry| Entry {
            shard: String::new(),
            entry,
        });
        Ok(Page {
            entries: entries.collect(),
            next_page_token: part.next_page_token,
            kept_since: part.kept_since,
            silent: BTreeMap::new(),
            newest_numbers: newest.into_iter().collect(),
        })
    }

    fn request_for(
        &self,
        shard: &str,
        request: &ListAuditEntriesRequest,
        page_token: &str,
    ) -> ListAuditEntriesRequest {
        ListAuditEntriesRequest {
            after_number: self.seen.get(shard).copied().unwrap_or_default(),
            page_token: page_token.to_owned(),
            ..request.clone()
        }
    }
}

/// Orders the pages of the shards by time. An entry is left for later while the next page of another shard may have a newer one.
fn merge(mut parts: Vec<(String, Cursor, ListAuditEntriesResponse)>) -> Page {
    for (_, cursor, part) in &mut parts {
        let below = cursor.below.unwrap_or(u64::MAX);
        part.entries.retain(|it| it.number < below);
    }
    let unfinished = parts.iter().map(|(.., part)| part);
    let unfinished = unfinished.filter(|part| !part.next_page_token.is_empty());
    // After an empty page, nothing is known of the next one.
    let ends = unfinished.map(|it| it.entries.last().map_or((i64::MAX, 0), |it| order(it.time)));
    let horizon = ends.max();
    let (mut page, mut next) = (Page::default(), Cursors::new());
    for (shard, mut cursor, mut part) in parts {
        page.kept_since = later(page.kept_since, part.kept_since);
        let newest = part.entries.first().map(|it| (shard.clone(), it.number));
        page.newest_numbers.extend(newest);
        let due = part
            .entries
            .partition_point(|it| Some(order(it.time)) >= horizon);
        let left = part.entries.split_off(due);
        if let Some(first) = left.first() {
            cursor.below = Some(first.number + 1);
            next.insert(shard.clone(), cursor);
        } else if !part.next_page_token.is_empty() {
            cursor.page_token = part.next_page_token;
            next.insert(shard.clone(), cursor);
        }
        page.entries
            .extend(part.entries.into_iter().map(|entry| Entry {
                shard: shard.clone(),
                entry,
            }));
    }
    // The sort is stable, so the entries of one shard keep their order within a millisecond.
    page.entries.sort_by_key(|it| Reverse(order(it.entry.time)));
    if !next.is_empty() {
        page.next_page_token = serde_json::to_string(&next).expect("its keys are strings");
    }
    page
}

fn order(time: Option<Timestamp>) -> (i64, i32) {
    time.map_or((0, 0), |it| (it.seconds, it.nanos))
}

fn later(one: Option<Timestamp>, other: Option<Timestamp>) -> Option<Timestamp> {
    std::cmp::max_by_key(one, other, |it| order(*it))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Looks at two entries of a log with these times. An entry with time 0 does not match the filter.
    fn page_of(times: &[i64], token: &str) -> ListAuditEntriesResponse {
        let end = token.parse().unwrap_or(times.len());
        let start = end.saturating_sub(2);
        let matching = (start..end).rev().filter(|place| times[*place] > 0);
        let entries = matching.map(|place| AuditEntry {
            number: place as u64 + 1,
            time: Some(Timestamp {
                seconds: times[place],
                nanos: 0,
            }),
            ..AuditEntry::default()
        });
        let next = (start > 0).then(|| start.to_string());
        ListAuditEntriesResponse {
            entries: entries.collect(),
            next_page_token: next.unwrap_or_default(),
            kept_since: None,
        }
    }

    #[test]
    fn pages_have_each_entry_once_and_in_the_order_of_time() {
        let logs = BTreeMap::from([
            ("a", &[1, 4, 4, 4, 9, 10, 11][..]),
            ("b", &[2, 4, 12, 0, 0, 0, 0]),
            ("c", &[3, 8]),
            ("d", &[]),
        ]);
        let mut cursors = Cursors::from_iter(logs.keys().map(|&it| (it.into(), Cursor::default())));
        let mut read = Vec::new();
        while !cursors.is_empty() {
            let parts = cursors.into_iter().map(|(shard, cursor)| {
                let part = page_of(logs[&*shard], &cursor.page_token);
                (shard, cursor, part)
            });
            let page = merge(parts.collect());
            read.extend(page.entries);
            cursors = serde_json::from_str(&page.next_page_token).unwrap_or_default();
        }
        let times = Vec::from_iter(read.iter().map(|it| order(it.entry.time).0));
        assert_eq!(times, [12, 11, 10, 9, 8, 4, 4, 4, 4, 3, 2, 1]);
        let of_a = read.iter().filter(|it| it.shard == "a");
        assert!(of_a.map(|it| it.entry.number).eq((1..=7).rev()));
    }
}
