//! A state whose indexes are moved into pages at every chance answers like one that has none, and is restored without reading any.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use ticketrail_core::command::PageIndex;
use ticketrail_core::*;

use crate::generator::routing::DrawnHeaders;
use crate::{Reached, Stored, bodies_of, bootstrapped, generator, seeds};

/// The pages of the log, by their index and place.
#[derive(Default)]
struct Log(Mutex<BTreeMap<(u64, u32), PageContents>>);

impl PageSource for Log {
    fn read(&self, page: &PageRef) -> Arc<Page> {
        let contents = self.0.lock().expect("no panic")[&(page.index, page.place)].clone();
        Arc::new(Page::new(contents, page).expect("the page that was stored"))
    }
}

fn all_pages(state: &State, items: usize) -> Vec<(PageIndex, PageContents)> {
    let (mut found, mut at) = (Vec::new(), PageCursor::default());
    while let Some(step) = state.find_page(at, items, u64::MAX) {
        found.extend(step.found);
        at = step.next;
    }
    found
}

fn surveyed(state: &State, from: SurveyCursor, looks: usize) -> Vec<BodyRef> {
    let (mut bodies, mut at) = (Vec::new(), Some(from));
    while let Some(from) = at {
        at = state.survey(from, looks, &mut |run| bodies.extend(bodies_of(run)));
    }
    bodies.sort_unstable();
    bodies
}

/// Delayed messages of one publish become one run or several, depending on their chunk. Grants and sizes then follow those runs.
fn are_runs_divided_otherwise(paged: &State, plain: &State) -> bool {
    let streams = plain.queues_in_order(None).map(|it| it.id);
    let mut partitions =
        streams.flat_map(|id| (0..plain.partition_count(id)).map(move |it| (id, it)));
    partitions.any(|(id, partition)| {
        let [one, other] = [paged, plain].map(|state| {
            let readable = state
                .runs(id, Offset(0), Offset(u64::MAX), usize::MAX)
                .into_iter();
            let all = partition_runs(state, id, partition).into_iter();
            Vec::from_iter(readable.map(|it| it.count).chain(all.map(|it| it.count)))
        });
        one != other && one.iter().sum::<u32>() == other.iter().sum()
    })
}

fn partition_runs(state: &State, id: QueueId, partition: u32) -> Vec<PartitionRun> {
    let (mut runs, mut from) = (Vec::new(), 0);
    while let more @ [.., last] =
        &state.partition_runs(id, partition, from..u64::MAX, u64::MAX, usize::MAX)[..]
    {
        from = last.offset + u64::from(last.count);
        runs.extend_from_slice(more);
    }
    runs
}

/// What readers can ask of a queue and its partitions.
fn answers(state: &State, id: QueueId) -> Vec<String> {
    let Some(view) = state.queue_by_id(id) else {
        return Vec::new();
    };
    let messages = state.peek(id, None, Offset(0), usize::MAX);
    let runs = state.runs(id, Offset(0), Offset(u64::MAX), usize::MAX);
    let mut text = vec![
        format!("{view:?}"),
        format!("{messages:?}"),
        format!("{runs:?}"),
    ];
    for partition in 0..state.partition_count(id) {
        let view = state.partition(id, partition).expect("it is counted");
        let runs = partition_runs(state, id, partition);
        text.push(format!("{view:?} {runs:?}"));
        for run in runs.into_iter().filter(|it| it.offset >= view.start) {
            let time = run.published_at.0 as i64;
            text.push(format!(
                "{:?} {:?} {:?} {}",
                state.partition_offset(id, partition, run.stream_offset),
                state.partition_offset_at_time(id, partition, view.start, time),
                state.partition_max_time_ms(id, partition, run.offset),
                state.count_in_partition(id, partition, run.offset, view.end)
            ));
        }
    }
    text
}

/// Compares what both states answer, and the bodies that they keep. Returns the bodies of the pages.
fn compare(paged: &State, plain: &State, seed: u64, at: &str) -> Vec<BodyRef> {
    for id in (1..200).map(QueueId) {
        for (got, expected) in answers(paged, id).into_iter().zip(answers(plain, id)) {
            assert_eq!(got, expected, "{at}, queue {id}");
        }
    }
    let pages = Vec::from_iter(paged.pages().map(|row| row.stored.body()));
    let mut live = [surveyed(plain, SurveyCursor::default(), 99), pages.clone()].concat();
    live.sort_unstable();
    assert_eq!(
        surveyed(paged, SurveyCursor::default(), 1 + seed as usize % 3),
        live,
        "{at}"
    );
    let middle = paged.applied_index() / 3..paged.applied_index() / 2;
    let within = live
        .iter()
        .copied()
        .filter(|it| middle.contains(&it.position.index));
    assert_eq!(
        surveyed(paged, SurveyCursor::within(middle.clone()), 2),
        Vec::from_iter(within),
        "{at}"
    );
    let ranges = paged.live_bodies();
    for index in live.iter().map(|it| it.position.index) {
        assert!(paged.body_is_live(index, index), "{at}");
        assert!(paged.live_in(index, index, 1).0.messages > 0, "{at}");
        assert!(
            ranges
                .iter()
                .any(|(first, last)| (*first..=*last).contains(&index)),
            "{at}"
        );
    }
    assert!(
        pages
            .iter()
            .all(|it| paged.body_is_local(it.position.index, it.position.index, u64::MAX)),
        "{at}"
    );
    let (mut bytes, mut next) = (0, Some(0));
    while let Some(first) = next {
        let live;
        (live, next) = paged.live_in(first, u64::MAX, 1);
        bytes += u128::from(live.bytes);
    }
    let all = paged.live_in(0, u64::MAX, usize::MAX).0;
    assert!(all.bytes == u64::MAX || bytes == all.bytes.into(), "{at}");
    if pages.is_empty() {
        assert_eq!(ranges, plain.live_bodies(), "{at}");
    }
    pages
}

#[test]
fn pages_change_no_answer() {
    let mut reached = Reached::default();
    'seeds: for seed in seeds(40) {
        let mut generator = generator(seed + 9_000, seed % 4 == 0, true);
        let (mut plain, mut paged, mut stored) =
            (bootstrapped(0), bootstrapped(0), Stored::default());
        let log = Arc::new(Log::default());
        let source: Arc<dyn PageSource> = log.clone();
        paged.read_pages_from(&source);
        let (mut index, mut twin) = (1, None::<State>);
        for round in 0..400 {
            let at = format!("seed {seed}, round {round}");
            let entry = generator.entry(&plain);
            // The pages are chosen before the entry, so some are out of date.
            let found = all_pages(&paged, 1 + generator.random.below(4) as usize);
            index += 1 + generator.random.below(200);
            let expected = plain.apply(index, &entry, &DrawnHeaders).expect(&at);
            let applied = paged.apply(index, &entry, &DrawnHeaders).expect(&at);
            if are_runs_divided_otherwise(&paged, &plain) {
                continue 'seeds;
            }
            assert_eq!(applied, expected, "{at}");
            if let Some(twin) = &mut twin {
                assert_eq!(
                    twin.apply(index, &entry, &DrawnHeaders).expect(&at),
                    applied,
                    "{at}"
                );
            }
            generator.learn(&expected);

            index += 1;
            let [mut paging, mut idle] = [(); 2].map(|()| Entry {
                stamps: entry.stamps,
                commands: Vec::new(),
                acts: Vec::new(),
            });
            for (place, (command, contents)) in (0..).zip(found) {
                log.0
                    .lock()
                    .expect("no panic")
                    .insert((index, place), contents);
                paging.commands.push(Command::PageIndex(command));
                idle.commands.push(Command::PageIndex(PageIndex::default()));
            }
            let expected = plain.apply(index, &idle, &()).expect(&at);
            let applied = paged.apply(index, &paging, &()).expect(&at);
            if are_runs_divided_otherwise(&paged, &plain) {
                continue 'seeds;
            }
            assert_eq!(applied.events, expected.events, "{at}");
            for (command, outcome) in paging.commands.iter().zip(&applied.outcomes) {
                if let (Command::PageIndex(command), Outcome::Done) = (command, outcome) {
                    reached.word("paged", &command.page.kind);
                }
            }
            reached.note(&applied);
            if let Some(twin) = &mut twin {
                assert_eq!(twin.apply(index, &paging, &()).expect(&at), applied, "{at}");
            }
            generator.learn(&expected);

            if generator.random.one_in(12) {
                stored.follow(&mut paged);
                let rows = Vec::from_iter(stored.0.clone());
                assert_eq!(rows, paged.rows(), "{at}");
                assert!(twin.is_none_or(|twin| twin.rows() == rows), "{at}");
                // A read of a page would panic here.
                let mut restored = State::restore(rows).expect(&at);
                surveyed(
                    &restored,
                    SurveyCursor::default().without_paged_messages(),
                    9,
                );
                restored.read_pages_from(&source);
                assert_eq!(restored.live_bodies(), paged.live_bodies(), "{at}");
                compare(&restored, &plain, seed, &at);
                // Only the pages that are live can be read from now on.
                let pages = compare(&paged, &plain, seed, &at);
                let is_live = |key: &(u64, u32)| {
                    pages
                        .iter()
                        .any(|it| (it.position.index, it.position.place) == *key)
                };
                log.0
                    .lock()
                    .expect("no panic")
                    .retain(|key, _| is_live(key));
                twin = Some(restored);
            }
        }
        reached.0.insert("whole history".into());
        for state in [&mut plain, &mut paged] {
            state.take_over(2, 1).expect("a cluster's state");
        }
        compare(
            &paged,
            &plain,
            seed,
            &format!("seed {seed}, after a take-over"),
        );
    }
    if std::env::var("SEED").is_err() {
        reached
            .demand("whole history, paged Runs, paged Keys, paged Pieces, rejected InvalidField");
    }
}
