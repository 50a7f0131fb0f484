//! The programs of each release work unchanged with today's libraries and nodes: its examples, and those of its documentation in Rust.
//!
//! A release is tested once it has a fixture `programs.tar.gz`. `crates/api/generate/tests/public_api` compares the crate's items with the same file.

#[path = "../../../crates/api/generate/tests/public_api/examples.rs"]
mod examples_in_rust;

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;
use std::{env, fs};

use serde_json::Value;
use tempfile::TempDir;
use ticketrail_tests::cluster::program::profile_folder;
use ticketrail_tests::cluster::{ports, secs, until};
use tokio::io::AsyncWriteExt as _;
use tokio::net::TcpStream;
use tokio::process::Command as AsyncCommand;

use self::examples_in_rust::RustExample;
use crate::examples::runner::{Programs, Runner};
use crate::examples::{prepared, root, run};
use crate::{go, python};

/// The crates that the programs in Rust name.
const CRATES: [&str; 5] = [
    "anyhow",
    "ticketrail_client",
    "tokio",
    "tracing",
    "tracing_subscriber",
];
/// The examples in Python that run inside a framework.
const IN_FRAMEWORKS: [&str; 2] = ["test_worker", "web"];
/// What the last line of an example without arguments contains. One that is not listed only has to succeed.
const LAST_WORDS: [(&str, &str); 10] = [
    ("back_pressure", "300 pictures published"),
    ("broadcast", "coffee is 3"),
    ("delay", "your table is free"),
    ("events", "{'Bern': 5, 'Basel': 1}"),
    ("priority", "the report for the meeting at ten"),
    ("replay", ": water"),
    ("retry", "mail.dead: to nobody"),
    ("severity", "archive: disk full"),
    ("throttle", "text 4 after"),
    ("topics", "errors: mail.error"),
];

#[test]
fn those_in_rust_compile() {
    for (release, folder) in releases() {
        let examples = examples_in_rust::of_crate(&folder.path().join("crates/client"));
        // Release 0.3.0 has 4 programs, 2 blocks in its README and 36 in its documentation.
        assert!(examples.len() >= 42, "{release}: {}", examples.len());
        if let Err(errors) = compile(&examples) {
            panic!("programs of release {release} no longer compile:\n{errors}");
        }
    }
}

/// So a message that a released example spells out in full can gain no field.
#[test]
fn a_program_that_misses_a_field_does_not_compile() {
    let example = RustExample {
        name: "declared_rs_18".to_owned(),
        code: "fn main() { ticketrail_client::proto::DeclaredQueue { name: String::new(), settings: None }; }".to_owned(),
    };
    let errors = compile(&[example]).unwrap_err();
    let is_named = errors.contains("missing fields") && errors.contains("declared_rs_18");
    assert!(is_named, "{errors}");
}

/// Its manifest has `tokio = "1"`, so it has only the features of tokio that the client turns on.
#[test]
fn the_readme_of_0_2_0_compiles_and_gets_the_features_of_tokio() {
    let example = RustExample {
        name: "readme".to_owned(),
        code: include_str!("../../fixtures/0.2.0/readme_program.rs").to_owned(),
    };
    compile(&[example]).unwrap();

    // The libraries above have the features of the whole workspace. This asks for those of the client alone.
    let mut tree = cargo("tree");
    tree.args(["--offline", "--package=ticketrail-client", "--edges=normal"]);
    let tree = run(tree.args(["--prefix=none", "--format={p} {f}"])).unwrap();
    let tree = String::from_utf8(tree.stdout).unwrap();
    let tokio = tree.lines().find(|line| line.starts_with("tokio v"));
    let tokio = tokio.unwrap();
    let modules = "fs io-std io-util macros net process rt rt-multi-thread signal sync time";
    for wanted in modules.split(' ') {
        let is_on = tokio.split([' ', ',']).any(|feature| feature == wanted);
        assert!(is_on, "`{wanted}` is missing in {tokio}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Python"]
async fn those_in_python_run() {
    let python = prepared("released programs", python::prepare).await;
    for (_, release) in releases() {
        let folder = release.path().join("examples/python");
        let files = fs::read_dir(&folder).unwrap();
        let files = files.map(|file| file.unwrap().file_name().into_string().unwrap());
        let patterns: Vec<_> = files
            .filter_map(|file| Some(file.strip_suffix(".py")?.to_owned()))
            .filter(|name| !Runner::has_arguments(name) && !IN_FRAMEWORKS.contains(&name.as_str()))
            .collect();
        let python = python.clone();
        let runner = Runner::new(Programs::Python { python, folder }).await;
        tokio::join!(runner.with_arguments(), async {
            for name in &patterns {
                let lines = runner.pattern(name).await;
                if let Some((_, words)) = LAST_WORDS.iter().find(|(known, _)| known == name) {
                    let is_as_shown = lines.last().is_some_and(|line| line.contains(words));
                    assert!(is_as_shown, "{name}: {lines:?}");
                }
            }
        });
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Python, and installs FastAPI and Jupyter"]
async fn those_in_pytest_fastapi_and_jupyter_run() {
    let python = prepared("released programs", python::with_frameworks).await;
    for (_, release) in releases() {
        let folder = release.path().join("examples/python");
        let runner = Runner::new(Programs::Python {
            python: python.clone(),
            folder: folder.clone(),
        });
        let runner = runner.await;
        for (tool, file) in [
            ("pytest", "test_worker.py"),
            ("jupyter-execute", "notebook.ipynb"),
        ] {
            let mut command = AsyncCommand::new(python.with_file_name(tool));
            command.arg(folder.join(file));
            runner.start_command(command).succeeded().await;
        }
        the_web_shop_brews_an_order(&runner).await;
    }
}

async fn the_web_shop_brews_an_order(runner: &Runner) {
    let port = ports::free();
    let shop = runner.start("web", &[&port.to_string()]);
    let mut browser = until("the shop to listen", secs(60), async || {
        let connected = TcpStream::connect(("127.0.0.1", port)).await;
        connected.map_err(|_| shop.errors())
    })
    .await;
    let order = b"POST /orders/7 HTTP/1.1\r\nHost: shop\r\n\r\n";
    browser.write_all(order).await.unwrap();
    until("the order to be brewed", secs(60), async || {
        let is_brewed = shop.lines("order 7 ") == ["is brewed"];
        is_brewed.then_some(()).ok_or_else(|| shop.errors())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Go"]
async fn those_in_go_run() {
    for (_, release) in releases() {
        let module = release.path().join("examples/go");
        let built = prepared("released programs", move || go::build(&module)).await;
        let runner = Runner::new(Programs::Go { built }).await;
        runner.with_arguments().await;
    }
}

/// The name of each release that has the fixture, and a folder with its files.
fn releases() -> Vec<(String, TempDir)> {
    let mut releases = Vec::new();
    for release in fs::read_dir(root().join("tests/fixtures")).unwrap() {
        let release = release.unwrap();
        let archive = release.path().join("programs.tar.gz");
        if archive.exists() {
            let folder = TempDir::new().unwrap();
            crate::released_data::unpack(&archive, folder.path());
            releases.push((release.file_name().into_string().unwrap(), folder));
        }
    }
    assert!(!releases.is_empty(), "no release has a programs.tar.gz");
    releases
}

/// Checks all of them in one run of the compiler, each as a module. The error is what the compiler said.
fn compile(examples: &[RustExample]) -> Result<(), String> {
    let folder = TempDir::new().unwrap();
    let mut modules = String::new();
    for RustExample { name, code } in examples {
        fs::write(folder.path().join(format!("{name}.rs")), code).unwrap();
        modules += &format!("mod {name};\n");
    }
    fs::write(folder.path().join("lib.rs"), modules).unwrap();
    let mut rustc = Command::new(env::var_os("RUSTC").unwrap_or_else(|| "rustc".into()));
    rustc.args(["--edition=2024", "--test", "--emit=metadata"]);
    rustc.args(["--cap-lints=allow", "--out-dir"]);
    rustc.args([folder.path(), &folder.path().join("lib.rs")]);
    run(rustc.args(libraries())).map(drop)
}

/// The arguments that give the compiler [`CRATES`] as cargo has built them for the tests. The folder also has other builds of them, so cargo is
/// asked which ones are current.
fn libraries() -> &'static [OsString] {
    static ARGUMENTS: OnceLock<Vec<OsString>> = OnceLock::new();
    ARGUMENTS.get_or_init(|| {
        let mut build = cargo("build");
        // With the program, dependencies are built as for the tests.
        build.args([
            "--workspace",
            "--bin=ticketrail",
            "--example=work",
            "--message-format=json",
        ]);
        if profile_folder().ends_with("release") {
            build.arg("--release");
        }
        let messages = String::from_utf8(run(&mut build).unwrap().stdout).unwrap();
        let parse = |line| serde_json::from_str::<Value>(line).unwrap();
        let messages: Vec<_> = messages.lines().map(parse).collect();
        // Each crate has a folder of its own.
        let files = messages
            .iter()
            .filter_map(|artifact| artifact["filenames"].as_array());
        let folders = files
            .flatten()
            .filter_map(|file| Path::new(file.as_str()?).parent());
        let mut arguments =
            Vec::from_iter(folders.map(|it| format!("-Ldependency={}", it.display()).into()));
        for name in CRATES {
            let library = library(&messages, name);
            arguments.push(format!("--extern={name}={}", library.display()).into());
        }
        arguments
    })
}

fn library(messages: &[Value], name: &str) -> PathBuf {
    let about = messages.iter().filter(|one| one["target"]["name"] == name);
    let mut files = about
        .filter_map(|artifact| artifact["filenames"].as_array())
        .flatten()
        .map(|file| Path::new(file.as_str().unwrap()));
    let found = files.find(|file| file.extension().is_some_and(|end| end == "rlib"));
    found
        .unwrap_or_else(|| panic!("cargo has not built `{name}`"))
        .to_owned()
}

fn cargo(verb: &str) -> Command {
    let mut cargo = Command::new(env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    cargo.arg(verb).current_dir(root());
    // Cargo has set these for the test. The build script of ring watches them, so it and all above it would be compiled anew.
    let is_of_package = |name: &str| {
        name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_") || name == "OUT_DIR"
    };
    for (name, _) in env::vars_os() {
        if name.to_str().is_some_and(is_of_package) {
            cargo.env_remove(name);
        }
    }
    cargo
}
