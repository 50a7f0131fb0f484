//! The declaration of an exchange.

use ticketrail_api::v1::{self, ExchangeSettings, ExchangeType};

use crate::declaration::{
    self, Arguments, Labels, Translation, check_same, has_flag, set_flag, text,
};
use crate::error::{Inequivalent, Refusal};

pub(crate) const ALTERNATE: &str = "alternate-exchange";
/// The type of the delayed-message plugin. The argument [`DELAYED_TYPE`] says how it routes.
const DELAYED: &str = "x-delayed-message";
const DELAYED_TYPE: &str = "x-delayed-type";

const DELAYED_LABEL: &str = "tr.amqp.delayed";
const INTERNAL_LABEL: &str = "tr.amqp.internal";

/// An exchange as a client of RabbitMQ declares it.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Exchange {
    /// Its type, such as `topic`.
    pub kind: String,
    /// Only compared: every exchange survives a restart.
    pub durable: bool,
    /// It is deleted with its last binding.
    pub auto_delete: bool,
    /// AMQP clients may not publish to it.
    pub internal: bool,
    /// Its arguments.
    pub arguments: Arguments,
}

impl Exchange {
    /// The names of the [built-in](Self::built_in) exchanges.
    pub const BUILT_IN: [&str; 5] = [
        "amq.direct",
        "amq.fanout",
        "amq.headers",
        "amq.match",
        "amq.topic",
    ];

    /// The declaration that made an exchange. If AMQP did not declare it, a declaration that fits its settings.
    #[must_use]
    pub fn of(exchange: &v1::Exchange) -> Self {
        let (settings, labels) = (
            exchange.settings.clone().unwrap_or_default(),
            &exchange.labels,
        );
        let (durable, auto_delete, arguments) =
            declaration::from_labels(labels).unwrap_or_else(|| {
                let mut arguments = Arguments::new();
                if !settings.alternate_exchange.is_empty() {
                    let alternate = settings.alternate_exchange.as_str();
                    arguments.insert(ALTERNATE.to_owned(), alternate.into());
                }
                (true, settings.auto_delete, arguments)
            });
        let kind = match Self::is_delayed(labels) {
            true => DELAYED,
            false => settings.r#type().word(),
        };
        Self {
            kind: kind.to_owned(),
            durable,
            auto_delete,
            internal: Self::is_internal(labels),
            arguments,
        }
    }

    /// The exchange of this name that each virtual host of RabbitMQ has, such as `amq.topic`.
    #[must_use]
    pub fn built_in(name: &str) -> Option<Self> {
        let kind = match name.strip_prefix("amq.")? {
            kind @ ("direct" | "fanout" | "topic" | "headers") => kind,
            "match" => "headers",
            _ => return None,
        };
        Some(Self {
            kind: kind.to_owned(),
            durable: true,
            ..Self::default()
        })
    }

    /// Whether the exchange with these labels delays messages by their header `x-delay`.
    #[must_use]
    pub fn is_delayed(labels: &Labels) -> bool {
        has_flag(labels, DELAYED_LABEL)
    }

    /// Whether the exchange with these labels refuses the publishes of AMQP clients.
    #[must_use]
    pub fn is_internal(labels: &Labels) -> bool {
        has_flag(labels, INTERNAL_LABEL)
    }

    /// What to create for this declaration.
    ///
    /// # Errors
    /// The type is unknown, or an argument is invalid.
    pub fn translate(&self) -> Result<Translation<ExchangeSettings>, Refusal> {
        let is_delayed = self.kind == DELAYED;
        let alternate = text(&self.arguments, ALTERNATE)?;
        if alternate == Some("") {
            let why = "the default exchange cannot be an alternate; name another, or leave the argument out";
            return Err(Refusal::unsupported(ALTERNATE, why));
        }
        let settings = ExchangeSettings {
            r#type: self.routing_type()?.into(),
            alternate_exchange: alternate.unwrap_or_default().to_owned(),
            auto_delete: self.auto_delete,
            rabbitmq_rules: true,
        };
        let mut labels = declaration::to_labels(self.durable, self.auto_delete, &self.arguments);
        set_flag(&mut labels, DELAYED_LABEL, is_delayed);
        set_flag(&mut labels, INTERNAL_LABEL, self.internal);
        let is_known = |name: &str| name == ALTERNATE || (is_delayed && name == DELAYED_TYPE);
        let ignored = self.arguments.keys().filter(|name| !is_known(name));
        Ok(Translation {
            settings,
            labels,
            ignored: ignored.cloned().collect(),
        })
    }

    /// Checks that this declaration fits an existing exchange. One that AMQP did not declare fits unless it lacks something that this
    /// declaration asks for.
    ///
    /// # Errors
    /// The first flag or argument that differs.
    pub fn check_fits(
        &self,
        settings: &ExchangeSettings,
        labels: &Labels,
    ) -> Result<(), Inequivalent> {
        let routing_type = settings.r#type().word();
        if Self::is_delayed(labels) {
            Inequivalent::check("type", &*self.kind, DELAYED)?;
            let received = self.arguments.get(DELAYED_TYPE).cloned();
            Inequivalent::check(DELAYED_TYPE, received, Some(routing_type.into()))?;
        } else {
            Inequivalent::check("type", &*self.kind, routing_type)?;
        }
        Inequivalent::check("internal", self.internal, Self::is_internal(labels))?;
        if let Some((durable, auto_delete, arguments)) = declaration::from_labels(labels) {
            Inequivalent::check("durable", self.durable, durable)?;
            Inequivalent::check("auto_delete", self.auto_delete, auto_delete)?;
            return check_same(ALTERNATE, &self.arguments, &arguments);
        }
        if self.auto_delete {
            Inequivalent::check("auto_delete", true, settings.auto_delete)?;
        }
        self.arguments.get(ALTERNATE).map_or(Ok(()), |received| {
            Inequivalent::check(
                ALTERNATE,
                received.clone(),
                settings.alternate_exchange.as_str().into(),
            )
        })
    }

    /// The first flag or argument by which an existing exchange behaves unlike an imported one.
    #[must_use]
    pub fn difference(
        imported: &v1::DeclaredExchange,
        existing: &v1::Exchange,
    ) -> Option<&'static str> {
        let (wanted, current) = (imported.settings.as_ref()?, existing.settings.as_ref()?);
        let label_differs =
            |key| has_flag(&imported.labels, key) != has_flag(&existing.labels, key);
        let all = [
            (
                "type",
                wanted.r#type != current.r#type || label_differs(DELAYED_LABEL),
            ),
            ("internal", label_differs(INTERNAL_LABEL)),
            ("auto_delete", wanted.auto_delete != current.auto_delete),
            (
                ALTERNATE,
                wanted.alternate_exchange != current.alternate_exchange,
            ),
        ];
        all.into_iter()
            .find_map(|(name, differs)| differs.then_some(name))
    }

    fn routing_type(&self) -> Result<ExchangeType, Refusal> {
        let (name, word) = if self.kind == DELAYED {
            let missing = || {
                Refusal::invalid(
                    DELAYED_TYPE,
                    "a delayed-message exchange needs it, such as `direct`",
                )
            };
            (
                DELAYED_TYPE,
                text(&self.arguments, DELAYED_TYPE)?.ok_or_else(missing)?,
            )
        } else {
            ("type", self.kind.as_str())
        };
        ExchangeType::from_word(word).ok_or_else(|| {
            let known: Vec<_> = ExchangeType::all().map(ExchangeType::word).collect();
            let known = known.join(", ");
            Refusal::unsupported(
                name,
                format!("unknown exchange type '{word}'; use one of {known}"),
            )
        })
    }
}
