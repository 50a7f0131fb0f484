//! The package of `clients/python` as its users get it: its stubs, the ways to install it, its ranges, and its own tests.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use tempfile::TempDir;
use ticketrail_tests::cluster::program::profile_folder;
use ticketrail_tests::cluster::{Cluster, Program, secs, turn};
use tokio::process::Command as AsyncCommand;
use tokio::time::timeout;

use super::environment::{create, lower_bounds, oldest, pip, prepare, wheel, with_frameworks};
use crate::examples::{prepared, root, run};

/// What a user writes first. It checks its own answers, and prints the releases that it runs on.
const PROGRAM: &str = "tests/python/installed.py";
/// The largest bodies that a node can allow, and the room that they need.
const LIMITS: &str = "[limits]
body_bytes_max = 16777216
batch_bytes_max = 16777216
publish_bytes_max = 268435456
connection_bytes_max = 268435456";
const PATIENCE: Duration = secs(400);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Python 3.10 or 3.11"]
async fn the_committed_stubs_are_those_of_the_protos() {
    // The generator needs the same of the machine.
    prepared("the stubs of python", oldest).await;
    let mut generate = AsyncCommand::new(root().join("clients/generate"));
    succeeds(generate.args(["--check", "python"])).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Python"]
async fn the_wheel_has_the_version_of_the_product_its_licence_and_its_types() {
    let python = prepared("the wheel", prepare).await;
    let wheel = prepared("the wheel", wheel).await;
    let version = env!("CARGO_PKG_VERSION");
    assert!(
        wheel.ends_with(format!("ticketrail-{version}-py3-none-any.whl")),
        "{wheel:?}"
    );
    let mut list = AsyncCommand::new(python);
    let files = succeeds(list.args(["-m", "zipfile", "--list"]).arg(wheel)).await;
    for file in ["/py.typed", "/v1/message_pb2.pyi", "/licenses/LICENSE"] {
        assert!(files.contains(file), "no {file} in {files}");
    }
    let licence = |folder: &str| fs::read(root().join(folder).join("LICENSE")).unwrap();
    assert!(licence("clients/python") == licence("."));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Python 3.11 and git, and installs the newest gRPC"]
async fn it_works_with_the_oldest_and_the_newest_grpc_and_from_git() {
    let home = TempDir::new_in(profile_folder()).unwrap();
    let folder = home.path().to_owned();
    let (tools, oldest, newest) = tokio::join!(
        prepared("mypy", with_frameworks),
        prepared("the wheel with the oldest gRPC", oldest),
        prepared("the package from git", move || from_git(&folder)),
    );
    let builder = Cluster::builder().nodes(1).default_segments();
    let cluster = builder.config(LIMITS).start().await;
    cluster.has_newest_version().await;
    for (name, python) in [("oldest", &oldest), ("newest", &newest)] {
        let mut program = AsyncCommand::new(python);
        program.arg(root().join(PROGRAM)).arg(name);
        let said = succeeds(program.env("TICKETRAIL_NODES", cluster.endpoints())).await;
        println!("{name}: {said}");
        let is_oldest = said.lines().eq(lower_bounds());
        assert_eq!(is_oldest, name == "oldest", "{said}");
    }
    drop(cluster);

    // A user has the package alone, and not the types of gRPC and protobuf.
    let mut mypy = AsyncCommand::new(tools);
    mypy.args(["-m", "mypy", "--strict", "--cache-dir"]);
    mypy.arg(home.path().join("mypy"));
    succeeds(mypy.arg("--python-executable").arg(newest).arg(PROGRAM)).await;
}

/// A new environment with nothing but the package, and the newest releases that it allows.
///
/// The repository is one of its own, so that what is not committed yet is tested, too.
fn from_git(home: &Path) -> Result<PathBuf, String> {
    let git = || {
        let mut git = Command::new("git");
        git.arg("--git-dir").arg(home.join("ticketrail.git"));
        git.args(["-c", "user.name=test", "-c", "user.email=test@example.org"]);
        git.args(["-c", "commit.gpgsign=false"]).current_dir(root());
        git
    };
    run(git().args(["init", "--bare"]))?;
    run(git().args(["--work-tree=.", "add", "clients/python"])).unwrap();
    run(git().args(["--work-tree=.", "commit", "--message=the package"])).unwrap();
    let python = create("python3", &home.join("venv"))?;
    let address = format!(
        "git+file://{}/ticketrail.git#subdirectory=clients/python",
        home.display()
    );
    run(pip(&python, "install").args(["--no-compile", &address]))?;
    Ok(python)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Python"]
async fn its_own_tests_pass() {
    pytest(&prepared("the tests of the package", prepare).await).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Python 3.10 or 3.11"]
async fn its_own_tests_pass_with_the_oldest_grpc() {
    pytest(&prepared("the tests with the oldest gRPC", oldest).await).await;
}

/// They start nodes of their own.
async fn pytest(python: &Path) {
    let program = tokio::task::spawn_blocking(|| Program::Product.path());
    let program = fs::canonicalize(program.await.unwrap()).unwrap();
    let _turn = turn(false).await;
    let mut pytest = AsyncCommand::new(python);
    pytest.args(["-m", "pytest", "--quiet", "-p", "no:cacheprovider"]);
    pytest.arg("clients/python/tests");
    println!("{}", succeeds(pytest.env("TICKETRAIL_BIN", program)).await);
}

/// Runs a command in the root of the project; what it printed.
async fn succeeds(command: &mut AsyncCommand) -> String {
    let shown = format!("{:?}", command.as_std());
    let output = command.current_dir(root()).kill_on_drop(true).output();
    let Ok(output) = timeout(PATIENCE, output).await else {
        panic!("{shown} does not end");
    };
    let output = output.unwrap();
    let said = String::from_utf8_lossy(&output.stdout);
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{shown}:\n{said}\n{errors}");
    said.into_owned()
}
