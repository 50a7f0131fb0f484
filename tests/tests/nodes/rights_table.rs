//! Each call of the API is made by a user with each single right, with none, with rights elsewhere, and without a login.
//!
//! [`lines`] is the table. A call of the protos that has no line there fails the test.

mod lines;
mod shop;

use std::collections::BTreeSet;

use futures::future::BoxFuture;
use prost::Message as _;
use ticketrail_proto::PUBLIC_DESCRIPTORS;
use ticketrail_proto::v1::Right;
use tonic::{Code, Status};
use tonic_types::StatusExt as _;

use self::shop::{Scene, Shop, Who};
use crate::support::PATIENCE;

/// One way to make one call, and who may make it.
struct Line {
    /// The call, as the generated client names it.
    call: &'static str,
    /// The request, as the table writes it.
    request: &'static str,
    make: fn(Scene) -> BoxFuture<'static, Answer>,
    /// A user needs all rights of one of these. With none of them it needs no login.
    needs: Vec<&'static [Right]>,
    /// The rights may be on any name of the namespace.
    somewhere: bool,
    /// In place of a refusal, the answer may lack this word, or say that nothing was found.
    hides: Option<&'static str>,
    /// The caller holds a delivery from a time when it could consume.
    with_receipt: bool,
}

/// The `Debug` text of a response.
type Answer = Result<String, Failure>;

#[derive(Debug)]
struct Failure {
    code: Code,
    reason: String,
    #[expect(dead_code, reason = "it is printed with a wrong answer")]
    message: String,
}

impl From<Status> for Failure {
    fn from(status: Status) -> Self {
        let info = status.get_details_error_info();
        Self {
            code: status.code(),
            reason: info.map(|info| info.reason).unwrap_or_default(),
            message: status.message().to_owned(),
        }
    }
}

impl Line {
    fn new(
        call: &'static str,
        request: &'static str,
        make: fn(Scene) -> BoxFuture<'static, Answer>,
    ) -> Self {
        Self {
            call,
            request,
            make,
            needs: Vec::new(),
            somewhere: false,
            hides: None,
            with_receipt: false,
        }
    }

    fn needs(mut self, all: &'static [Right]) -> Self {
        self.needs.push(all);
        self
    }

    fn or(self, all: &'static [Right]) -> Self {
        self.needs(all)
    }

    fn somewhere(mut self) -> Self {
        self.somewhere = true;
        self
    }

    fn or_hides(mut self, word: &'static str) -> Self {
        self.hides = Some(word);
        self
    }

    fn with_receipt(mut self) -> Self {
        self.with_receipt = true;
        self
    }

    /// Where several rights are needed: also a user with all of them, and those who lack one.
    fn callers(&self) -> BTreeSet<Who> {
        let mut sets: Vec<Vec<Right>> = Right::all().map(|right| vec![right]).collect();
        sets.push(Vec::new());
        for all in &self.needs {
            let without = |one: &Right| all.iter().copied().filter(|r| r != one).collect();
            sets.extend(all.iter().map(without));
            sets.push(all.to_vec());
        }
        let others = [Who::OnOtherNames, Who::InAnotherNamespace, Who::Anonymous];
        sets.into_iter().map(Who::With).chain(others).collect()
    }

    fn allows(&self, who: &Who) -> bool {
        let is_enough = |has: &[Right]| {
            let includes = |wanted: &Right| {
                has.iter().any(|one| match (one, wanted) {
                    (Right::Admin, _) | (Right::Operate, Right::Redrive | Right::Pause) => true,
                    (Right::Backup | Right::Audit | Right::Impersonate, Right::Watch) => false,
                    _ => one == wanted || *wanted == Right::Watch,
                })
            };
            self.needs.iter().any(|all| all.iter().all(includes))
        };
        self.needs.is_empty()
            || match who {
                Who::With(rights) => is_enough(rights),
                Who::OnOtherNames if self.somewhere => is_enough(&shop::rights_on_names()),
                Who::OnOtherNames | Who::InAnotherNamespace => is_enough(&[]),
                Who::Anonymous => false,
            }
    }

    /// Who is allowed gets what an administrator gets. That is an error where the test names a node that does not exist.
    fn is_served(&self, answer: &Answer, of_admin: &Answer) -> bool {
        // A job may end before the call, or not.
        let error = |answer: &Answer| {
            let reason = answer.as_ref().err().map(|failure| failure.reason.clone());
            reason.filter(|reason| reason != "JOB_ENDED")
        };
        let shows = |text: &String| self.hides.is_none_or(|word| text.contains(word));
        let is_refused = |reason: &str| ["NOT_ALLOWED", "NOT_LOGGED_IN"].contains(&reason);
        error(answer) == error(of_admin)
            && !error(answer).is_some_and(|reason| is_refused(&reason))
            && answer.as_ref().ok().is_none_or(shows)
    }

    fn is_refused(&self, who: &Who, answer: &Answer) -> bool {
        match (who, answer) {
            (Who::Anonymous, Ok(_)) => false,
            (Who::Anonymous, Err(failure)) => {
                (failure.code, &*failure.reason) == (Code::Unauthenticated, "NOT_LOGGED_IN")
            }
            (_, Ok(text)) => self.hides.is_some_and(|word| !text.contains(word)),
            (_, Err(failure)) => {
                (failure.code, &*failure.reason) == (Code::PermissionDenied, "NOT_ALLOWED")
                    || self.hides.is_some() && failure.code == Code::NotFound
            }
        }
    }

    fn only_reads(&self) -> bool {
        let verbs = ["get_", "list_", "explain_", "export_", "peek", "search_"];
        verbs.iter().any(|verb| self.call.starts_with(verb))
    }

    /// The next caller finds everything as this one did.
    async fn try_as(&self, shop: &mut Shop, who: &Who) -> Answer {
        let scene = shop.scene(who, self.with_receipt).await;
        let answer = tokio::time::timeout(PATIENCE, (self.make)(scene)).await;
        let answer = answer.unwrap_or_else(|_| panic!("{} by {who:?} hangs", self.call));
        if self.with_receipt || answer.is_ok() && !self.only_reads() {
            shop.build_anew().await;
        }
        answer
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_call_needs_the_rights_of_its_line() {
    check_all_lines(Shop::open(false).await).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "repeats the whole table"]
async fn a_call_at_another_shard_needs_the_same_rights() {
    check_all_lines(Shop::open(true).await).await;
}

async fn check_all_lines(mut shop: Shop) {
    let admin = Who::With(vec![Right::Admin]);
    let mut wrong = Vec::new();
    for line in lines::all() {
        let of_admin = line.try_as(&mut shop, &admin).await;
        let mut note = |who: &Who, what: &str, answer: &Answer| {
            let Line { call, request, .. } = line;
            wrong.push(format!("{call} {request}: {who:?} {what}: {answer:?}"));
        };
        if !line.is_served(&of_admin, &of_admin) || of_admin.is_err() && !may_fail(line.call) {
            note(&admin, "must succeed", &of_admin);
        }
        for who in line.callers().iter().filter(|who| **who != admin) {
            let answer = line.try_as(&mut shop, who).await;
            match line.allows(who) {
                true if !line.is_served(&answer, &of_admin) => note(who, "is allowed", &answer),
                false if !line.is_refused(who, &answer) => note(who, "is not allowed", &answer),
                _ => {}
            }
        }
    }
    assert!(wrong.is_empty(), "\n{}\n", wrong.join("\n"));
}

/// The cluster has one node, no shard `events`, no bucket and no open transaction, and its job has nothing to do.
fn may_fail(call: &str) -> bool {
    call.ends_with("_node")
        || call.ends_with("_job")
        || call.ends_with("_shard")
        || ["enable_archive", "verify_archive"].contains(&call)
        || ["transfer_leadership", "abort_transaction"].contains(&call)
}

#[test]
fn each_call_of_the_protos_has_a_line() {
    let files = prost_types::FileDescriptorSet::decode(PUBLIC_DESCRIPTORS).unwrap();
    let own = files.file.iter().filter(|f| f.package() == "ticketrail.v1");
    let methods = own.flat_map(|file| &file.service).flat_map(|s| &s.method);
    let calls: BTreeSet<String> = methods.map(|one| one.name().to_lowercase()).collect();
    let lines = lines::all().into_iter();
    let lines: BTreeSet<String> = lines.map(|line| line.call.replace('_', "")).collect();
    assert!(calls.len() > 70, "void: {calls:?}");
    let missing = &calls - &lines;
    assert!(
        missing.is_empty(),
        "give {missing:?} a line in tests/tests/nodes/rights_table/lines.rs, and say in docs/permissions.md which right it needs"
    );
}
