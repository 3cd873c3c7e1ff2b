//! The format version of a site, which decides what its nodes may write and propose.

/// The newest format version that this program understands. It grows with each release that adds commands,
/// messages or record versions. A site enables a format version once all its nodes understand it.
pub const LEVEL: u32 = 15;

/// The format version that every node understands. It applies before a site is initialised, and until all
/// founding nodes have reported their program.
pub const FIRST_LEVEL: u32 = 1;
