//! The flags of `create` and `update` for queues and groups.

use clap::builder::{PossibleValue, PossibleValuesParser};
use clap::parser::ValueSource;
use clap::{Arg, ArgAction, ArgMatches, Args, Command, Error, FromArgMatches};
use ticketrail_client::QueueSettings;

use super::parts::{BackoffOptions, RetentionOptions, RetryOptions, TargetOptions};
use super::{Field, Owner, RETRY_OPTIONS, SETTINGS, Setting, Wait, Word};

/// The settings that `--help` lists first. The others follow in the order of `SETTINGS`.
const FIRST_IN_HELP: [&str; 5] = [
    "lease_duration",
    "max_deliveries",
    "dead_letter",
    "on_reject",
    "single_active_consumer",
];
/// The name of the one row of `SETTINGS` whose flag is defined in [`RetentionOptions`].
const KEEP_FOREVER: &str = "keep_forever";

/// The settings that a command line or a topology file gives.
#[derive(Debug, Clone, Default)]
pub struct QueueOptions {
    /// All values but the backoff.
    pub(crate) values: QueueSettings,
    /// The names of the settings for which a flag was given, except the backoff.
    pub(crate) named: Vec<&'static str>,
    pub(crate) retry: RetryOptions,
    pub(super) backoff: BackoffOptions,
    /// Whether `--max-messages` or `--max-bytes` was given.
    pub has_capacity: bool,
    /// The first flag for a stream's retention that was given.
    pub retention_flag: Option<&'static str>,
}

/// What `queue update` and `group update` change.
#[derive(Debug, Clone)]
pub struct QueueChanges {
    /// The settings that get a value, or are removed.
    pub settings: QueueOptions,
    /// Whether the dead-letter target is removed.
    pub no_dead_letter: bool,
    pub(super) no_backoff: bool,
}

impl QueueOptions {
    /// Whether a flag sets or removes the setting with this name.
    pub fn names(&self, name: &str) -> bool {
        debug_assert!(SETTINGS.iter().any(|setting| setting.name == name));
        self.named.contains(&name)
    }

    /// The first setting that was given as `none` or `default`, and so is absent from the resulting `values`.
    pub fn without_value(&self, values: &QueueSettings) -> Option<&'static Setting> {
        let is_named = |setting: &Setting| match setting.field {
            Field::Backoff => self.retry.retry_backoff == Some(Wait::Default),
            _ => self.names(setting.name),
        };
        let mut settings = SETTINGS.iter();
        settings.find(|setting| is_named(setting) && !setting.field.is_given(values))
    }

    /// Reads the flag of one setting, and returns whether it was given.
    fn read(&mut self, setting: &Setting, matches: &ArgMatches) -> Result<bool, Error> {
        let (name, values) = (setting.name, &mut self.values);
        Ok(match setting.field {
            Field::Backoff => {
                self.retry = RetryOptions::from_arg_matches(matches)?;
                self.backoff = BackoffOptions::from_arg_matches(matches)?;
                false
            }
            Field::Target => {
                values.dead_letter = TargetOptions::from_arg_matches(matches)?.target();
                values.dead_letter.is_some()
            }
            Field::Switch(field) => {
                let is_on = matches.value_source(name) == Some(ValueSource::CommandLine);
                (field.set)(values, is_on);
                is_on
            }
            field => {
                if let Some(text) = matches.get_one::<String>(name) {
                    field.parse(text, values).expect("clap has checked it");
                }
                matches.contains_id(name)
            }
        })
    }

    /// Adds a stream's limits, which have flags of their own but the same fields as a work queue's.
    fn with_retention(mut self, keep: RetentionOptions) -> Self {
        self.has_capacity = self.names("max_messages") || self.names("max_bytes");
        self.retention_flag = (self.names("max_age").then_some("--keep-age"))
            .or(keep.keep_bytes.map(|_| "--keep-bytes"))
            .or(keep.keep_messages.map(|_| "--keep-messages"))
            .or(keep.keep_forever.map(|_| "--keep forever"));
        if let Some(limit) = keep.keep_bytes {
            self.values.max_bytes = limit;
            self.named.push("max_bytes");
        }
        if let Some(limit) = keep.keep_messages {
            self.values.max_messages = limit;
            self.named.push("max_messages");
        }
        self
    }
}

/// Adapts a queue flag's help for group commands. Flags that groups lack are hidden but still parsed, so the cluster's error can name them.
pub fn of_a_group(arg: Arg) -> Arg {
    let id = arg.get_id().as_str();
    let has_flag = |row: &&Setting| row.name == id || row.off.is_some_and(|(flag, _)| flag == id);
    let setting = SETTINGS.iter().find(has_flag);
    if matches!(id, "keep_bytes" | "keep_messages")
        || setting.is_some_and(|row| !row.owners.contains(&Owner::Group))
    {
        return arg.hide(true);
    }
    let help = arg.get_help().map(ToString::to_string).unwrap_or_default();
    let own = setting.and_then(|row| row.group_help.filter(|_| row.name == id));
    let help = own.unwrap_or(&help).replace("a new queue", "a new group");
    arg.help(help.replace("this queue", "this group"))
}

/// Adapts a queue flag's help for policies, which have no defaults and no `none`. Other flags are hidden, as in [`of_a_group`].
pub fn of_a_policy(arg: Arg) -> Arg {
    let id = arg.get_id().as_str();
    if SETTINGS.iter().any(|row| row.name == id && !row.in_policy) {
        return arg.hide(true);
    }
    let help = arg.get_help().map(ToString::to_string).unwrap_or_default();
    let help = help.split(" [default for a new").next().unwrap_or_default();
    arg.help(help.replace(", or none", ""))
}

impl Args for QueueOptions {
    fn augment_args(command: Command) -> Command {
        let mut settings = Vec::from_iter(SETTINGS);
        settings.sort_by_key(|setting| !FIRST_IN_HELP.contains(&setting.name));
        settings.into_iter().fold(command, with_flags)
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl FromArgMatches for QueueOptions {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, Error> {
        let mut options = Self::default();
        for setting in SETTINGS {
            if options.read(setting, matches)? {
                options.named.push(setting.name);
            }
        }
        Ok(options.with_retention(RetentionOptions::from_arg_matches(matches)?))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), Error> {
        Self::from_arg_matches(matches).map(|read| *self = read)
    }
}

impl Args for QueueChanges {
    fn augment_args(command: Command) -> Command {
        let switch =
            |flag: &'static str| Arg::new(flag).long(&flag[2..]).action(ArgAction::SetTrue);
        let off = SETTINGS.iter().filter_map(|setting| {
            let (flag, help) = setting.off?;
            let arg = switch(flag).help(help).conflicts_with(setting.name);
            Some(match setting.field {
                Field::Target => {
                    arg.conflicts_with_all(["dead_letter_exchange", "dead_letter_key"])
                }
                _ => arg,
            })
        });
        let no_backoff = switch("--no-backoff")
            .help(
                "The same as --retry-backoff none, for scripts that were written for release 0.1.0",
            )
            .hide(true)
            .conflicts_with_all(["backoff", "backoff_factor", "backoff_max"])
            .conflicts_with_all(RETRY_OPTIONS);
        QueueOptions::augment_args(command)
            .args(off)
            .arg(no_backoff)
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl FromArgMatches for QueueChanges {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, Error> {
        let mut settings = QueueOptions::from_arg_matches(matches)?;
        for setting in SETTINGS {
            if setting.off.is_some_and(|(flag, _)| matches.get_flag(flag)) {
                settings.named.push(setting.name);
            }
        }
        Ok(Self {
            settings,
            no_dead_letter: matches.get_flag("--no-dead-letter"),
            no_backoff: matches.get_flag("--no-backoff"),
        })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), Error> {
        Self::from_arg_matches(matches).map(|read| *self = read)
    }
}

/// Adds the flags of one setting. The id of its main flag is its name.
fn with_flags(command: Command, setting: &Setting) -> Command {
    let (name, field) = (setting.name, setting.field);
    let arg = Arg::new(name).long(&setting.flag[2..]).help(setting.help);
    let check = move |text: &str| {
        let parsed = field.parse(text, &mut QueueSettings::default());
        parsed.map(|()| text.to_owned())
    };
    let value_name = match field {
        Field::Target => return TargetOptions::augment_args(command),
        Field::Backoff => return BackoffOptions::augment_args(RetryOptions::augment_args(command)),
        Field::Switch(_) if name == KEEP_FOREVER => return RetentionOptions::augment_args(command),
        Field::Switch(_) => return command.arg(arg.action(ArgAction::SetTrue)),
        Field::Choice(_, value_name, words) => {
            let value = |word: &Word| {
                PossibleValue::new(word.argument)
                    .alias(word.name)
                    .help(word.help)
            };
            let parser = PossibleValuesParser::new(words.iter().map(value));
            return command.arg(arg.value_name(value_name).value_parser(parser));
        }
        Field::Duration(_) | Field::DurationOrNone(_) => "DURATION",
        Field::Count(_) | Field::CountOrNever(_) | Field::Rate(_) => "N",
        Field::Size(_) => "SIZE",
    };
    command.arg(arg.value_name(value_name).value_parser(check))
}
