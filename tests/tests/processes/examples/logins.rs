//! An example of each language logs in through the environment alone, to a cluster of `ticketrail dev --secure`.

use std::path::{Path, PathBuf};

use tempfile::TempDir;
use ticketrail_tests::cluster::{Program, program, turn};
use tokio::process::Command;

use super::{Example, built_in_go, prepared};
use crate::docs::dev::Dev;
use crate::python;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Python and Go"]
async fn the_examples_log_in_by_a_token_and_by_a_certificate() {
    let (python, go, rust) = tokio::join!(
        prepared("the login in python", python::prepare),
        prepared("the login in go", built_in_go),
        prepared("the login in rust", || Ok(program::example("publish"))),
    );
    let _turn = turn(false).await;
    let folder = TempDir::new().unwrap();
    let dev = Dev::start(folder.path(), &["--secure", "--data-dir", "data"]).await;
    let nodes = dev.endpoints().replace("http://", "");
    let in_cluster = |mut command: Command| {
        command.current_dir(folder.path());
        command.env(
            "TICKETRAIL_CONTEXTS_FILE",
            folder.path().join("contexts.toml"),
        );
        command
            .env("TICKETRAIL_ENDPOINTS", &nodes)
            .env("TICKETRAIL_CA", "data/ca.pem");
        command
    };
    let as_admin = async |words: &str| {
        let mut command = in_cluster(Command::new(Program::Product.path()));
        command
            .args(words.split(' '))
            .env("TICKETRAIL_TOKEN_FILE", "data/admin.token");
        Example::start(command, false).succeeded().await;
    };
    as_admin("user create billing --write-token billing.token").await;
    as_admin("user create shipping --certificate shipping").await;
    as_admin("certificate client shipping --ca-dir data/ca").await;
    as_admin("user allow billing publish billing*").await;
    as_admin("user allow shipping publish shipping*").await;
    let token = std::fs::read_to_string(folder.path().join("billing.token")).unwrap();
    let by_token = [("TICKETRAIL_TOKEN", token.trim())];
    let by_certificate = [
        ("TICKETRAIL_CERTIFICATE", "shipping.pem"),
        ("TICKETRAIL_KEY", "shipping.key"),
    ];

    let languages: [(&str, PathBuf, Publisher); 3] = [
        ("python", python, |python| {
            python::example(python, "publish")
        }),
        ("go", go, |programs| Command::new(programs.join("publish"))),
        ("rust", rust, |program| Command::new(program)),
    ];
    for (language, built, publisher) in languages {
        let publish = |queue: &str, login: &[(&str, &str)]| {
            let mut command = in_cluster(publisher(&built));
            command.args([queue, "1"]).envs(login.iter().copied());
            Example::start(command, false)
        };
        for (user, login) in [("billing", &by_token[..]), ("shipping", &by_certificate)] {
            let queue = format!("{user}-{language}");
            as_admin(&format!("queue create {queue}")).await;
            let mut example = publish(&queue, login);
            example.succeeded().await;
            assert_eq!(example.lines("confirmed "), ["message 1"], "{queue}");
        }
        let mut refused = publish("orders", &by_token);
        assert!(!refused.ended().await.success());
        let errors = refused.errors();
        assert!(
            errors.contains("user allow billing publish orders"),
            "{errors}"
        );
        assert!(!errors.contains(token.trim()), "{errors}");
    }
}

/// Gives the command of the example `publish`, from what was built for its language.
type Publisher = fn(&Path) -> Command;
