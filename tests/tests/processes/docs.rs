//! The pages: every block of code in them is run as a reader would, on a cluster of `ticketrail dev`, and what it
//! prints is compared with what the page shows.
//!
//! `TICKETRAIL_PAGE=docs/tour.md` runs the blocks of that page alone.
//!
//! `page` says how a page tells this test what it must know, `shape` what may vary. trycmd, which does such things
//! for programs without a server, runs each command without a shell and each file without a cluster, and its signs
//! for what varies would stand in the pages, where readers want to see what really comes.

pub(crate) mod dev;
mod page;
mod session;
pub(crate) mod shape;
mod shell;

use std::fs;
use std::path::{Path, PathBuf};

use futures::future::join_all;
use ticketrail_tests::pages::{name, pages, root};

use self::page::{Block, blocks};
use self::session::Session;

/// Blocks that are not run. Each says why; this keeps them from growing in number unseen.
const SKIPPED_MAX: usize = 44;
/// Blocks that are run. A reader of pages that finds none must not pass.
const RUN_MIN: usize = 25;
/// This page installs packages and services, so `tests/production.sh` runs it in containers instead.
const PRODUCTION: &str = "docs/production.md";
/// The variable that names one page, by its path from the root of the project. The product would warn of it, so it is not passed on.
const ONE_PAGE: &str = "TICKETRAIL_PAGE";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Python"]
async fn every_block_of_the_readme_does_what_it_says() {
    run_blocks(Some("README.md")).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Python and Go"]
async fn every_block_of_the_pages_does_what_they_say() {
    run_blocks(std::env::var(ONE_PAGE).ok().as_deref()).await;
}

async fn run_blocks(wanted: Option<&str>) {
    let pages: Vec<_> = chosen(wanted)
        .unwrap_or_else(|why| panic!("{why}"))
        .into_iter()
        .filter(|page| name(page) != PRODUCTION)
        .map(|page| (blocks_of(&page), page))
        .collect();
    let skipped: Vec<String> = pages.iter().flat_map(skipped_blocks).collect();
    println!("not run:\n  {}", skipped.join("\n  "));
    assert!(skipped.len() <= SKIPPED_MAX, "{skipped:#?}");
    let runs = pages.iter().map(async |(blocks, page)| {
        let run: Vec<&Block> = blocks
            .iter()
            .filter(|block| block.notes.skip.is_none())
            .collect();
        if run.is_empty() {
            return Vec::new();
        }
        let mut session = Session::start(run.iter().copied()).await;
        let mut wrong = Vec::new();
        for block in &run {
            if let Err(why) = session.run(block).await {
                wrong.push(format!("{}:{}: {why}", name(page), block.line));
            }
        }
        wrong
    });
    let wrong = join_all(runs).await.concat();
    assert!(wrong.is_empty(), "\n{}\n", wrong.join("\n\n"));
    let all: usize = pages.iter().map(|(blocks, _)| blocks.len()).sum();
    let run = all - skipped.len();
    println!("{run} of {all} blocks were run");
    assert!(wanted.is_some() || run >= RUN_MIN, "only {run} blocks");
}

#[test]
fn one_page_can_be_chosen_and_a_wrong_name_lists_the_pages() {
    assert_eq!(chosen(None), Ok(pages()));
    for wanted in ["docs/tour.md", "./docs/tour.md"] {
        assert_eq!(chosen(Some(wanted)), Ok(vec![root().join("docs/tour.md")]));
    }
    for wrong in ["tour.md", "docs", "Cargo.toml", ""] {
        let why = chosen(Some(wrong)).unwrap_err();
        assert!(why.contains("\n  docs/tour.md\n"), "{why}");
    }
}

/// The page that is wanted, or all of them where none is.
fn chosen(wanted: Option<&str>) -> Result<Vec<PathBuf>, String> {
    let pages = pages();
    let Some(wanted) = wanted else {
        return Ok(pages);
    };
    let page = root().join(wanted);
    if pages.contains(&page) {
        return Ok(vec![page]);
    }
    let names: Vec<String> = pages.iter().map(|page| name(page)).collect();
    Err(format!(
        "{ONE_PAGE}={wanted} names no page. The pages are:\n  {}",
        names.join("\n  ")
    ))
}

fn blocks_of(page: &Path) -> Vec<Block> {
    let text = fs::read_to_string(page).unwrap();
    blocks(&text).unwrap_or_else(|why| panic!("{}: {why}", name(page)))
}

/// What is not run on a page, with the reasons.
fn skipped_blocks((blocks, page): &(Vec<Block>, PathBuf)) -> Vec<String> {
    let skipped = blocks.iter().filter_map(|block| {
        let why = block.notes.skip.as_ref()?;
        for path in why.split(' ').filter(|word| word.starts_with("tests/")) {
            assert!(root().join(path).exists(), "{}: no {path}", name(page));
        }
        Some(format!("{}:{}: {why}", name(page), block.line))
    });
    skipped.collect()
}
