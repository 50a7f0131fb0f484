//! `CreateNamespace`.

use super::{Answer, check, check_name};
use crate::command::CreateNamespace;
use crate::data::outcome::Outcome;
use crate::data::row::NamespaceRow;
use crate::data::shard::ShardId;
use crate::state::State;
use crate::state::namespace::Namespace;

impl State {
    pub(super) fn create_namespace(&mut self, command: &CreateNamespace) -> Answer {
        check_name("namespace", &command.namespace)?;
        if self.has_namespace(&command.namespace) {
            return Ok(Outcome::Done);
        }
        let is_free = self.placement(&command.namespace).is_none();
        check(
            is_free && self.own_shard() == ShardId::MAIN,
            "placement",
            "be in this shard",
        )?;
        self.check_namespace_cap()?;
        self.insert_namespace(&command.namespace);
        self.catalog.note_change();
        Ok(Outcome::Done)
    }

    pub(super) fn insert_namespace(&mut self, name: &str) {
        let made = Namespace {
            row: NamespaceRow {
                created_at: self.creation_time(),
                ..NamespaceRow::default()
            },
            ..Namespace::default()
        };
        self.namespaces.insert(name.into(), made);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::stories::script::*;
    use crate::*;

    fn command(name: &str) -> Command {
        Command::CreateNamespace(CreateNamespace {
            namespace: name.into(),
        })
    }

    #[test]
    fn is_done_again_without_effect() {
        let mut script = Script::new();
        assert_eq!(script.run(command("team/a")), Outcome::Done);
        assert_eq!(script.run(command("team/a")), Outcome::Done);
        assert!(script.state.has_namespace("team/a"));
    }

    #[test]
    fn bad_names_are_refused() {
        let mut script = Script::new();
        let long = "x".repeat(256);
        for name in ["", "tr.internal", "a\nb", "a\u{85}b", long.as_str()] {
            let rejection = script.refused(command(name));
            let field = "namespace";
            assert!(matches!(rejection, Rejection::InvalidName { field: f, .. } if f == field));
        }
        let longest = "x".repeat(255);
        assert_eq!(script.run(command(&longest)), Outcome::Done);
    }
}
