//! The part of `ticketrail topology import` that holds for later queues, too: policies, and the default queue type.
//!
//! The imported queues come with the values of their policies. They give those up only for a policy that the namespace has.

use ticketrail_client::proto::topology_change::Subject;
use ticketrail_client::proto::{
    ChangeKind, DeclaredQueue, Policy, SetPolicyRequest, SettingChange, TopologyChange,
};
use ticketrail_client::{Client, Error, Labelled, Labels, Reason};
use ticketrail_rabbitmq::{DEFAULT_TYPE_LABEL, ImportedPolicy, LeftOut, Policy as Original};

use super::import::{Outcome, STATE_VERSION_OF_RELEASE_0_4_0};

/// The refusals after which the import goes on without a policy.
const LEAVES_OUT: [Reason; 3] = [Reason::NotYet, Reason::NotAllowed, Reason::InvalidField];

impl Outcome {
    /// Sets the policies that change no existing queue. Returns the queues of those that the namespace then has, without their values.
    pub(super) async fn import_policies(
        &mut self,
        client: &Client,
        policies: Vec<ImportedPolicy>,
        dry_run: bool,
    ) -> Result<Vec<DeclaredQueue>, Error> {
        let mut queues = Vec::new();
        if policies.is_empty() {
            return Ok(queues);
        }
        let existing = match client.policies().await {
            Ok(existing) => existing,
            Err(error) if dry_run && error.is(Reason::NamespaceNotFound) => Vec::new(),
            Err(error) => {
                self.leave_out_for_later("policies", &reason_of(error)?);
                return Ok(queues);
            }
        };
        // The first policy that is left out. One with a lower priority would take over its queues.
        let mut missing: Option<(String, i64)> = None;
        for policy in policies {
            let above = missing.as_ref().filter(|(_, rank)| *rank > policy.priority);
            let rules = policy.rules.map_err(|why| why.to_string());
            let why = match (rules.and_then(|rules| lacking(rules, &existing)), above) {
                (Err(why), _) => Some(why),
                (Ok(rules), Some((name, _))) if !rules.is_empty() => {
                    Some(format!("it could reach the queues of policy `{name}`"))
                }
                (Ok(rules), _) => match self.create_policy(client, &rules, dry_run).await {
                    Ok(why) => why,
                    Err(error) => Some(reason_of(error)?),
                },
            };
            match why {
                None => queues.extend(policy.queues),
                Some(why) => {
                    self.leave_out_for_later(&format!("policy `{}`", policy.name), &why);
                    missing.get_or_insert((policy.name, policy.priority));
                }
            }
        }
        Ok(queues)
    }

    /// Gives the namespace a default queue type, unless it has one.
    pub(super) async fn import_default_type(
        &mut self,
        client: &Client,
        word: &str,
        is_new: bool,
        dry_run: bool,
    ) -> Result<(), Error> {
        let why = match set_default_type(client, word, is_new, dry_run).await {
            Ok(Ok(true)) if !is_new => {
                self.created.push(TopologyChange {
                    kind: ChangeKind::Update.into(),
                    subject: Some(Subject::NamespaceItself(true)),
                    settings: vec![SettingChange {
                        name: "default_queue_type".to_owned(),
                        before: "classic".to_owned(),
                        after: word.to_owned(),
                    }],
                    ..TopologyChange::default()
                });
                return Ok(());
            }
            Ok(Ok(_)) => return Ok(()),
            Ok(Err(why)) => why,
            Err(error) => reason_of(error)?,
        };
        self.leave_out_for_later(&format!("the default queue type `{word}`"), &why);
        Ok(())
    }

    /// Sets the rules of one policy, or returns why it does not.
    async fn create_policy(
        &mut self,
        client: &Client,
        rules: &[Policy],
        dry_run: bool,
    ) -> Result<Option<String>, Error> {
        let request = |rule: &Policy, validate_only: bool| SetPolicyRequest {
            policy: Some(rule.clone()),
            validate_only,
            ..SetPolicyRequest::default()
        };
        for rule in rules {
            let effect = match client.set_policy(request(rule, true)).await {
                // The node has checked the rule by then.
                Err(error) if dry_run && error.is(Reason::NamespaceNotFound) => continue,
                answer => answer?.effect.unwrap_or_default(),
            };
            // A limit that deletes nothing now would still delete messages later.
            if let Some(first) = effect.queues.first() {
                let name = match &first.subject {
                    Some(Subject::Queue(name)) => name.as_str(),
                    _ => "",
                };
                return Ok(Some(format!(
                    "it would change existing queues, such as `{name}`; set it with `ticketrail policy set`"
                )));
            }
        }
        for rule in rules {
            if !dry_run {
                client.set_policy(request(rule, false)).await?;
            }
            self.add(Subject::Policy(rule.name.clone()));
        }
        Ok(None)
    }

    fn leave_out_for_later(&mut self, what: &str, why: &str) {
        self.left_out
            .push(LeftOut::new(format!("{what} for later queues"), why));
    }
}

/// Whether the label is new, or why it is not set.
async fn set_default_type(
    client: &Client,
    word: &str,
    is_new: bool,
    dry_run: bool,
) -> Result<Result<bool, String>, Error> {
    if client.cluster().await?.state_machine_version <= STATE_VERSION_OF_RELEASE_0_4_0 {
        let why = "the cluster is being upgraded; afterwards, run this command again";
        return Ok(Err(why.to_owned()));
    }
    if !is_new {
        let labels = client.get_namespace(client.namespace()).await?.labels;
        match labels.get(DEFAULT_TYPE_LABEL) {
            None => {}
            Some(there) if there == word => return Ok(Ok(false)),
            Some(there) => return Ok(Err(format!("the namespace has `{there}`, and keeps it"))),
        }
    }
    if !dry_run {
        let set = Labels::from([(DEFAULT_TYPE_LABEL.to_owned(), word.to_owned())]);
        let call = client.update_labels(Labelled::Namespace, set, Vec::new());
        call.await?;
    }
    Ok(Ok(true))
}

/// Those of a policy's rules that do not exist. Fails if another rule has the name of one.
fn lacking(rules: Vec<Policy>, existing: &[Policy]) -> Result<Vec<Policy>, String> {
    let mut lacking = Vec::new();
    for rule in rules {
        match existing.iter().find(|there| there.name == rule.name) {
            None => lacking.push(rule),
            Some(there) if Original::is_same_rule(there, &rule) => {}
            Some(_) => return Err("it exists with other values, and stays as it is".to_owned()),
        }
    }
    Ok(lacking)
}

/// The text of a refusal among [`LEAVES_OUT`]. Any other error ends the import.
fn reason_of(error: Error) -> Result<String, Error> {
    match LEAVES_OUT.iter().any(|reason| error.is(*reason)) {
        true => Ok(error.message().to_owned()),
        false => Err(error),
    }
}
