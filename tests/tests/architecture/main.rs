//! Which crate may depend on which, and which crates may use a library. `folders` checks the imports inside each crate.
#![allow(clippy::unwrap_used)]

mod folders;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::process::Command;
use std::{env, fs};

use serde_json::Value;

/// Which of our crates a crate may depend on. `tls` is for the crates that open sockets.
const MAY_DEPEND_ON: &[(&str, &[&str])] = &[
    ("core", &[]),
    ("storage", &[]),
    ("tls", &[]),
    ("hints", &["api"]),
    ("filters", &["core"]),
    ("api", &[]),
    ("generate", &[]),
    ("proto", &["api", "core"]),
    ("raft", &["core", "proto", "storage"]),
    ("archive", &["raft", "tls"]),
    ("oidc", &["api", "tls", "hints"]),
    (
        "broker",
        &["core", "proto", "raft", "hints", "filters", "oidc"],
    ),
    ("gateway", &["core", "proto", "raft", "broker", "tls"]),
    ("grpc", &["core", "proto", "broker", "gateway"]),
    ("rabbitmq", &["api"]),
    ("amqp", &["core", "proto", "broker", "gateway", "rabbitmq"]),
    ("redis", &["core", "proto", "broker", "gateway"]),
    ("sqs", &["core", "proto", "broker", "gateway", "filters"]),
    ("kafka", &["core", "proto", "broker", "gateway"]),
    (
        "destinations",
        &["core", "proto", "broker", "gateway", "filters", "rabbitmq"],
    ),
    ("openwire", &["proto", "destinations"]),
    ("stomp", &["proto", "destinations"]),
    (
        "mqtt",
        &["core", "proto", "broker", "gateway", "destinations"],
    ),
    ("amqp1", &["core", "proto", "destinations"]),
    ("azure", &["api"]),
    (
        "servicebus",
        &[
            "core",
            "proto",
            "broker",
            "gateway",
            "filters",
            "destinations",
            "amqp1",
            "azure",
        ],
    ),
    (
        "server",
        &[
            "core", "proto", "storage", "raft", "broker", "gateway", "tls", "hints", "archive",
            "oidc",
        ],
    ),
    ("client", &["api", "tls"]),
    ("views", &["client", "tls", "hints"]),
    ("console", &["client", "views", "tls", "oidc"]),
    (
        "verbs",
        &[
            "client", "views", "console", "tls", "hints", "rabbitmq", "azure", "oidc",
        ],
    ),
    (
        "cli",
        &[
            "client",
            "views",
            "console",
            "verbs",
            "gateway",
            "grpc",
            "amqp",
            "redis",
            "sqs",
            "kafka",
            "destinations",
            "openwire",
            "stomp",
            "mqtt",
            "amqp1",
            "servicebus",
            "server",
            "hints",
        ],
    ),
];

/// The crates that each serve one protocol to clients.
const PROTOCOLS: &[&str] = &[
    "grpc",
    "amqp",
    "redis",
    "sqs",
    "kafka",
    "openwire",
    "stomp",
    "mqtt",
    "servicebus",
];

/// Packages that test the rest and are never shipped: they may depend on every crate.
const TEST_PACKAGES: &[&str] = &[
    "core-tests",
    "tests",
    "model",
    "sim",
    "jepsen-like",
    "checker",
];

/// Libraries that live in few crates; the name is a prefix.
const LIVES_ONLY_IN: &[(&str, &[&str])] = &[
    ("openraft", &["raft"]),
    ("sled", &["storage"]),
    (
        "tonic",
        &["api", "proto", "grpc", "amqp", "server", "client"],
    ),
    ("clap", &["views", "verbs", "cli"]),
    ("axum", &["console"]),
    ("roxmltree", &["servicebus"]),
    ("object_store", &["archive"]),
    ("jsonwebtoken", &["oidc"]),
    ("rustls", &["tls"]),
    ("tokio-rustls", &["tls"]),
    ("rcgen", &["tls"]),
];

/// For each package of the workspace, without the prefix: what it depends on outside of its tests.
fn dependencies() -> BTreeMap<String, BTreeSet<String>> {
    let metadata = cargo(&[
        "metadata",
        "--no-deps",
        "--offline",
        "--format-version",
        "1",
    ]);
    let metadata: Value = serde_json::from_str(&metadata).unwrap();
    let text = |value: &Value| value.as_str().unwrap().to_owned();
    let packages = metadata["packages"]
        .as_array()
        .unwrap()
        .iter()
        .map(|package| {
            let listed = package["dependencies"].as_array().unwrap().iter();
            let normal = listed.filter(|dependency| dependency["kind"].is_null());
            (
                short_name(&text(&package["name"])),
                normal.map(|dependency| text(&dependency["name"])).collect(),
            )
        });
    packages.collect()
}

/// What cargo answers.
fn cargo(arguments: &[&str]) -> String {
    let output = Command::new(env::var_os("CARGO").unwrap_or_else(|| "cargo".into()))
        .args(arguments)
        .current_dir(env!("CARGO_MANIFEST_DIR"))
        .output()
        .unwrap();
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    String::from_utf8(output.stdout).unwrap()
}

fn short_name(package: &str) -> String {
    package
        .strip_prefix("ticketrail-")
        .unwrap_or(package)
        .to_owned()
}

#[test]
fn dependencies_between_crates_point_one_way() {
    let found = dependencies();
    let known: BTreeMap<_, _> = MAY_DEPEND_ON.iter().copied().collect();
    for (name, dependencies) in &found {
        if TEST_PACKAGES.contains(&name.as_str()) {
            continue;
        }
        let allowed = known.get(name.as_str());
        let allowed = allowed
            .unwrap_or_else(|| panic!("crate `{name}` is not in MAY_DEPEND_ON: add it there"));
        for dependency in dependencies
            .iter()
            .filter(|dependency| dependency.starts_with("ticketrail-"))
        {
            let dependency = short_name(dependency);
            assert!(
                allowed.contains(&dependency.as_str()),
                "`{name}` must not depend on `{dependency}`"
            );
        }
    }
    for (name, _) in MAY_DEPEND_ON {
        assert!(found.contains_key(*name), "crate `{name}` is gone");
    }
}

/// The shipped crates that are compiled again after a change of this one.
fn dependents(name: &str) -> BTreeSet<String> {
    let mut shipped = dependencies();
    shipped.retain(|name, _| !TEST_PACKAGES.contains(&name.as_str()));
    let mut found = BTreeSet::new();
    let mut pending = vec![name];
    while let Some(changed) = pending.pop() {
        for (name, dependencies) in &shipped {
            if dependencies.contains(&format!("ticketrail-{changed}")) && found.insert(name.clone())
            {
                pending.push(name);
            }
        }
    }
    found
}

#[test]
fn only_the_program_depends_on_a_protocol_or_on_the_server() {
    for name in PROTOCOLS.iter().chain(&["server"]) {
        assert_eq!(Vec::from_iter(dependents(name)), ["cli"], "on `{name}`");
    }
}

#[test]
fn the_verbs_build_without_the_crates_of_a_node() {
    for name in ["storage", "raft", "broker", "gateway", "server"] {
        assert!(
            !dependents(name).contains("verbs"),
            "`verbs` depends on `{name}`"
        );
    }
}

#[test]
fn no_product_code_uses_the_internals_of_the_broker() {
    let crates = Path::new(env!("CARGO_MANIFEST_DIR")).join("../crates");
    let sources = |name| crates.join(name).join("src");
    let mut paths = Vec::from_iter(dependents("broker").into_iter().map(sources));
    while let Some(path) = paths.pop() {
        if path.is_dir() {
            let entries = fs::read_dir(&path).unwrap();
            paths.extend(entries.map(|entry| entry.unwrap().path()));
        } else if path.extension().is_some_and(|end| end == "rs") {
            let text = fs::read_to_string(&path).unwrap();
            assert!(!text.contains("internals::"), "{}", path.display());
        }
    }
}

#[test]
fn nothing_that_is_shipped_depends_on_the_tests() {
    for (name, dependencies) in dependencies() {
        for package in TEST_PACKAGES {
            let depends = dependencies.contains(&format!("ticketrail-{package}"));
            assert!(
                !depends || TEST_PACKAGES.contains(&name.as_str()),
                "`{name}` depends on `{package}`"
            );
        }
    }
}

#[test]
fn libraries_stay_in_their_crates() {
    for (name, dependencies) in dependencies() {
        for (library, crates) in LIVES_ONLY_IN {
            let uses = dependencies
                .iter()
                .any(|dependency| dependency.starts_with(library));
            let may = crates.contains(&name.as_str()) || TEST_PACKAGES.contains(&name.as_str());
            assert!(
                !uses || may,
                "`{library}` belongs into {crates:?}, not into `{name}`"
            );
        }
    }
}

#[test]
fn the_core_is_no_std_and_depends_on_nothing() {
    assert_eq!(dependencies()["core"], BTreeSet::new());
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../crates/core/src");
    let lib = fs::read_to_string(folder.join("lib.rs")).unwrap();
    let attributes: Vec<_> = lib.lines().filter(|line| line.starts_with("#![")).collect();
    assert!(attributes.contains(&"#![no_std]"), "{attributes:?}");
    // std comes in for its own tests only.
    let std: Vec<_> = lib
        .lines()
        .filter(|line| line.contains("extern crate std"))
        .collect();
    assert_eq!(std, ["extern crate std;"]);
    assert!(
        lib.contains("#[cfg(test)]\nextern crate std;"),
        "std is for tests only"
    );
}

/// Each crate costs every user of the client some time to build. Raise this only for one that is worth it.
const CLIENT_CRATES_MAX: usize = 87;

#[test]
fn the_client_builds_without_state_machine_server_and_generator() {
    let tree = "tree --offline --package ticketrail-client --edges normal,build --prefix none";
    let tree = cargo(&tree.split(' ').collect::<Vec<_>>());
    let names = tree.lines().filter_map(|line| line.split(' ').next());
    let names: BTreeSet<_> = names.collect();
    for heavy in ["ticketrail-core", "axum", "protox", "prost-build", "rcgen"] {
        assert!(!names.contains(heavy), "the client builds `{heavy}`");
    }
    assert!(names.len() <= CLIENT_CRATES_MAX, "{names:?}");
}

#[test]
fn the_packages_of_the_client_stand_alone() {
    for name in ["api", "tls", "client"] {
        let packed = packed(name);
        for file in ["LICENSE", "README.md"] {
            assert!(packed.contains(file), "`{name}` has no {file}");
        }
        assert!(!packed.contains("build.rs"), "`{name}` has a build script");
        let readme = format!("{}/../crates/{name}/README.md", env!("CARGO_MANIFEST_DIR"));
        let readme = fs::read_to_string(readme).unwrap();
        assert!(
            !readme.contains("](../"),
            "the README of `{name}` has a link that works only in the repository"
        );
    }
}

/// The files in the package of a crate.
fn packed(name: &str) -> BTreeSet<String> {
    let package = format!("--package=ticketrail-{name}");
    let list = cargo(&["package", "--list", "--offline", "--allow-dirty", &package]);
    list.lines().map(str::to_owned).collect()
}

/// `crates/proto/proto` is a link to `proto`: cargo packs what is below the folder of a package only.
#[test]
fn the_package_of_the_protocol_holds_the_files_it_is_built_from() {
    let packed = packed("proto");
    for file in [
        "proto/ticketrail/v1/publisher_service.proto",
        "proto/ticketrail/peer/v1/peer.proto",
        "proto/ticketrail/store/v1/log.proto",
    ] {
        assert!(packed.contains(file), "no {file}");
    }
    let build = Path::new(env!("CARGO_MANIFEST_DIR")).join("../crates/proto/build.rs");
    let build = fs::read_to_string(build).unwrap();
    assert!(build.contains("const ROOT: &str = \"proto\";"), "{build}");
}
