//! One page being read: its cluster, its shell, its folder.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;

use tempfile::TempDir;
use ticketrail_server::RawConfig;
use ticketrail_tests::cluster::{Program, Turn, turn};

use super::dev::Dev;
use super::page::{Before, Block, Prompt};
use super::root;
use super::shape::{Varies, alike};
use super::shell::Shell;
use crate::examples::{built_in_go, prepared, run};
use crate::{go, python};

/// What a reader has of the project at hand.
const COPIED: [&str; 3] = ["examples", "proto", "deploy"];
/// The commands that a reader has from the virtual environment with the package.
const OF_PYTHON: [&str; 4] = ["python", "pytest", "jupyter", "uvicorn"];
/// Keeps Amazon's tools away from the keys, the settings and the machine's role of whoever runs the test.
const AWS: [(&str, &str); 7] = [
    ("AWS_ACCESS_KEY_ID", "any"),
    ("AWS_SECRET_ACCESS_KEY", "any"),
    ("AWS_SESSION_TOKEN", ""),
    ("AWS_DEFAULT_REGION", "eu-central-1"),
    ("AWS_CONFIG_FILE", "/dev/null"),
    ("AWS_SHARED_CREDENTIALS_FILE", "/dev/null"),
    ("AWS_EC2_METADATA_DISABLED", "true"),
];
/// How the output of a command begins if it fails: ours, and that of the AWS CLI.
const FAILURES: [&str; 2] = ["error:", "An error occurred"];
/// The network of the pages; the test has one of its own for it, on this machine alone.
const SHOWN_NETWORK: &str = "10.0.0.";
/// The data folder of the pages, which each node has on a machine of its own.
const SHOWN_DATA: &str = "/var/lib/ticketrail";
/// A command that does not end by itself is interrupted after so many seconds.
const ENDLESS_SECONDS: u32 = 3;

pub(super) struct Session {
    shell: Shell,
    dev: Dev,
    folder: TempDir,
    network: String,
    /// What the last block of Python or Go printed.
    said: Vec<String>,
    files: usize,
    _turn: Turn,
}

impl Session {
    pub(super) async fn start(mut blocks: impl Iterator<Item = &Block> + Clone) -> Self {
        if blocks.clone().any(|block| block.language == "go") {
            prepared("the blocks of go", built_in_go).await;
        }
        let is_secure = blocks.clone().any(|block| block.notes.secure);
        let turn = turn(false).await;
        let folder = TempDir::new().unwrap();
        for copied in COPIED {
            let from = root().join(copied);
            run(Command::new("cp").arg("-r").arg(from).arg(folder.path())).unwrap();
        }
        let python = match blocks.any(needs_python) {
            true => Some(prepared("the blocks of python", python::with_frameworks).await),
            false => None,
        };
        let programs = folder.path().join("programs");
        fs::create_dir(&programs).unwrap();
        std::os::unix::fs::symlink(Program::Product.path(), programs.join("ticketrail")).unwrap();
        let flags: &[&str] = if is_secure { &["--secure"] } else { &[] };
        let dev = Dev::start(folder.path(), flags).await;
        let scheme = if is_secure { "https" } else { "http" };
        let aws_endpoint = format!("{scheme}://{}", dev.sqs_address());
        redirect_tools(&programs, dev.redis_port(), &aws_endpoint);
        let mut path = std::env::var("PATH").unwrap_or_default();
        if let Some(python) = &python {
            path = format!("{}:{path}", python.parent().unwrap().display());
        }
        let contexts = folder.path().join("contexts.toml");
        let mut environment = vec![
            ("PATH", format!("{}:{path}", programs.display())),
            // pika deprecates the class that existing programs use.
            ("PYTHONWARNINGS", "ignore:BlockingConnection".to_owned()),
            ("TICKETRAIL_ENDPOINTS", dev.endpoints()),
            ("TICKETRAIL_CONTEXTS_FILE", contexts.display().to_string()),
            ("AWS_ENDPOINT_URL", aws_endpoint),
        ];
        environment.extend(AWS.map(|(name, value)| (name, value.to_owned())));
        if is_secure {
            // Of two values for one variable the later one counts.
            environment.extend(dev.exports());
        }
        let shell = Shell::start(folder.path(), &environment);
        let network: [u8; 2] = [rand::random_range(1..255), rand::random()];
        Self {
            shell,
            dev,
            folder,
            network: format!("127.{}.{}.", network[0], network[1]),
            said: Vec::new(),
            files: 0,
            _turn: turn,
        }
    }

    /// Does what a block says; what is wrong with it on an error.
    pub(super) async fn run(&mut self, block: &Block) -> Result<(), String> {
        for before in &block.notes.before {
            match before {
                Before::Press(keys) => self.dev.press(keys).await,
                Before::Command(command) => {
                    let (_, command) = self.command(command, block);
                    let (code, said) = self.shell.run(&command).await?;
                    if code != 0 {
                        return Err(format!("`{command}` before it: {code}: {said:#?}"));
                    }
                }
            }
        }
        let varies = Varies {
            numbers: block.notes.numbers_vary,
            roles: block.notes.roles_vary,
        };
        let lines = || block.text.lines().map(str::to_owned).collect::<Vec<_>>();
        match block.language.as_str() {
            "console" | "sh" => {
                for prompt in block.prompts()? {
                    self.enter(&prompt, block, varies).await?;
                }
                Ok(())
            }
            "python" => self.python(block).await,
            "go" => self.go(block).await,
            "toml" if block.notes.settings => self.settings(block),
            "text" if block.notes.banner => {
                alike(&lines(), &self.as_shown(&self.dev.banner), varies)
            }
            "text" if block.notes.said => alike(&lines(), &self.said, varies),
            language => Err(format!(
                "nobody knows how to run a block of `{language}`: mark it, see docs/page.rs"
            )),
        }
    }

    async fn enter(
        &mut self,
        prompt: &Prompt,
        block: &Block,
        varies: Varies,
    ) -> Result<(), String> {
        let (endless, command) = self.command(&prompt.command, block);
        let (code, said) = self.shell.run(&command).await?;
        let said = self.as_shown(&said);
        let first = prompt.output.iter().find(|line| !line.is_empty());
        let fails = first.is_some_and(|line| FAILURES.iter().any(|start| line.starts_with(start)));
        if !endless && fails != (code != 0) {
            return Err(format!("`{command}` ended with {code}: {said:#?}"));
        }
        if prompt.output.is_empty() {
            return Ok(());
        }
        alike(&prompt.output, &said, varies).map_err(|why| format!("`{}`: {why}", prompt.command))
    }

    /// As it is run, and whether it only ends when it is interrupted.
    fn command(&mut self, shown: &str, block: &Block) -> (bool, String) {
        let command = self.as_it_is(shown);
        if command.starts_with("ticketrail serve") {
            // It lives as long as the shell.
            self.files += 1;
            let log = self.folder.path().join(format!("serve-{}.log", self.files));
            let command = command.replacen("ticketrail", "setpriv --pdeathsig KILL ticketrail", 1);
            let command = command.split(" #").next().unwrap_or_default();
            let data = match node_of_settings(command) {
                Some(node) => format!("--data-dir machine-{node}"),
                None => String::new(),
            };
            return (false, format!("{command} {data} >{} 2>&1 &", log.display()));
        }
        let endless = block.notes.endless.as_ref();
        match endless.is_some_and(|word| command.contains(word)) {
            true => (true, format!("timeout -s INT {ENDLESS_SECONDS} {command}")),
            false => (false, command),
        }
    }

    async fn python(&mut self, block: &Block) -> Result<(), String> {
        // Pages show this name in lines of the log.
        let file = self.folder.path().join("program.py");
        fs::write(&file, self.as_it_is(&block.text)).unwrap();
        let command = format!("python -u {}", file.display());
        match &block.notes.endless {
            None => self.program(&command).await,
            Some(word) => self.program(&terminated_at(word, &command)).await,
        }
    }

    async fn go(&mut self, block: &Block) -> Result<(), String> {
        self.files += 1;
        let folder = self.folder.path().join(format!("block-{}", self.files));
        self.program(&go::block(&folder, &block.text)).await
    }

    async fn program(&mut self, command: &str) -> Result<(), String> {
        let (code, said) = self.shell.run(command).await?;
        self.said = self.as_shown(&said);
        match code {
            0 => Ok(()),
            _ => Err(format!("it ended with {code}: {:#?}", self.said)),
        }
    }

    fn settings(&mut self, block: &Block) -> Result<(), String> {
        self.files += 1;
        let file = self
            .folder
            .path()
            .join(format!("block-{}.toml", self.files));
        fs::write(&file, &block.text).unwrap();
        let read = RawConfig::read(&file);
        read.map(drop).map_err(|error| error.to_string())
    }

    fn as_it_is(&self, text: &str) -> String {
        let text = self.dev.as_it_is(text);
        let text = text.replace(SHOWN_NETWORK, &self.network);
        // Machines differ by the number of their node.
        let node = text.split("--node-id ").nth(1).unwrap_or_default();
        let node = node.split_whitespace().next().unwrap_or_default();
        let data = self.folder.path().join(format!("machine-{node}"));
        text.replace(SHOWN_DATA, &data.display().to_string())
    }

    fn as_shown(&self, lines: &[String]) -> Vec<String> {
        let folder = format!("{}/", self.folder.path().display());
        let shown = lines.iter().map(|line| {
            let line = self.dev.as_shown(line);
            let line = line.replace(&self.network, SHOWN_NETWORK);
            line.replace(&folder, "")
        });
        shown.collect()
    }
}

/// Puts scripts into `programs`, the first folder of `PATH`, which call the real tools with the page's cluster: their default addresses
/// are somebody's Redis, and Amazon. `redis-cli` prints as it does at a terminal. `aws` is Debian's, which does not read `AWS_ENDPOINT_URL`.
fn redirect_tools(programs: &Path, redis_port: u16, aws_endpoint: &str) {
    for (name, real) in [
        ("redis-cli", format!("redis-cli -p {redis_port} --no-raw")),
        ("aws", format!("/usr/bin/aws --endpoint-url {aws_endpoint}")),
    ] {
        let file = programs.join(name);
        let script = format!("#!/bin/sh\nPATH=${{PATH#*:}}\nexec {real} \"$@\"\n");
        fs::write(&file, script).unwrap();
        fs::set_permissions(file, fs::Permissions::from_mode(0o755)).unwrap();
    }
}

/// The node whose file of `ticketrail init` a command names. That file has the data folder of a real machine.
fn node_of_settings(command: &str) -> Option<&str> {
    let (_, file) = command.split_once("--config ticketrail-")?;
    Some(file.split_once(".toml")?.0)
}

fn needs_python(block: &Block) -> bool {
    let mut words = block.text.split([' ', '\n', '(']);
    block.language == "python" || words.any(|word| OF_PYTHON.contains(&word))
}

/// A command that gets SIGTERM when it has printed a word.
fn terminated_at(word: &str, command: &str) -> String {
    format!(
        ": >said.txt; {command} >>said.txt 2>&1 & worker=$!
        until grep -qF -- '{word}' said.txt || ! kill -0 $worker; do sleep 0.1; done
        kill $worker; wait $worker; code=$?; cat said.txt; (exit $code)"
    )
}
