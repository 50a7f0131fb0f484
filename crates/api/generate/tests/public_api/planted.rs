//! The checks, on a small library with planted changes.

use std::collections::BTreeSet;

use crate::promises::promises;
use crate::room_to_grow::faults;

const FILES: [(&str, &str); 4] = [
    (
        "crates/client/src/lib.rs",
        "mod client;
         pub use client::{Client, Endpoints, Login, Summary, Wanted};
         pub use ticketrail_api::{Reason, v1 as proto};",
    ),
    (
        "crates/client/src/client.rs",
        "use std::time::Duration;
         use ticketrail_api::v1;
         #[derive(Clone)] pub struct Client { pool: Pool }
         struct Pool;
         impl Client {
             pub async fn stats(&self, wait: Duration) -> v1::Stats {}
             pub fn new() -> Self {}
             #[doc(hidden)] pub fn inner(&self) {}
         }
         impl From<u8> for Wanted {}
         pub struct Wanted { pub count: u32 }
         #[non_exhaustive] pub struct Summary { pub done: u64 }
         pub enum Login { Token(String), Password { user: String } }
         pub trait Endpoints { fn joined(self) -> String; }",
    ),
    (
        "crates/api/src/lib.rs",
        r#"pub mod v1 { include!("generated.rs"); }
           macro_rules! reasons {
               ($($name:ident = $text:literal => $code:ident,)*) => { #[derive(Hash)] pub enum Reason { $($name,)* } };
           }
           reasons! { NotYet = "NOT_YET" => Unimplemented, Full = "FULL" => Aborted, }"#,
    ),
    (
        "crates/api/src/generated.rs",
        "#[derive(Clone, Copy, PartialEq, Eq, ::prost::Message)] pub struct Stats { pub ready: u64, }
         pub enum State { Ready = 1, }",
    ),
];

/// The promises of the library, after one replacement in its sources.
fn changed(from: &str, to: &str) -> BTreeSet<String> {
    assert!(FILES.iter().any(|(_, text)| text.contains(from)), "{from}");
    promises(&|path| {
        let (_, text) = FILES.iter().find(|(name, _)| *name == path)?;
        Some(text.replacen(from, to, 1))
    })
}

fn lost(from: &str, to: &str) -> Vec<String> {
    changed("", "")
        .difference(&changed(from, to))
        .cloned()
        .collect()
}

#[test]
fn each_break_is_found() {
    let stats = "impl Client: async fn stats(&self, _:std::time::Duration) -> proto::Stats";
    #[rustfmt::skip]
    let breaks = [
        ("pub async fn stats", "async fn stats", stats),
        ("wait: Duration", "wait: u64", stats),
        ("use std::time::Duration", "use prost_types::Duration", stats),
        ("Summary, Wanted}", "Summary}", "path ticketrail_client::Wanted = Wanted"),
        ("#[derive(Clone)] pub struct Client", "pub struct Client", "impl Clone for Client"),
        ("impl From<u8> for Wanted {}", "", "impl From<u8> for Wanted"),
        ("pub count: u32", "pub count: u64", "field Wanted.count: u32"),
        ("pub count: u32", "pub count: u32, pub bytes: u32", "Wanted has only the fields [count]"),
        ("pub count: u32", "pub count: u32, bytes: u32", "Wanted has only the fields [count]"),
        ("pub struct Wanted", "#[non_exhaustive] pub struct Wanted", "Wanted has only the fields [count]"),
        ("Token(String),", "Token(String), Key,", "Login has only the variants [Password, Token]"),
        ("user: String", "user: String, realm: String", "Login::Password has only the fields [user]"),
        ("fn joined", "fn count(self); fn joined", "trait Endpoints requires only [fn joined(self) -> String]"),
        ("Full =", "IsFull =", "variant Reason::Full"),
        ("#[derive(Hash)]", "", "impl Hash for Reason"),
        // What prost does when a message gains a string, and when it gains a float.
        ("Clone, Copy,", "Clone,", "impl Copy for proto::Stats"),
        ("PartialEq, Eq,", "PartialEq,", "impl Eq for proto::Stats"),
        ("pub struct Stats", "#[prost(skip_debug)] pub struct Stats", "impl Debug for proto::Stats"),
        ("pub ready: u64", "pub ready: Option<u64>", "field proto::Stats.ready: u64"),
        ("Ready = 1", "Ready = 2", "variant proto::State::Ready = 1"),
    ];
    for (from, to, promise) in breaks {
        let lost = lost(from, to);
        assert!(
            lost.contains(&promise.to_owned()),
            "{from} => {to}: {lost:?}"
        );
    }
}

#[test]
fn what_breaks_no_program_passes() {
    #[rustfmt::skip]
    let changes = [
        ("pub fn new", "pub fn more() {} pub const fn new"),
        ("wait: Duration", "mut longest: std::time::Duration,"),
        ("-> Self", "-> crate::Client"),
        ("#[derive(Clone)] pub struct Client", "impl Clone for Client {} pub struct Client"),
        ("pool: Pool", "pool: Pool, budget: u32"),
        ("pub fn inner", "pub fn other"),
        ("pub done: u64", "pub done: u64, pub lost: u64"),
        ("fn joined", "fn count(self) {} fn joined"),
        ("pub ready: u64,", "pub ready: u64, pub parked: u64,"),
        ("Ready = 1,", "Ready = 1, Parked = 2,"),
        ("Aborted,", r#"Aborted, Late = "LATE" => Aborted,"#),
    ];
    for (from, to) in changes {
        assert_eq!(lost(from, to), [""; 0], "{from} => {to}");
    }
}

#[test]
fn an_example_that_leaves_no_room_is_found() {
    let promises = changed("", "");
    let faults = |code: &str| faults(&format!("fn main() {{ {code}; }}"), &promises);
    #[rustfmt::skip]
    let examples = [
        ("vec![Stats { ready: 1 }]", "end `Stats` with `..Default::default()`"),
        ("let proto::Stats { ready } = stats", "end `Stats` with `..`"),
        ("match state { State::Ready => 1 }", "end the match on `State` with `_`"),
        ("match why { Some(Reason::Full) => 1, None => 2 }", "end the match on `Reason` with `_`"),
    ];
    for (code, fault) in examples {
        assert_eq!(faults(code), [fault]);
    }
    let good = "match state { State::Ready => Stats { ready: 1, ..Default::default() }, _ => Wanted { count: 1 } }";
    assert_eq!(faults(good), [""; 0]);
}
