//! How the types of the API describe their JSON, so that the reference page is made from the code.
//!
//! [`object!`] and [`choice!`] write a struct or an enum together with its description. Both demand a
//! doc comment for every field and variant: that comment is what the reference page says of it.

use std::collections::BTreeMap;

use mucura_types::{DriveId, NodeId};

/// The JSON that a type is written as.
pub enum Shape {
    Text,
    Number,
    Bool,
    /// Any JSON; the field's meaning says which.
    Json,
    /// An object whose values are texts, under names that the caller chooses.
    TextMap,
    /// The shape, or `null`. In a request the field may also be left out.
    Optional(Box<Shape>),
    List(Box<Shape>),
    /// One of some fixed texts, each with its meaning.
    Choice(Vec<(&'static str, &'static str)>),
    Object(Object),
}

/// A JSON object with named fields.
pub struct Object {
    pub name: &'static str,
    pub about: &'static str,
    pub fields: Vec<Field>,
}

pub struct Field {
    pub name: &'static str,
    pub about: &'static str,
    pub shape: Shape,
}

/// A type that can be a field of the API.
pub trait Described {
    fn shape() -> Shape;
}

/// A type that can be a request or an answer.
pub trait DescribedObject: Described {
    /// The name of the Rust type.
    const NAME: &'static str;
    fn object() -> Object;
}

macro_rules! described_as {
    ($($type:ty => $shape:ident),+ $(,)?) => {
        $(impl Described for $type {
            fn shape() -> Shape {
                Shape::$shape
            }
        })+
    };
}

described_as! {
    String => Text,
    std::path::PathBuf => Text,
    std::net::IpAddr => Text,
    u16 => Number,
    u32 => Number,
    u64 => Number,
    i64 => Number,
    NodeId => Number,
    DriveId => Number,
    bool => Bool,
    serde_json::Value => Json,
    BTreeMap<String, String> => TextMap,
}

impl<T: Described> Described for Option<T> {
    fn shape() -> Shape {
        Shape::Optional(Box::new(T::shape()))
    }
}

impl<T: Described> Described for Vec<T> {
    fn shape() -> Shape {
        Shape::List(Box::new(T::shape()))
    }
}

/// Writes a struct with public fields that is a JSON object. A field that older nodes do not send needs `#[serde(default)]`.
macro_rules! object {
    (
        $(#[doc = $about:literal])+
        $(#[serde($($option:tt)+)])?
        pub struct $name:ident {
            $($(#[doc = $field_about:literal])+ $(#[serde($($field_option:tt)+)])? pub $field:ident: $type:ty,)*
        }
    ) => {
        $(#[doc = $about])+
        #[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
        $(#[serde($($option)+)])?
        pub struct $name {
            $($(#[doc = $field_about])+ $(#[serde($($field_option)+)])? pub $field: $type,)*
        }

        impl $crate::description::DescribedObject for $name {
            const NAME: &'static str = stringify!($name);

            fn object() -> $crate::description::Object {
                $crate::description::Object {
                    name: Self::NAME,
                    about: concat!($($about, "\n"),+),
                    fields: vec![$($crate::description::Field {
                        name: stringify!($field),
                        about: concat!($($field_about, "\n"),+),
                        shape: <$type as $crate::description::Described>::shape(),
                    }),*],
                }
            }
        }

        impl $crate::description::Described for $name {
            fn shape() -> $crate::description::Shape {
                $crate::description::Shape::Object(
                    <Self as $crate::description::DescribedObject>::object(),
                )
            }
        }
    };
}

/// Writes an enum that is one of some fixed texts in JSON.
macro_rules! choice {
    (
        $(#[doc = $about:literal])+
        pub enum $name:ident {
            $($(#[doc = $variant_about:literal])+ $variant:ident = $text:literal,)+
        }
    ) => {
        $(#[doc = $about])+
        #[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
        pub enum $name {
            $($(#[doc = $variant_about])+ #[serde(rename = $text)] $variant,)+
        }

        impl $name {
            pub const ALL: &'static [Self] = &[$(Self::$variant),+];

            /// The text that stands in JSON.
            pub const fn as_str(self) -> &'static str {
                match self {
                    $(Self::$variant => $text,)+
                }
            }
        }

        impl std::fmt::Display for $name {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.write_str(self.as_str())
            }
        }

        impl $crate::description::Described for $name {
            fn shape() -> $crate::description::Shape {
                $crate::description::Shape::Choice(vec![$(($text, concat!($($variant_about, "\n"),+))),+])
            }
        }
    };
}

pub(crate) use {choice, object};
