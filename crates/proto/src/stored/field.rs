//! Generates both directions of a conversion from one list of fields.

use std::sync::Arc;

use bytes::Bytes;

use super::error::DecodeError;

pub(super) type Decoded<T> = Result<T, DecodeError>;

/// A value of the core that is stored in a protobuf field of the type `S`.
pub(super) trait Field<S>: Sized {
    fn to_stored(&self) -> S;

    /// `field` is the name that an error gives, as `Message.field`.
    fn from_stored(stored: S, field: &'static str) -> Decoded<Self>;
}

/// Converts a whole protobuf message, whose errors name its own fields.
pub(super) fn from_message<S, T: Field<S>>(message: S) -> Decoded<T> {
    T::from_stored(message, std::any::type_name::<S>())
}

/// Implements [`Field`]. One call takes several lines of the same form, and needs `Decoded`, `Field` and `store` in scope.
///
/// | form | stored as |
/// | --- | --- |
/// | `struct A => store::B { x, y => y_ms }` | a message; `=>` gives a field's stored name where that differs |
/// | `oneof A => store::m::B { X, Y => Z }` | a oneof, whose variants have one value each |
/// | `enum A => store::B { X, Y => Z }` | an enum; an unknown number is out of range, and so is `Unspecified` unless it is listed |
/// | `required A => store::B; …` | an `Option<store::B>` that must be there; `struct` and `oneof` include this |
/// | `newtype u64: A, B` | the number inside |
/// | `unchanged A, B` | itself |
///
/// A list must name every field or variant of both types, or it does not compile. Fields are decoded in its order.
/// An error names the stored field, unless `as "name"` follows the stored type.
macro_rules! convert {
    ($(struct $core:ident => store::$stored:ident $(as $name:literal)? {
        $($field:ident $(=> $renamed:ident)?),+ $(,)?
    })+) => {$(
        impl Field<store::$stored> for $core {
            fn to_stored(&self) -> store::$stored {
                $(let $field = Field::to_stored(&self.$field);)+
                store::$stored { $($($renamed:)? $field),+ }
            }

            fn from_stored(stored: store::$stored, _: &'static str) -> Decoded<Self> {
                let store::$stored { $($($renamed:)? $field),+ } = stored;
                Ok(Self {$(
                    $field: Field::from_stored($field, concat!(
                        stringify!($stored),
                        ".",
                        convert!(@first $([stringify!($renamed)])? [stringify!($field)])
                    ))?,
                )+})
            }
        }
        convert! { required $core => store::$stored $(as $name)? }
    )+};

    ($(oneof $core:ident => store::$module:ident::$stored:ident {
        $($variant:ident $(=> $renamed:ident)?),+ $(,)?
    })+) => {$(
        impl Field<store::$module::$stored> for $core {
            fn to_stored(&self) -> store::$module::$stored {
                use store::$module::$stored as Stored;
                match self {$(
                    Self::$variant(it) => {
                        let it = Field::to_stored(it);
                        convert!(@first $([Stored::$renamed(it)])? [Stored::$variant(it)])
                    }
                )+}
            }

            fn from_stored(stored: store::$module::$stored, field: &'static str) -> Decoded<Self> {
                use store::$module::$stored as Stored;
                match stored {$(
                    convert!(@first $([Stored::$renamed(it)])? [Stored::$variant(it)]) => {
                        Field::from_stored(it, field).map(Self::$variant)
                    }
                )+}
            }
        }
        convert! { required $core => store::$module::$stored }
    )+};

    ($(enum $core:ident => store::$stored:ident $(as $name:literal)? {
        $($variant:ident $(=> $renamed:ident)?),+ $(,)?
    })+) => {$(
        impl Field<i32> for $core {
            fn to_stored(&self) -> i32 {
                use store::$stored as Stored;
                i32::from(match self {$(
                    Self::$variant => convert!(@first $([Stored::$renamed])? [Stored::$variant]),
                )+})
            }

            #[allow(unreachable_patterns, reason = "the list may have `Unspecified`")]
            fn from_stored(stored: i32, _field: &'static str) -> Decoded<Self> {
                use store::$stored as Stored;
                let field = convert!(@first $([$name])? [_field]);
                match Stored::try_from(stored) {
                    $(Ok(convert!(@first $([Stored::$renamed])? [Stored::$variant])) => {
                        Ok(Self::$variant)
                    })+
                    Ok(Stored::Unspecified) | Err(_) => {
                        Err($crate::stored::DecodeError::OutOfRange { field })
                    }
                }
            }
        }
    )+};

    ($(required $core:ident => $stored:ty $(as $name:literal)?);+) => {$(
        impl Field<Option<$stored>> for $core {
            fn to_stored(&self) -> Option<$stored> {
                Some(Field::to_stored(self))
            }

            fn from_stored(stored: Option<$stored>, _field: &'static str) -> Decoded<Self> {
                let field = convert!(@first $([$name])? [_field]);
                Field::from_stored($crate::stored::error::required(stored, field)?, field)
            }
        }
    )+};

    (newtype $inner:ty: $($core:ident),+ $(,)?) => {$(
        impl<S> Field<S> for $core where $inner: Field<S> {
            fn to_stored(&self) -> S {
                Field::to_stored(&self.0)
            }

            fn from_stored(stored: S, field: &'static str) -> Decoded<Self> {
                <$inner>::from_stored(stored, field).map(Self)
            }
        }
    )+};

    (unchanged $($core:ty),+) => {$(
        impl Field<$core> for $core {
            fn to_stored(&self) -> Self {
                Clone::clone(self)
            }

            fn from_stored(stored: Self, _: &'static str) -> Decoded<Self> {
                Ok(stored)
            }
        }
    )+};

    // The optional part of a line if it is given, else the default that follows it.
    (@first [$($first:tt)+] $($default:tt)?) => { $($first)+ };
}
pub(super) use convert;

convert! { unchanged bool, i32, i64, u32, u64, String }

impl<S, T: Field<S>> Field<Option<S>> for Option<T> {
    fn to_stored(&self) -> Option<S> {
        self.as_ref().map(T::to_stored)
    }

    fn from_stored(stored: Option<S>, field: &'static str) -> Decoded<Self> {
        stored.map(|it| T::from_stored(it, field)).transpose()
    }
}

impl<S, T: Field<S>> Field<Vec<S>> for Vec<T> {
    fn to_stored(&self) -> Vec<S> {
        self.iter().map(T::to_stored).collect()
    }

    fn from_stored(stored: Vec<S>, field: &'static str) -> Decoded<Self> {
        // The state keeps some of these lists, and `collect` would leave spare capacity.
        let mut all = Vec::with_capacity(stored.len());
        for it in stored {
            all.push(T::from_stored(it, field)?);
        }
        Ok(all)
    }
}

impl<S, T: Field<S>> Field<S> for Box<T> {
    fn to_stored(&self) -> S {
        T::to_stored(self)
    }

    fn from_stored(stored: S, field: &'static str) -> Decoded<Self> {
        T::from_stored(stored, field).map(Box::new)
    }
}

impl<S, T: Field<S>> Field<S> for Arc<T> {
    fn to_stored(&self) -> S {
        T::to_stored(self)
    }

    fn from_stored(stored: S, field: &'static str) -> Decoded<Self> {
        T::from_stored(stored, field).map(Arc::new)
    }
}

/// Decoding copies bytes, here and below: a slice would keep its whole entry in memory.
impl Field<Bytes> for Vec<u8> {
    fn to_stored(&self) -> Bytes {
        Bytes::copy_from_slice(self)
    }

    fn from_stored(stored: Bytes, _: &'static str) -> Decoded<Self> {
        Ok(stored.to_vec())
    }
}

impl Field<Bytes> for Arc<[u8]> {
    fn to_stored(&self) -> Bytes {
        Bytes::from_owner(self.clone())
    }

    fn from_stored(stored: Bytes, _: &'static str) -> Decoded<Self> {
        Ok(stored[..].into())
    }
}

impl Field<String> for Arc<str> {
    fn to_stored(&self) -> String {
        self.to_string()
    }

    fn from_stored(stored: String, _: &'static str) -> Decoded<Self> {
        Ok(stored.into())
    }
}
