//! The module in `clients/go`: its stubs, its own tests, and the programs of its page. All is built in module mode, from Debian's sources.
//!
//! `examples`, `programs` and `examples_copied` run the programs on top of it while nodes die and freeze.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use ticketrail_tests::cluster::program::profile_folder;
use ticketrail_tests::cluster::{Cluster, Program};

use crate::examples::{built_in_go, prepared, root, run};

/// A block of a page that is not a whole program stands for `BLOCK`.
const AROUND_A_BLOCK: &str = r#"package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"ticketrail.example/ticketrail"
	pb "ticketrail.example/ticketrail/v1"
)

var _ = []any{errors.New, fmt.Sprint, time.Second, pb.NewTopologyServiceClient}

func main() {
	cluster, err := ticketrail.Connect(ticketrail.Options{})
	if err == nil {
		err = run(context.Background(), cluster)
	}
	if err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, cluster *ticketrail.Cluster) error {
BLOCK
	return nil
}
"#;

#[tokio::test]
#[ignore = "needs protoc and its plugins for Go"]
async fn the_stubs_are_those_of_the_protos() {
    let tools = ["protoc", "protoc-gen-go", "protoc-gen-go-grpc"];
    let find = move || {
        let found = tools.map(|tool| run(Command::new("which").arg(tool)));
        let found = found.into_iter().collect::<Result<Vec<_>, _>>();
        found.map_err(|why| format!("install the packages that clients/generate names: {why}"))
    };
    prepared("the stubs in go", find).await;
    let mut generate = tokio::process::Command::new(root().join("clients/generate"));
    succeeds(generate.args(["--check", "go"])).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Go"]
async fn the_tests_of_the_module_and_of_old_programs_pass() {
    // That also leaves gRPC and the module in the cache.
    prepared("the tests in go", built_in_go).await;
    let cluster = Cluster::builder().nodes(1).start().await;
    cluster.has_newest_version().await;
    // The tests of TLS start a node of their own.
    let program = tokio::task::spawn_blocking(|| Program::Product.path());
    let program = fs::canonicalize(program.await.unwrap()).unwrap();
    for (module, package) in [("clients/go", "."), ("examples/go", "./connect")] {
        let mut tests = tokio::process::Command::new(with_debian());
        tests
            .args(["go", "test", "-count=1", "-parallel=8", "-vet=off", package])
            .current_dir(root().join(module))
            .env("GOCACHE", cache())
            .env("TICKETRAIL_BIN", &program)
            .env("TICKETRAIL_ENDPOINTS", cluster.address(1))
            .env_remove("TICKETRAIL_NODES");
        succeeds(&mut tests).await;
    }
}

/// Makes this folder a module with a block of a page, and gives the command of a shell that runs it. The module gets ours as the page says.
pub(crate) fn block(folder: &Path, code: &str) -> String {
    let program = match code.starts_with("package main") {
        true => code.to_owned(),
        false => AROUND_A_BLOCK.replace("BLOCK", code),
    };
    fs::create_dir(folder).unwrap();
    fs::write(folder.join("main.go"), program).unwrap();
    let page = fs::read_to_string(root().join("clients/go/README.md")).unwrap();
    let steps = page.lines().filter_map(|line| line.strip_prefix("$ "));
    let steps = steps.filter(|step| step.starts_with("go mod ") && *step != "go mod tidy");
    let steps = steps.collect::<Vec<_>>().join(" && ");
    format!(
        "(cd {} && {{ {}; }} >/dev/null 2>&1 && GOCACHE={} {} go run .)",
        folder.display(),
        steps.replace("../ticketrail", &root().display().to_string()),
        cache().display(),
        with_debian().display(),
    )
}

/// Builds the programs of a copy of `examples/go` with today's module; the folder that they are in.
pub(crate) fn build(module: &Path) -> Result<PathBuf, String> {
    let ours = fs::canonicalize(root().join("clients/go")).unwrap();
    let replace = format!("-replace=ticketrail.example/ticketrail={}", ours.display());
    let mut edit = Command::new("go");
    run(edit.args(["mod", "edit", &replace]).current_dir(module)).map_err(needed)?;
    let mut build = Command::new(with_debian());
    build.args(["go", "build", "-o", "bin/", "./..."]);
    run(build.current_dir(module).env("GOCACHE", cache())).map_err(needed)?;
    Ok(module.join("bin"))
}

/// Adds to the error of a build what the machine must have.
pub(crate) fn needed(why: String) -> String {
    format!("{why}\nGo needs the Debian packages that examples/go/build names")
}

fn with_debian() -> PathBuf {
    root().join("clients/go/with-debian")
}

/// That of `examples/go/build`.
fn cache() -> PathBuf {
    profile_folder().join("go/cache")
}

async fn succeeds(command: &mut tokio::process::Command) {
    let output = command.kill_on_drop(true).output().await.unwrap();
    let said = [output.stdout, output.stderr].concat();
    let said = String::from_utf8_lossy(&said);
    assert!(output.status.success(), "{command:?}: {said}");
}
