//! The cluster's clock. Ages are computed from it, because the local clock may be days off.

use std::time::{Duration, Instant, SystemTime};

use prost_types::Timestamp;
use ticketrail_api::v1::GetClusterResponse;

use crate::client::Client;
use crate::error::Result;

const MONTHS: [&str; 12] = [
    "Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec",
];

/// The cluster's time as a node reported it, advanced locally since. It stalls while this machine sleeps, so refetch it after a long wait.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Clock {
    told: SystemTime,
    told_at: Instant,
}

impl Clock {
    /// Creates a running clock that starts at `time`.
    pub fn showing(time: SystemTime) -> Self {
        Self {
            told: time,
            told_at: Instant::now(),
        }
    }

    /// The clock of a node that has just answered; `None` if it did not report the time.
    pub(crate) fn of(seen: &GetClusterResponse) -> Option<Self> {
        SystemTime::try_from(seen.time_now?).ok().map(Self::showing)
    }

    /// The cluster's current time.
    pub fn now(&self) -> SystemTime {
        self.told + self.told_at.elapsed()
    }

    /// The time elapsed since `time`; zero if `time` is in the future.
    pub fn since(&self, time: &Timestamp) -> Duration {
        let time = SystemTime::try_from(*time).ok();
        let since = time.and_then(|time| self.now().duration_since(time).ok());
        since.unwrap_or_default()
    }

    /// The time remaining until `time`; zero if `time` is in the past.
    pub fn until(&self, time: &Timestamp) -> Duration {
        let time = SystemTime::try_from(*time).ok();
        let until = time.and_then(|time| time.duration_since(self.now()).ok());
        until.unwrap_or_default()
    }

    /// The time `age` ago, but not before 1970: for `died_before` and `died_after` of a [filter](crate::MessageFilter).
    pub fn ago(&self, age: Duration) -> Timestamp {
        let then = self.now().checked_sub(age);
        then.max(Some(SystemTime::UNIX_EPOCH))
            .map(Timestamp::from)
            .unwrap_or_default()
    }
}

impl Client {
    /// Asks a node for the cluster's clock.
    ///
    /// ```no_run
    /// use std::time::Duration;
    /// use ticketrail_client::{Client, MessageFilter};
    ///
    /// # async fn example(client: Client) -> ticketrail_client::Result<()> {
    /// let week = Duration::from_secs(7 * 24 * 3_600);
    /// let old = MessageFilter {
    ///     died_before: Some(client.clock().await?.ago(week)),
    ///     ..MessageFilter::default()
    /// };
    /// client.delete_dead_letters("late", Some(old)).await?;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    ///
    /// The errors common to all calls: see [`Error`](crate::Error).
    pub async fn clock(&self) -> Result<Clock> {
        let told = Clock::of(&self.cluster().await?);
        // Fall back to the local clock. That happens only with a 0.2.0 node behind a proxy that strips the `date` header.
        Ok(told.unwrap_or_else(|| Clock::showing(SystemTime::now())))
    }
}

/// Fills in a response's time. Releases up to 0.2.0 have no field for it, but each HTTP response has a `date`, to the second.
pub(crate) fn with_time(
    mut answer: tonic::Response<GetClusterResponse>,
) -> tonic::Response<GetClusterResponse> {
    let date = answer.metadata().get("date");
    let date = date.and_then(|date| http_date(date.to_str().ok()?));
    let seen = answer.get_mut();
    if let (None, Some(date)) = (seen.time_now, date) {
        let known = seen.wall_now.into_iter().chain([date]);
        seen.time_now = known.max_by_key(|time| (time.seconds, time.nanos));
    }
    answer
}

/// Parses an HTTP date, such as `Fri, 25 Dec 2026 18:24:54 GMT`.
fn http_date(text: &str) -> Option<Timestamp> {
    let [_, day, month, year, time, "GMT"] = text.split(' ').collect::<Vec<_>>()[..] else {
        return None;
    };
    let month = MONTHS.iter().position(|name| *name == month)? + 1;
    format!("{year}-{month:02}-{day}T{time}Z").parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR: Duration = Duration::from_secs(3_600);

    fn noon() -> Timestamp {
        Timestamp::date_time(2001, 2, 3, 12, 0, 0).unwrap()
    }

    #[test]
    fn ages_count_from_what_the_cluster_told() {
        let clock = Clock::showing(noon().try_into().unwrap());
        let then = clock.ago(HOUR);
        assert!((-3_600..0).contains(&(then.seconds - noon().seconds)));
        assert!((HOUR..2 * HOUR).contains(&clock.since(&then)));
        assert_eq!(clock.until(&then), Duration::ZERO);
        assert_eq!(clock.ago(Duration::MAX), Timestamp::default());
    }

    #[test]
    fn an_older_node_tells_the_time_by_the_date_of_its_answer() {
        let told = |time_now| {
            let mut answer = tonic::Response::new(GetClusterResponse {
                wall_now: Some(Timestamp::default()),
                time_now,
                ..GetClusterResponse::default()
            });
            let date = "Sat, 03 Feb 2001 12:00:00 GMT".parse().unwrap();
            answer.metadata_mut().insert("date", date);
            with_time(answer).into_inner().time_now
        };
        assert_eq!(told(None), Some(noon()));
        let own = Some(Timestamp::default());
        assert_eq!(told(own), own);
        assert_eq!(http_date("yesterday"), None);
    }
}
