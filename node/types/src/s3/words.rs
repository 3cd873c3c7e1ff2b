//! A macro for enums whose variants are words of the S3 protocol.

/// The text is not one of the type's words.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("not a valid S3 value for this field")]
pub struct UnknownWord;

/// Declares an enum with a word for each variant. It has `ALL`, `as_str`, and `FromStr`, for which upper and
/// lower case matter.
#[macro_export]
macro_rules! words {
    ($(#[$meta:meta])* $vis:vis enum $Name:ident { $($(#[$variant_meta:meta])* $Variant:ident = $word:literal,)* }) => {
        $(#[$meta])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
        $vis enum $Name { $($(#[$variant_meta])* $Variant,)* }

        impl $Name {
            $vis const ALL: &'static [Self] = &[$(Self::$Variant,)*];

            $vis fn as_str(self) -> &'static str {
                match self { $(Self::$Variant => $word,)* }
            }
        }

        impl std::str::FromStr for $Name {
            type Err = $crate::UnknownWord;

            fn from_str(text: &str) -> Result<Self, $crate::UnknownWord> {
                match text {
                    $($word => Ok(Self::$Variant),)*
                    _ => Err($crate::UnknownWord),
                }
            }
        }
    };
}
