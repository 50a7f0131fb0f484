//! Asks before something is done that matters.

use std::io::{self, IsTerminal, Write};

use super::Context;
use crate::failure::{Failure, Result};
use crate::show;

/// Asks at a terminal whether this is to be deleted; a script has to say so.
pub(super) async fn to_delete(context: &Context, what: String) -> Result<bool> {
    if !can_ask() {
        return Err(Failure::Usage(format!(
            "{}{what} would be deleted for good: say --yes",
            place(context)
        )));
    }
    ask(context, format!("delete {what} for good?")).await
}

/// Whether somebody is there who can answer.
pub(super) fn can_ask() -> bool {
    io::stdin().is_terminal() && show::stderr_is_terminal()
}

/// Asks a question that is answered with yes or no.
pub(super) async fn ask(context: &Context, question: String) -> Result<bool> {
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

/// Names the context, which the command line need not show.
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
