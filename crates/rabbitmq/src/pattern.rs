//! RabbitMQ's regular expressions for names. They are Perl's, and policies often use a lookahead such as `^(?!amq\.)`.

use fancy_regex::{Expr, Regex, RegexBuilder};

/// These bound the time and the memory that a pattern can take.
const BACKTRACKS_MAX: usize = 10_000;
const COMPILED_BYTES_MAX: usize = 1 << 20;
/// The engine counts only backtracks, so these bound the steps between two of them, and the steps of a whole match.
const PASS_STEPS_MAX: usize = 5_000;
const MATCH_STEPS_MAX: usize = 2_000_000;
/// The count assumed for `*` and `+`, which the end of the name stops.
const OPEN_REPEATS: usize = 16;

/// A regular expression that may match anywhere in a name.
#[derive(Debug)]
pub struct Pattern(Regex);

/// A pattern is invalid, or takes too much work.
#[derive(Debug, thiserror::Error)]
#[error("the regular expression cannot be used: {0}")]
pub struct BadPattern(String);

impl Pattern {
    /// Compiles a pattern.
    ///
    /// # Errors
    /// It is invalid or too large.
    pub fn new(text: &str) -> Result<Self, BadPattern> {
        let tree = Expr::parse_tree(text).map_err(|error| BadPattern(error.to_string()))?;
        let pass = steps(&tree.expr);
        if pass > PASS_STEPS_MAX {
            let why = "it repeats too much; use smaller counts, fewer nested repeats, and no calls of groups";
            return Err(BadPattern(why.to_owned()));
        }
        RegexBuilder::new(text)
            .backtrack_limit(BACKTRACKS_MAX.min(MATCH_STEPS_MAX / pass))
            .delegate_size_limit(COMPILED_BYTES_MAX)
            .build()
            .map(Self)
            .map_err(|error| BadPattern(error.to_string()))
    }

    /// Whether the pattern matches a part of `name`.
    ///
    /// # Errors
    /// It backtracks too often.
    pub fn matches(&self, name: &str) -> Result<bool, BadPattern> {
        let found = self.0.is_match(name);
        found.map_err(|error| BadPattern(error.to_string()))
    }
}

/// Estimates the steps of one pass through `expr`, at least one. Nested repeats multiply. The parser bounds the depth.
fn steps(expr: &Expr) -> usize {
    let count = match expr {
        Expr::Concat(parts) | Expr::Alt(parts) => {
            parts.iter().map(steps).fold(0, usize::saturating_add)
        }
        Expr::Group(child) => steps(child).saturating_add(1),
        Expr::AtomicGroup(child) | Expr::LookAround(child, _) => steps(child).saturating_add(1),
        // Their work does not show in the tree.
        Expr::SubroutineCall(_) | Expr::Absent(_) => usize::MAX,
        Expr::Repeat { child, lo, hi, .. } => {
            let most = if *hi == usize::MAX { OPEN_REPEATS } else { *hi };
            steps(child).saturating_mul(most.max(*lo))
        }
        Expr::Conditional {
            condition,
            true_branch,
            false_branch,
        } => steps(condition)
            .saturating_add(steps(true_branch))
            .saturating_add(steps(false_branch)),
        _ => 1,
    };
    count.max(1)
}
