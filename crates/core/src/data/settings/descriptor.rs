//! The columns of the table of settings, and the macro that declares the types from its rows.

use core::ops::RangeInclusive;

use super::{
    DeadLetter, Deduplication, OnKeyFailure, OnReject, Overflow, QueueKind, Rate, RetryBackoff,
};

/// The description of one setting, from which all layers of a node take its names and rules.
#[derive(Clone, Copy, Debug)]
pub struct Descriptor {
    /// The name of the field, such as `lease_ms`. It is hashed into the state digest, so it must never change.
    pub name: &'static str,
    /// The field in a rejection: `settings.lease_ms`.
    pub path: &'static str,
    /// The name in the public proto: `lease_duration`.
    pub public_name: &'static str,
    /// The field in a client's error: `settings.lease_duration`.
    pub public_path: &'static str,
    /// `public_path` in backticks.
    pub quoted_path: &'static str,
    /// The kinds of queue for which this setting may have a non-default value.
    pub roles: &'static [Role],
    /// The first state version in which this setting may have a non-default value.
    pub since: u32,
    /// The unit and the bounds.
    pub form: Form,
}

/// The three kinds of object that have settings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// A work queue.
    WorkQueue,
    /// A stream.
    Stream,
    /// A consumer group of a stream.
    Group,
}

impl From<QueueKind> for Role {
    fn from(kind: QueueKind) -> Self {
        match kind {
            QueueKind::Work => Self::WorkQueue,
            QueueKind::Stream => Self::Stream,
        }
    }
}

/// The kind of value that a setting has. All but `Custom` are *scalar*: shared code checks, converts and prints them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Form {
    /// A duration in milliseconds.
    Duration(Bounds),
    /// A number of things.
    Count(Bounds),
    /// A size in bytes.
    Bytes(Bounds),
    /// On or off.
    Flag,
    /// A value that each layer checks, converts and prints with dedicated code.
    Custom,
}

impl Form {
    /// The bounds of a scalar. A flag that is on counts as 1.
    #[must_use]
    pub fn bounds(self) -> Option<Bounds> {
        match self {
            Self::Duration(bounds) | Self::Count(bounds) | Self::Bytes(bounds) => Some(bounds),
            Self::Flag => Some(within(1, 1, "be on or off")),
            Self::Custom => None,
        }
    }
}

/// The valid values of a scalar.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bounds {
    /// The smallest value.
    pub min: u64,
    /// The largest value.
    pub max: u64,
    /// The text that follows "must" in the rejection of an out-of-bounds value. It is hashed into the state digest.
    pub(crate) must: &'static str,
}

impl Bounds {
    /// The bounds as a range.
    #[must_use]
    pub fn range(self) -> RangeInclusive<u64> {
        self.min..=self.max
    }
}

pub(super) const fn within(min: u64, max: u64, must: &'static str) -> Bounds {
    Bounds { min, max, must }
}

/// The type of a setting's field. Only the types of scalars convert to a number and back.
pub(super) trait FieldType: Sized {
    fn number(&self) -> Option<u64> {
        None
    }

    fn from_number(_: u64) -> Option<Self> {
        None
    }
}

impl FieldType for u64 {
    fn number(&self) -> Option<u64> {
        Some(*self)
    }

    fn from_number(number: u64) -> Option<Self> {
        Some(number)
    }
}

impl FieldType for Option<u64> {
    fn number(&self) -> Option<u64> {
        *self
    }

    fn from_number(number: u64) -> Option<Self> {
        Some(Some(number))
    }
}

impl FieldType for bool {
    fn number(&self) -> Option<u64> {
        self.then_some(1)
    }

    fn from_number(number: u64) -> Option<Self> {
        Some(number != 0)
    }
}

impl FieldType for Option<u32> {}
impl FieldType for Option<RetryBackoff> {}
impl FieldType for Option<DeadLetter> {}
impl FieldType for Option<Rate> {}
impl FieldType for OnReject {}
impl FieldType for Overflow {}
impl FieldType for OnKeyFailure {}
impl FieldType for Deduplication {}

/// Declares `QueueSettings`, `QueueChanges` and `Setting` with one member for each row, and the methods that must name every field.
macro_rules! queue_settings {
    ($(
        $(#[$doc:meta])*
        $setting:ident($field:ident: $type:ty = $default:expr),
        public_name: $public:literal, roles: $roles:expr, since: $since:expr,
        form: $form:expr;
    )*) => {
        /// Settings of a work queue, a stream or a consumer group.
        ///
        /// `max_age_ms`, `max_messages` and `max_bytes` are the retention of a stream; without any of them it keeps its messages for ever.
        /// A group has the kind `Work`. A setting must keep its default unless the queue's role is in its [`Descriptor::roles`]. `on_key_failure` and
        /// later settings must also keep their defaults until the state reaches their version; their errors are reported last, in field order.
        #[derive(Clone, Debug, PartialEq, Eq)]
        pub struct QueueSettings {
            /// The kind of queue; it never changes.
            pub kind: QueueKind,
            $($(#[$doc])* pub $field: $type,)*
        }

        impl Default for QueueSettings {
            fn default() -> Self {
                Self { kind: QueueKind::Work, $($field: $default,)* }
            }
        }

        /// A change of settings: `None` leaves a setting as it is.
        #[derive(Clone, Debug, Default, PartialEq, Eq)]
        pub struct QueueChanges {
            $(
                #[doc = concat!("See [`QueueSettings::", stringify!($field), "`].")]
                pub $field: Option<$type>,
            )*
        }

        /// One of the [`QueueSettings`] that can change.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Setting {
            $($(#[$doc])* $setting,)*
        }

        impl Setting {
            /// All settings, in the order of the fields.
            pub const ALL: &[Self] = &[$(Self::$setting),*];

            /// The setting's row in the table.
            #[must_use]
            pub fn descriptor(self) -> &'static Descriptor {
                const ROWS: &[Descriptor] = &[$(Descriptor {
                    name: stringify!($field),
                    path: concat!("settings.", stringify!($field)),
                    public_name: $public,
                    public_path: concat!("settings.", $public),
                    quoted_path: concat!("`settings.", $public, "`"),
                    roles: &$roles,
                    since: $since,
                    form: $form,
                }),*];
                &ROWS[self as usize]
            }
        }

        impl QueueSettings {
            /// The value of a scalar; none if it is absent or off.
            #[must_use]
            pub fn number(&self, setting: Setting) -> Option<u64> {
                match setting {
                    $(Setting::$setting => self.$field.number(),)*
                }
            }

            /// Sets a scalar. `None` restores its default.
            pub fn set_number(&mut self, setting: Setting, number: Option<u64>) {
                match setting {
                    $(Setting::$setting => self.$field = number.and_then(FieldType::from_number).unwrap_or($default),)*
                }
            }

            /// These settings with the changes applied.
            #[must_use]
            pub fn changed(&self, changes: &QueueChanges) -> Self {
                Self { kind: self.kind, $($field: changes.$field.as_ref().unwrap_or(&self.$field).clone(),)* }
            }

            /// Whether both have exactly the same value of the setting.
            #[must_use]
            pub fn has_same(&self, setting: Setting, other: &Self) -> bool {
                match setting {
                    $(Setting::$setting => self.$field == other.$field,)*
                }
            }
        }

        impl QueueChanges {
            /// Whether the setting gets a new value.
            #[must_use]
            pub fn contains(&self, setting: Setting) -> bool {
                match setting {
                    $(Setting::$setting => self.$field.is_some(),)*
                }
            }

            /// Adds a change of the setting to the value that it has in `values`.
            pub fn insert(&mut self, setting: Setting, values: &QueueSettings) {
                match setting {
                    $(Setting::$setting => self.$field = Some(Clone::clone(&values.$field)),)*
                }
            }
        }
    };
}
pub(super) use queue_settings;
