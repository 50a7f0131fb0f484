//! Builds a list with RabbitMQ's filter, order, pages and columns. It keeps only the text of the items that the answer may need.

use std::ops::Range;
use std::time::{Duration, Instant};

use http::StatusCode;
use serde_json::{Value, json};
use ticketrail_broker::Problem;
use ticketrail_proto::error::Reason;
use ticketrail_rabbitmq::{BadPattern, Pattern};
use tokio::task::{spawn_blocking, yield_now};

use super::answer::{self, Answer};
use super::limits::{
    FILTER_BYTES_MAX, FILTER_TIME_MAX, LIST_BYTES_MAX, PAGE_DEFAULT, PAGE_MAX, WORK_TIME_MAX,
};
use super::memory::AnswerMemory;
use super::query::{Query, field};
use super::request::Request;
use super::shards::{Parts, Scope};

pub(super) struct Listing {
    query: Query,
    filter: Filter,
    filter_time: Duration,
    /// The places of the requested page among the items that pass the filter.
    page: Option<Range<usize>>,
    /// The places of those that are kept.
    kept: Range<usize>,
    is_sorted: bool,
    order: &'static [&'static str],
    total_count: usize,
    filtered_count: usize,
    items: Vec<Item>,
    memory: AnswerMemory,
    yielded_at: Instant,
}

enum Filter {
    /// In lower case.
    Part(String),
    Pattern(Pattern),
}

struct Item {
    /// The field to sort by, as a number or else as text.
    key: (f64, String),
    /// The fields of [`Listing::ordered_by`].
    order: String,
    json: String,
}

/// What a shard sends of its list: both counts, and the fields of its items.
type Part = (usize, usize, Vec<((f64, String), String, String)>);

impl Listing {
    pub(super) async fn new(request: &Request<'_>) -> Result<Self, Problem> {
        let query = request.query.clone();
        let size = query.number("page_size", PAGE_MAX)?.unwrap_or(PAGE_DEFAULT);
        let page = query.number("page", u32::MAX as usize / PAGE_MAX)?;
        let memory = AnswerMemory::new(request).await?;
        let page = page.map(|number| (number - 1) * size..number * size);
        let is_sorted = query.text("sort").is_some() || query.flag("sort_reverse");
        let is_merged = request.scope != Scope::Own;
        let kept = match page.clone().filter(|_| !is_sorted) {
            // The items of older shards come first, and their number is not known yet.
            Some(page) if is_merged => 0..page.end,
            Some(page) => page,
            None => 0..usize::MAX,
        };
        // Compiling a regular expression can take long enough to hold up other clients.
        let built = spawn_blocking(move || {
            Ok(Self {
                filter: Filter::of(&query)?,
                filter_time: Duration::ZERO,
                page,
                kept,
                is_sorted,
                order: if is_merged { &["vhost"] } else { &[] },
                query,
                total_count: 0,
                filtered_count: 0,
                items: Vec::new(),
                memory,
                yielded_at: Instant::now(),
            })
        });
        built
            .await
            .map_err(|error| Problem::invalid_field("name", format!("simpler: {error}")))?
    }

    /// Names the texts by which RabbitMQ orders a list whose items come in another order. Without `sort`, pages are cut before that.
    pub(super) fn ordered_by(self, order: &'static [&'static str]) -> Self {
        Self { order, ..self }
    }

    /// Offers the next item in the default order.
    pub(super) async fn add(
        &mut self,
        name: &str,
        describe: impl FnOnce() -> Value,
    ) -> Result<(), Problem> {
        if self.yielded_at.elapsed() >= WORK_TIME_MAX {
            yield_now().await;
            self.yielded_at = Instant::now();
        }
        self.total_count += 1;
        let started = Instant::now();
        let is_accepted = self.filter.accepts(name)?;
        self.filter_time += started.elapsed();
        if self.filter_time > FILTER_TIME_MAX {
            let must = format!("simpler: matching took over {FILTER_TIME_MAX:?}");
            return Err(Problem::invalid_field("name", must));
        }
        if !is_accepted {
            return Ok(());
        }
        let place = self.filtered_count;
        self.filtered_count += 1;
        if !self.kept.contains(&place) {
            return Ok(());
        }
        let object = describe();
        let key = match self
            .query
            .text("sort")
            .and_then(|path| field(&object, path))
        {
            Some(Value::String(text)) => (0.0, text.clone()),
            Some(Value::Bool(flag)) => (f64::from(*flag), String::new()),
            other => (
                other.and_then(Value::as_f64).unwrap_or_default(),
                String::new(),
            ),
        };
        let mut order = String::new();
        for name in self.order {
            order.push_str(object[*name].as_str().unwrap_or_default());
            order.push('\0');
        }
        let json = self.query.columns_of(object).to_string();
        let bytes = size_of::<Item>() + key.1.len() + order.len() + json.len();
        if !self.memory.grow(bytes).await? {
            let must = format!(
                "given, without `sort`: the whole list has over {} MiB",
                LIST_BYTES_MAX >> 20
            );
            return Err(Problem::invalid_field("page", must));
        }
        self.items.push(Item { key, order, json });
        Ok(())
    }

    /// The answer, with the items of the other shards if it is to cover them.
    pub(super) async fn finish(mut self, request: &Request<'_>) -> Result<Answer, Problem> {
        match request.scope {
            Scope::Own => Ok(self.answer()),
            Scope::Part => {
                let items = self.items.into_iter().map(|it| (it.key, it.order, it.json));
                let part: Part = (self.total_count, self.filtered_count, items.collect());
                Ok(self.memory.answer(json!(part).to_string()))
            }
            Scope::Whole => {
                let mut parts = request.parts(&mut self.memory).await?;
                self.merge(&mut parts)?;
                Ok(parts.mark(self.answer()))
            }
        }
    }

    /// Every node puts the shards in the same order, so the pages of a list may come from different ones.
    fn merge(&mut self, parts: &mut Parts) -> Result<(), Problem> {
        let mut by_shard: Vec<Vec<Item>> = Vec::new();
        for part in parts.answers.drain(..) {
            let (total, filtered, items): Part = serde_json::from_value(part)
                .map_err(|_| Problem::being_upgraded("a list of all shards"))?;
            self.total_count += total;
            self.filtered_count += filtered;
            let item = |(key, order, json)| Item { key, order, json };
            by_shard.push(items.into_iter().map(item).collect());
        }
        by_shard.insert(parts.older, std::mem::take(&mut self.items));
        let page = self.page.clone().filter(|_| !self.is_sorted);
        let kept = page.unwrap_or(0..usize::MAX);
        let all = by_shard.into_iter().flatten();
        self.items = all.take(kept.end).skip(kept.start).collect();
        Ok(())
    }

    fn answer(mut self) -> Answer {
        self.items.sort_by(|a, b| {
            a.key
                .0
                .total_cmp(&b.key.0)
                .then_with(|| a.key.1.cmp(&b.key.1))
                .then_with(|| a.order.cmp(&b.order))
        });
        if self.query.flag("sort_reverse") {
            self.items.reverse();
        }
        let shown = self
            .page
            .clone()
            .filter(|_| self.is_sorted)
            .unwrap_or(0..usize::MAX);
        let items = self.items.into_iter().take(shown.end).skip(shown.start);
        let items = Vec::from_iter(items.map(|item| item.json));
        let (count, filtered, total) = (items.len(), self.filtered_count, self.total_count);
        let mut json = format!("[{}]", items.join(","));
        if let Some(places) = self.page {
            let size = places.len();
            let (page, pages) = (places.end / size, filtered.div_ceil(size));
            if page > pages.max(1) {
                let reason = format!("there is no page {page}: the list has {filtered} items");
                return answer::error(StatusCode::BAD_REQUEST, "page_out_of_range", &reason);
            }
            let counts = format!(
                r#""item_count":{count},"filtered_count":{filtered},"total_count":{total}"#
            );
            json = format!(
                r#"{{{counts},"page":{page},"page_count":{pages},"page_size":{size},"items":{json}}}"#
            );
        }
        self.memory.answer(json)
    }
}

impl Filter {
    /// Both forms ignore case, as in RabbitMQ.
    fn of(query: &Query) -> Result<Self, Problem> {
        let name = query.text("name").unwrap_or_default();
        if name.len() > FILTER_BYTES_MAX {
            return Err(Problem::invalid_field(
                "name",
                format!("at most {FILTER_BYTES_MAX} bytes"),
            ));
        }
        match query.flag("use_regex") {
            true => Pattern::new(&format!("(?i){name}"))
                .map(Self::Pattern)
                .map_err(bad_pattern),
            false => Ok(Self::Part(name.to_lowercase())),
        }
    }

    fn accepts(&self, name: &str) -> Result<bool, Problem> {
        match self {
            Self::Part(part) => Ok(name.to_lowercase().contains(part)),
            Self::Pattern(pattern) => pattern.matches(name).map_err(bad_pattern),
        }
    }
}

fn bad_pattern(why: BadPattern) -> Problem {
    Problem::new(Reason::InvalidField, format!("`name`: {why}"))
}
