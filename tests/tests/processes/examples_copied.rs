//! The programs of `examples/` in the hands of somebody who copied them: in another folder, beside a proxy, with other messages,
//! other tables and other networks than their authors had.

mod messages;
mod network;
mod python;

use std::net::TcpListener;
use std::path::PathBuf;

use tempfile::TempDir;
use ticketrail_tests::cluster::{Cluster, secs, until};
use tokio::process::Command;

use crate::examples::{Example, addresses, built_in_go, prepared};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Python, Go and IPv6 on loopback"]
async fn copied_programs_lose_nothing_and_find_their_nodes() {
    let (python, go) = tokio::join!(
        prepared("copied programs in python", crate::python::prepare),
        prepared("copied programs in go", built_in_go)
    );
    let [python, go] = [Language::Python(python), Language::Go(go)].map(Copier::new);

    let first = Cluster::builder().nodes(1).start().await;
    for copier in [&python, &go] {
        messages::a_first_message_is_a_new_row(copier, &first, 1).await;
    }
    drop(first);

    let cluster = Cluster::builder().links().start().await;
    for copier in [&python, &go] {
        messages::a_first_message_is_a_new_row(copier, &cluster, 2).await;
    }
    tokio::join!(
        messages::all(&python, &cluster),
        messages::all(&go, &cluster),
        python::all(&python, &cluster),
    );
    network::all([&python, &go], &cluster).await;
}

enum Language {
    /// With its interpreter.
    Python(PathBuf),
    /// With the folder of its programs.
    Go(PathBuf),
}

/// Somebody who runs the programs of one language in a folder of his own.
struct Copier {
    language: Language,
    folder: TempDir,
    /// The environment names it as the proxy for everything. It never answers.
    proxy: TcpListener,
}

impl Copier {
    fn new(language: Language) -> Self {
        Self {
            language,
            folder: TempDir::new().unwrap(),
            proxy: TcpListener::bind("127.0.0.1:0").unwrap(),
        }
    }

    /// A name that the other language does not use.
    fn own(&self, name: &str) -> String {
        match self.language {
            Language::Python(_) => format!("python-{name}"),
            Language::Go(_) => format!("go-{name}"),
        }
    }

    fn start(&self, cluster: &Cluster, name: &str, arguments: &[&str]) -> Example {
        self.start_at(&addresses(cluster, 1), name, arguments)
    }

    fn start_at(&self, nodes: &str, name: &str, arguments: &[&str]) -> Example {
        self.run(self.command(name), nodes, arguments)
    }

    fn command(&self, name: &str) -> Command {
        match &self.language {
            Language::Python(python) => crate::python::example(python, name),
            Language::Go(programs) => Command::new(programs.join(name)),
        }
    }

    fn run(&self, mut command: Command, nodes: &str, arguments: &[&str]) -> Example {
        let proxy = format!("http://{}", self.proxy.local_addr().unwrap());
        command
            .args(arguments)
            .env("TICKETRAIL_NODES", nodes)
            .envs(["http_proxy", "https_proxy", "HTTPS_PROXY"].map(|name| (name, &proxy)))
            .current_dir(self.folder.path());
        Example::start(command, false)
    }
}

/// Waits until the program has printed this line so often.
async fn says(program: &Example, line: &str, times: usize) {
    until(line, secs(60), async || {
        let lines = program.lines("");
        let said = lines.iter().filter(|said| *said == line).count();
        (said == times)
            .then_some(())
            .ok_or_else(|| (lines, program.errors()))
    })
    .await;
}
