//! Applies the `Bootstrap` command, which sets a cluster's permanent values.

use super::Answer;
use crate::command::Bootstrap;
use crate::data::digest;
use crate::data::limits;
use crate::data::outcome::{Outcome, Rejection};
use crate::state::State;

impl State {
    pub(super) fn bootstrap(&mut self, command: &Bootstrap) -> Answer {
        let wanted = (command.cluster_id, command.hash_seed);
        match self.bootstrap {
            Some(there) if there == wanted => return Ok(Outcome::Done),
            Some(_) => return Err(Rejection::AlreadyBootstrapped),
            None => {}
        }
        self.bootstrap = Some(wanted);
        self.context.version = 1;
        self.context.hash_seed = command.hash_seed;
        self.digest = digest::word(self.digest, command.hash_seed);
        let namespace = limits::DEFAULT_NAMESPACE.into();
        self.namespaces.insert(namespace, Default::default());
        Ok(Outcome::Done)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::stories::script::*;
    use crate::*;
    use std::vec;

    fn command(cluster_id: u128) -> Command {
        Command::Bootstrap(Bootstrap {
            cluster_id,
            hash_seed: SEED,
        })
    }

    #[test]
    fn happens_once() {
        let mut script = Script::empty();
        assert_eq!(script.refused(publish("q", 1)), Rejection::NotBootstrapped);
        assert_eq!(script.state.cluster_id(), None);
        assert_eq!(script.run(command(7)), Outcome::Done);
        assert_eq!(script.run(command(7)), Outcome::Done);
        assert_eq!(script.refused(command(8)), Rejection::AlreadyBootstrapped);
        assert_eq!(script.state.cluster_id(), Some(7));
        assert_eq!(script.state.version(), 1);
        let names: vec::Vec<&str> = script.state.namespaces().collect();
        assert_eq!(names, vec!["default"]);
    }
}
