//! Asks for confirmation before an action with consequences.

use std::io::{self, IsTerminal, Write};

use super::Context;
use crate::failure::{Failure, Result};
use crate::show;

/// Asks at a terminal to confirm a deletion; a script must confirm it in advance.
pub(crate) async fn to_delete(context: &Context, what: String) -> Result<bool> {
    if !can_ask() {
        return Err(Failure::Usage(format!(
            "{}{what} would be deleted permanently: add --yes",
            place(context)
        )));
    }
    ask(context, format!("delete {what} permanently?")).await
}

/// Whether the user can be prompted: both standard input and standard error are terminals.
pub(crate) fn can_ask() -> bool {
    io::stdin().is_terminal() && show::stderr_is_terminal()
}

/// Whether a person typed this command in a shell, as far as can be told. Commands that older scripts run without `--yes` ask only then.
///
/// A shell makes a typed command the leader of the foreground process group. A script's commands stay in the script's group, and a
/// command that `ssh -t` or `docker exec -t` starts leads its session. `docs/deleting.md` lists where this guess is wrong.
pub(crate) fn is_typed() -> bool {
    let Some(own) = Process::read("self").filter(|own| can_ask() && own.is_foreground_job) else {
        return false;
    };
    // sudo may give its command a terminal of its own, even in a script. So sudo itself must have been typed, too.
    let sudo = |child: &Process| Process::read(&child.parent).filter(|parent| parent.is_sudo);
    let outermost = std::iter::successors(sudo(&own), sudo).last();
    outermost.is_none_or(|sudo| sudo.is_foreground_job)
}

struct Process {
    parent: String,
    is_sudo: bool,
    /// Whether the process leads its terminal's foreground process group, without being the session leader.
    is_foreground_job: bool,
}

impl Process {
    fn read(pid: &str) -> Option<Self> {
        let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
        let (pid, rest) = stat.split_once(" (")?;
        let (name, rest) = rest.rsplit_once(") ")?;
        let fields: Vec<&str> = rest.split(' ').collect();
        let [_state, parent, group, session, _terminal, foreground, ..] = fields[..] else {
            return None;
        };
        Some(Self {
            parent: parent.to_owned(),
            is_sudo: matches!(name, "sudo" | "sudo-rs"),
            is_foreground_job: pid == group && pid == foreground && pid != session,
        })
    }
}

/// Asks a question that is answered with yes or no.
pub(crate) async fn ask(context: &Context, question: String) -> Result<bool> {
    let question = place(context) + &question;
    let answer = tokio::task::spawn_blocking(move || {
        write!(io::stderr().lock(), "{question} [y/N] ")?;
        let mut answer = String::new();
        io::stdin().read_line(&mut answer)?;
        io::Result::Ok(answer)
    });
    let answer = answer
        .await
        .map_err(|error| Failure::local("asking", error))?;
    Ok(is_yes(&answer?))
}

/// A prefix for prompts that names the context in use, which the command line may not show. Empty without a context.
fn place(context: &Context) -> String {
    let name = context.global.context.as_ref();
    name.map_or_else(String::new, |name| format!("in the context `{name}`: "))
}

fn is_yes(answer: &str) -> bool {
    let answer = answer.trim();
    ["y", "yes"]
        .iter()
        .any(|yes| answer.eq_ignore_ascii_case(yes))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_yes_is_one() {
        assert!(is_yes("y\n") && is_yes(" Yes\n"));
        assert!(!is_yes("\n") && !is_yes("no\n") && !is_yes("yesterday\n"));
    }
}
