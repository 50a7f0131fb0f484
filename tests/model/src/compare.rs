//! The core and the model side by side.
//!
//! [`Pair::apply`] gives one entry to the model, to the core, and to a second core that was
//! restored from rows a while ago, and wants them to agree on everything that can be asked.
//! [`shrink`] makes a failing script short.

mod keys;
mod labels;
mod letters;
mod life;
mod partitions;
mod places;
mod producers;
mod routes;
mod statuses;
mod streams;
mod transactional;
mod users;
mod views;

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::{Duration, Instant};

use ticketrail_core::command::Entry;
use ticketrail_core::event::Event;
use ticketrail_core::outcome::Outcome;
use ticketrail_core::row::{Row, RowKey};
use ticketrail_core::state::State;
use ticketrail_core::{Offset, QueueId, Stage};

pub use self::life::Life;
use super::coverage::Coverage;
use super::headers::DrawnHeaders;
use super::key_order::KeyOrder;
use super::normal;
use super::state::Model;

/// Entries with their log indexes.
pub type Script = Vec<(u64, Entry)>;

/// What one side said that the other did not.
pub type Difference = String;

/// See [`Pair::look_every`].
const LOOK_EVERY: usize = 23;

/// Model and cores, fed the same.
pub struct Pair {
    /// The naive one.
    pub model: Model,
    /// What was reached so far.
    pub coverage: Coverage,
    life: Life,
    core: State,
    restored: State,
    rows: BTreeMap<RowKey, Row>,
    key_order: KeyOrder,
    /// The places whose message the core has shown as done.
    done: BTreeMap<(QueueId, Offset), Stage>,
    entries: usize,
    /// Entries without commands after which the core wanted to be asked again at once, one after the other.
    restless: usize,
    /// Everything slow to compare is compared after so many entries.
    look_every: usize,
}

impl Default for Pair {
    fn default() -> Self {
        Self::new()
    }
}

impl Pair {
    /// Before the first entry.
    pub fn new() -> Self {
        Self {
            model: Model::new(),
            coverage: Coverage::default(),
            life: Life::Steady,
            core: State::new(),
            restored: State::new(),
            rows: BTreeMap::new(),
            key_order: KeyOrder::default(),
            done: BTreeMap::new(),
            entries: 0,
            restless: 0,
            look_every: LOOK_EVERY,
        }
    }

    /// Applies an entry everywhere and compares. Answers what the model said.
    ///
    /// # Errors
    /// The first difference found, in words.
    pub fn apply(
        &mut self,
        index: u64,
        entry: &Entry,
    ) -> Result<(Vec<Outcome>, Vec<Event>), Difference> {
        self.compare_previews(entry)?;
        let (outcomes, events) = self.model.apply(index, entry);
        let halted = |halt| format!("the core halted: {halt:?}");
        let applied = self
            .core
            .apply(index, entry, &DrawnHeaders)
            .map_err(halted)?;
        let again = self
            .restored
            .apply(index, entry, &DrawnHeaders)
            .map_err(halted)?;
        equal("restored core", &applied, &again)?;
        equal("digest", &self.core.digest(), &self.restored.digest())?;
        let keys = self
            .key_order
            .after(&self.core, entry, &applied.outcomes, &applied.events)?;
        if keys > 0 {
            self.coverage.add("check", "order of a key", keys);
        }
        let core: Vec<Outcome> = applied.outcomes.iter().map(normal::outcome).collect();
        let mut model: Vec<Outcome> = outcomes.iter().map(normal::outcome).collect();
        self.choose_cycles(&mut model, &core);
        for (place, (model, core)) in model.iter().zip(&core).enumerate() {
            let command = entry.commands.get(place);
            equal_in(|| format!("answer {place} to {command:?}"), model, core)?;
        }
        equal("number of answers", &model.len(), &core.len())?;
        self.compare_events(&events, &applied.events)?;
        let trace = normal::trace(&self.model.take_trace());
        equal("trace", &trace, &normal::trace(&applied.trace))?;
        self.compare_often()?;
        self.compare_deadline(entry.commands.is_empty())?;
        self.entries += 1;
        if self.entries.is_multiple_of(self.look_every) {
            self.compare_rarely()?;
        }
        self.live_on()?;
        self.coverage.see(entry, &outcomes, &events);
        for (place, times) in self.model.take_places() {
            self.coverage.add("place", place, times);
        }
        Ok((outcomes, events))
    }

    fn compare_events(&self, model: &[Event], core: &[Event]) -> Result<(), Difference> {
        let (model, core) = (normal::events(model), normal::events(core));
        for (place, (model, core)) in model.iter().zip(&core).enumerate() {
            equal_in(|| format!("event {place}"), model, core)?;
        }
        let more = model.len().min(core.len());
        equal("further events", &model[more..], &core[more..])
    }
}

/// A short script is worth some waiting.
const SHRINK_AT_MOST: Duration = Duration::from_secs(30);

/// Feeds a whole script; a panic is a difference too. Answers with the place in the script and the difference, if there is one.
fn play(script: &Script, life: Life, look_every: usize) -> Option<(usize, Difference)> {
    let mut pair = Pair {
        look_every,
        ..Pair::living(life)
    };
    for (place, (index, entry)) in script.iter().enumerate() {
        let applied = catch_unwind(AssertUnwindSafe(|| pair.apply(*index, entry)));
        match applied {
            Ok(Ok(_)) => {}
            Ok(Err(difference)) => return Some((place, difference)),
            Err(panic) => return Some((place, format!("panicked: {}", words(&*panic)))),
        }
    }
    None
}

/// What a panic said.
pub fn words(panic: &(dyn std::any::Any + Send)) -> String {
    let owned = panic.downcast_ref::<String>().cloned();
    let fixed = panic.downcast_ref::<&str>().map(|s| (*s).to_owned());
    owned.or(fixed).unwrap_or_default()
}

/// Leaves out entries, then commands, as long as the script still fails somehow.
pub fn shrink(mut script: Script, life: Life) -> (Script, Difference) {
    // What is seen only by a look at everything is seen at once where each entry has one, which takes long.
    let Some((mut place, mut difference)) = play(&script, life, LOOK_EVERY) else {
        return (script, "did not fail again".to_owned());
    };
    let mut look_every = LOOK_EVERY;
    if let Some((earlier, seen)) = play(&script, life, 1)
        && earlier < place
    {
        (place, difference, look_every) = (earlier, seen, 1);
    }
    let play = |script: &Script| play(script, life, look_every);
    script.truncate(place + 1);
    // A panic is another failure than a difference, but one difference leads to others: whichever comes first will do.
    let sort = |difference: &Difference| difference.contains("differs");
    let wanted = sort(&difference);
    let end = Instant::now() + SHRINK_AT_MOST;
    let mut chunk = script.len() / 2;
    while chunk > 0 && Instant::now() < end {
        let mut from = 0;
        while from < script.len() && Instant::now() < end {
            let mut shorter = script.clone();
            shorter.drain(from..(from + chunk).min(script.len()));
            match play(&shorter) {
                Some((place, now)) if sort(&now) == wanted => {
                    shorter.truncate(place + 1);
                    (script, difference) = (shorter, now);
                }
                _ => from += chunk,
            }
        }
        chunk /= 2;
    }
    for place in (0..script.len()).rev() {
        if Instant::now() > end {
            break;
        }
        for command in (0..script.get(place).map_or(0, |(_, e)| e.commands.len())).rev() {
            let mut shorter = script.clone();
            shorter[place].1.commands.remove(command);
            if let Some((end, now)) = play(&shorter)
                && sort(&now) == wanted
            {
                shorter.truncate(end + 1);
                (script, difference) = (shorter, now);
            }
        }
    }
    (script, difference)
}

fn equal<T: PartialEq + Debug + ?Sized>(what: &str, model: &T, core: &T) -> Result<(), Difference> {
    equal_in(|| what.to_owned(), model, core)
}

/// [`equal`] for when it takes time to say what is compared.
fn equal_in<T: PartialEq + Debug + ?Sized>(
    what: impl FnOnce() -> String,
    model: &T,
    core: &T,
) -> Result<(), Difference> {
    if model == core {
        return Ok(());
    }
    let what = what();
    Err(format!(
        "{what} differs\n  model: {model:?}\n  core:  {core:?}"
    ))
}
