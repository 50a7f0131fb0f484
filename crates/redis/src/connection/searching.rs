//! Commands that search a list or a database, which takes several calls of the broker.

use ticketrail_broker::{Action, AuthorizedBroker, CallKind, Operation, Summary};
use ticketrail_core::Right;
use ticketrail_core::command::MessageRef;

use super::Connection;
use crate::commands::{Listing, Scan, Search};
use crate::error::Error;
use crate::limits::{ELEMENTS_MAX, SCANNED_NAMES_MAX};
use crate::reply::Reply;

type Page = (Vec<(String, Summary)>, Option<u64>);

impl Connection {
    pub(super) async fn search(&mut self, search: Search) -> Result<Reply, Error> {
        self.flush().await?;
        if !search.removes() {
            let matches = self.find(&search, search.count).await?;
            return self.perform(&search.step(matches)).await;
        }
        let mut removed = 0;
        while removed < search.count {
            let wanted = (search.count - removed).min(ELEMENTS_MAX.into());
            let matches = self.find(&search, wanted).await?;
            let found = matches.len() as u64;
            if found == 0 {
                break;
            }
            let gone = self.ask(&search.step(matches).operations).await?.count()?;
            removed += gone;
            // If another client was quicker, there may be other matches by now.
            if found < wanted && gone == found {
                break;
            }
        }
        Ok(Reply::count(removed))
    }

    pub(super) async fn find(
        &mut self,
        search: &Search,
        count: u64,
    ) -> Result<Vec<(u64, MessageRef)>, Error> {
        let (database, Search { name, body, .. }) = (&self.link.database, search);
        let (from, compared_max) = (search.from, search.compared_max);
        let right = match search.removes() {
            true => Right::Operate,
            false => Right::Peek,
        };
        let find = |broker: AuthorizedBroker, due| async move {
            let namespace = database.namespace(broker.caller());
            let finding =
                broker.find_elements(right, namespace, name, body, from, count, compared_max, due);
            finding.await
        };
        self.socket
            .beside(self.link.call(CallKind::Read, find))
            .await
    }

    pub(super) async fn scan(&mut self, scan: Scan) -> Result<Reply, Error> {
        self.flush().await?;
        let (mut cursor, mut left) = match scan.listing {
            Listing::Page { after, count } => (Some(after), count),
            Listing::Names | Listing::Count => (Some(0), usize::MAX),
        };
        let mut names = Vec::new();
        while let Some(after) = cursor.filter(|_| left > 0) {
            let page;
            (page, cursor) = self.page(after, left.min(SCANNED_NAMES_MAX)).await?;
            left = left.saturating_sub(page.len());
            let matches = page.into_iter().filter(|(name, it)| scan.matches(name, it));
            names.extend(matches.map(|(name, _)| Reply::text(name)));
        }
        Ok(match scan.listing {
            Listing::Page { .. } => {
                let cursor = cursor.unwrap_or(0).to_string();
                Reply::array([Reply::text(cursor), Reply::Array(names)])
            }
            Listing::Names => Reply::Array(names),
            Listing::Count => Reply::count(names.len() as u64),
        })
    }

    /// `FLUSHDB` and `FLUSHALL`.
    pub(super) async fn delete_all(&mut self, databases: Vec<u8>) -> Result<Reply, Error> {
        self.flush().await?;
        let mut result = Ok(());
        for database in databases {
            self.link.database = self.session.settings.database(database);
            result = self.delete_pushed().await;
            if result.is_err() {
                break;
            }
        }
        self.select(self.session.database);
        result.map(|()| Reply::OK)
    }

    async fn delete_pushed(&mut self) -> Result<(), Error> {
        let mut cursor = Some(0);
        while let Some(after) = cursor {
            let page;
            (page, cursor) = self.page(after, SCANNED_NAMES_MAX).await?;
            let pushed = page.into_iter().filter(|(_, it)| it.is_made_by_push);
            let deletions = Vec::from_iter(pushed.map(|(name, _)| Operation {
                name,
                action: Action::Delete,
            }));
            let mut answers = self.ask(&deletions).await?;
            deletions
                .iter()
                .try_for_each(|_| answers.count().map(drop))?;
        }
        Ok(())
    }

    async fn page(&mut self, after: u64, count: usize) -> Result<Page, Error> {
        let database = &self.link.database;
        let list = |broker: AuthorizedBroker, deadline| async move {
            let namespace = database.namespace(broker.caller());
            broker.scan_names(namespace, after, count, deadline).await
        };
        self.socket
            .beside(self.link.call(CallKind::Read, list))
            .await
    }
}
