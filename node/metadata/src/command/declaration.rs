//! The macros with which commands are declared, and the traits that they implement.

use std::fmt::Debug;
use std::marker::PhantomData;

use mucura_types::NodeId;

use super::Command;
use crate::decide::Decided;
use crate::overlay::Overlay;
use crate::record::Origin;
use crate::reply::Reply;
use crate::reply_type::{Accepted, ReplyType};
use crate::site_clock::Stamps;

/// A command whose reply type is known at compile time.
pub trait TypedCommand: Into<Command> {
    type Reply: ReplyType;
}

/// A caller that sends commands of several kinds learns only that each was accepted.
impl TypedCommand for Command {
    type Reply = Accepted;
}

/// Any of the commands whose reply type is `R`.
pub struct Returning<R>(Command, PhantomData<fn() -> R>);

impl<R> Returning<R> {
    pub fn new(command: impl TypedCommand<Reply = R>) -> Self {
        Self(command.into(), PhantomData)
    }
}

impl<R> From<Returning<R>> for Command {
    fn from(returning: Returning<R>) -> Self {
        returning.0
    }
}

impl<R: ReplyType> TypedCommand for Returning<R> {
    type Reply = R;
}

/// What a command is executed with.
pub(crate) struct Execution<'a> {
    pub(crate) origin: &'a Origin,
    pub(crate) stamps: &'a mut Stamps,
    pub(crate) rows: &'a Overlay<'a>,
}

/// The parts of a declaration that never change once they are released.
#[derive(Clone, Copy)]
pub(super) struct Kind {
    pub(super) number: u32,
    pub(super) name: &'static str,
    pub(super) since: u32,
}

/// What [`commands`] declares about one command.
pub(super) trait Declared: Debug {
    fn kind(&self) -> Kind;

    fn decide(&self, execution: &mut Execution<'_>) -> Decided<Reply>;

    fn since(&self) -> u32 {
        self.kind().since
    }

    fn stores_data(&self) -> bool {
        false
    }

    fn sender(&self) -> Option<NodeId> {
        None
    }
}

/// Declares the commands of one domain. Each entry names a struct and gives, in this order:
///
/// - `number`: the wire number, which is unique among all domains and never changes.
/// - `since`: the lowest format version that may carry the command.
/// - `reply`: the [`ReplyType`] that `decide` returns and the caller gets.
/// - `content_since` (optional): the lowest format version that may carry this value of the command, if it
///   contains an enum that gets new variants.
/// - `stores_data` (optional): see [`Command::stores_data`].
/// - `sender` (optional): the field that names the only node that may send the command.
/// - `decide`: executes the command.
macro_rules! commands {
    (pub enum $domain:ident {$(
        $name:ident {
            number: $number:literal, since: $since:literal, reply: $reply:ty,
            $(content_since: $content_since:expr,)?
            $(stores_data: $stores_data:literal,)?
            $(sender: $sender:ident,)?
            decide: $decide:expr,
        }
    )+}) => {
        /// The commands of one domain.
        #[derive(Clone, Debug, PartialEq)]
        #[allow(clippy::large_enum_variant, reason = "the large commands are the frequent ones")]
        pub enum $domain {
            $($name($name),)+
        }

        const _: () = {
            use serde::de::SeqAccess;
            use $crate::command::declaration::{Declared, Kind};
            use $crate::command::{Command, Execution, TypedCommand};
            use $crate::decide::Decided;
            use $crate::reply::Reply;
            use $crate::reply_type::ReplyType;

            impl $domain {
                #[cfg(test)]
                pub(super) const KINDS: &[Kind] = &[$($name::KIND),+];

                pub(super) fn declared(&self) -> &dyn Declared {
                    match self {
                        $(Self::$name(command) => command,)+
                    }
                }

                /// Reads the fields of the command with this number; none if it is not of this domain.
                pub(super) fn read<'de, A: SeqAccess<'de>>(
                    number: u32,
                    input: &mut A,
                ) -> Result<Option<Self>, A::Error> {
                    Ok(match number {
                        $($number => input.next_element()?.map(Self::$name),)+
                        _ => None,
                    })
                }
            }

            impl serde::Serialize for $domain {
                fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                    match self {
                        $(Self::$name(command) => ($name::KIND.number, command).serialize(serializer),)+
                    }
                }
            }

            $(
                impl $name {
                    const KIND: Kind = Kind { number: $number, name: stringify!($name), since: $since };
                }

                impl From<$name> for Command {
                    fn from(command: $name) -> Self {
                        $domain::$name(command).into()
                    }
                }

                impl TypedCommand for $name {
                    type Reply = $reply;
                }

                impl Declared for $name {
                    fn kind(&self) -> Kind {
                        Self::KIND
                    }

                    fn decide(&self, execution: &mut Execution<'_>) -> Decided<Reply> {
                        let decide: fn(&Self, &mut Execution<'_>) -> Decided<$reply> = $decide;
                        decide(self, execution).map(ReplyType::into_wire)
                    }

                    $(fn since(&self) -> u32 {
                        let content_since: fn(&Self) -> u32 = $content_since;
                        content_since(self).max(Self::KIND.since)
                    })?

                    $(fn stores_data(&self) -> bool {
                        $stores_data
                    })?

                    $(fn sender(&self) -> Option<mucura_types::NodeId> {
                        Some(self.$sender)
                    })?
                }
            )+
        };
    };
}

/// Joins the enums that [`commands`] declares into one.
macro_rules! domains {
    ($(#[$doc:meta])* pub enum $command:ident { $($variant:ident($domain:ident),)+ }) => {
        $(#[$doc])*
        #[derive(Clone, PartialEq, Serialize)]
        #[serde(untagged)]
        pub enum $command {
            $($variant($domain),)+
        }

        $(impl From<$domain> for $command {
            fn from(command: $domain) -> Self {
                Self::$variant(command)
            }
        })+

        impl $command {
            #[cfg(test)]
            const KINDS: &[&[declaration::Kind]] = &[$($domain::KINDS),+];

            fn declared(&self) -> &dyn Declared {
                match self {
                    $(Self::$variant(command) => command.declared(),)+
                }
            }

            /// Reads the fields of the command with this number; none if there is no such command.
            fn read<'de, A: SeqAccess<'de>>(number: u32, input: &mut A) -> Result<Option<Self>, A::Error> {
                $(if let Some(command) = $domain::read(number, input)? {
                    return Ok(Some(command.into()));
                })+
                Ok(None)
            }
        }
    };
}

pub(super) use {commands, domains};
