//! Random users and quotas, who sends the other commands, and what is audited.

use ticketrail_core::command::*;
use ticketrail_core::*;

use super::Generator;

impl Generator {
    /// Gives the commands of an entry their users, and one of them an act. Now and then it adds a command.
    pub(super) fn add_users(&mut self, entry: &mut Entry) {
        for command in &mut entry.commands {
            let user = UserId(self.random.pick(&[1, 1, 1, 1, 1, 0, 2]));
            match command {
                Command::AttachConsumer(c) => c.user = user,
                Command::OpenProducer(c) => {
                    (c.user, c.may_take_over) = (user, self.random.one_in(3));
                }
                Command::Publish(c) => c.producer.iter_mut().for_each(|claim| claim.user = user),
                _ => {}
            }
        }
        if self.random.one_in(4) {
            entry.commands.push(self.users());
        }
        if self.random.one_in(4) {
            let act = Act {
                user: self.user(),
                name: self.queue(),
                detail: "é".repeat(self.number(300).min(1_000) as usize),
                ..Act::default()
            };
            entry.acts.push((self.number32(3), act));
        }
    }

    fn users(&mut self) -> Command {
        match self.random.below(12) {
            0 | 1 => Command::CreateUser(CreateUser {
                name: self.user(),
                description: self.queue(),
                permissions: self.permissions(),
                secret: self.random.one_in(2).then(|| self.secret()),
                max_connections: self.number32(3),
                home: String::new(),
                key: self.number(3).into(),
            }),
            2..=4 => Command::UpdateUser(UpdateUser {
                name: self.user(),
                description: self.random.one_in(4).then(|| self.queue()),
                disabled: self.random.one_in(4).then(|| self.random.one_in(2)),
                max_connections: self.random.one_in(4).then(|| self.number32(3)),
                home: self.random.one_in(4).then(|| self.namespace()),
                replace_permissions: self.random.one_in(4),
                disallow: self.permissions(),
                allow: self.permissions(),
            }),
            5 | 6 => Command::AddSecret(AddSecret {
                user: self.user(),
                secret: self.secret(),
                end_others_after_ms: self.random.one_in(3).then(|| self.number(3_000)),
            }),
            7 => Command::EndSecret(EndSecret {
                user: self.user(),
                secret: SecretId(self.number(6)),
                after_ms: self.number(3_000),
            }),
            8 => Command::DeleteUser(DeleteUser { name: self.user() }),
            9 | 10 => Command::SetQuota(SetQuota {
                namespace: self.namespace(),
                max_queues: self.limit(6),
                max_bytes: self.limit(100_000),
                max_routes: self.limit(10),
                max_deduplication_ids: None,
            }),
            _ => Command::Note,
        }
    }

    fn user(&mut self) -> String {
        let names = [ANONYMOUS, "ann", "ann", "bob", "bob", "", "a:b"];
        self.random.pick(&names).into()
    }

    fn permissions(&mut self) -> Vec<Permission> {
        let count = self.random.below(3);
        let one = |_| {
            let mut permission = Permission::everywhere(self.random.pick(&Right::ALL));
            if self.random.one_in(3) {
                permission.name = self.queue();
                permission.group = self.random.pick(&["", "", "g*"]).into();
            }
            permission
        };
        (0..count).map(one).collect()
    }

    fn secret(&mut self) -> NewSecret {
        NewSecret {
            id: SecretId(self.number(6)),
            kind: SecretKind(self.number32(5)),
            verifier: self.queue().into(),
            valid_for_ms: self.random.one_in(3).then(|| self.number(5_000)),
            made_with: self.random.one_in(4).then(|| SecretId(self.number(6))),
        }
    }

    /// A change that keeps, removes or sets a limit.
    fn limit(&mut self, usual: u64) -> Option<u64> {
        let limits = [None, Some(0), Some(self.number(usual))];
        self.random.pick(&limits)
    }
}
