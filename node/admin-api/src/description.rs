//! The macros that declare the types of the API.
//!
//! [`object!`] and [`choice!`] require a doc comment on every field and variant, because these comments are the
//! descriptions in the OpenAPI document.

/// A type that can be a request or a response.
pub trait DescribedObject: schemars::JsonSchema {
    /// The name of the Rust type.
    const NAME: &'static str;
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
        #[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize, schemars::JsonSchema)]
        $(#[serde($($option)+)])?
        pub struct $name {
            $($(#[doc = $field_about])+ $(#[serde($($field_option)+)])? pub $field: $type,)*
        }

        impl $crate::description::DescribedObject for $name {
            const NAME: &'static str = stringify!($name);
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
        #[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize, schemars::JsonSchema)]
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
    };
}

pub(crate) use {choice, object};
