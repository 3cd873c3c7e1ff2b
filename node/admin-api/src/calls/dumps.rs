//! Calls that list all files of an area or a bucket as they were at one moment.

use crate::call::{Declaration, call};
use crate::description::object;

pub(super) const CALLS: &[Declaration] =
    &[Declaration::of::<DumpArea>(), Declaration::of::<DumpBucket>(), Declaration::of::<ReadDump>()];

object! {
    /// A storage dump that a node is ready to send.
    pub struct Dump {
        /// The secret by which `ReadDump` names the dump. Only this node knows it.
        pub secret: String,
        /// The name of the bucket.
        pub bucket: String,
        /// The moment that the dump shows.
        pub time: String,
    }
}

fn dump() -> Dump {
    let [secret, bucket, time] = ["x0N3kQ", "group-juno", "2027-03-01T12:00:00.000Z"].map(str::to_owned);
    Dump { secret, bucket, time }
}

object! {
    /// Begins a dump of an area of a VO, or of a folder in one.
    #[serde(deny_unknown_fields)]
    pub struct DumpArea {
        /// `BUCKET` or `BUCKET/FOLDER`.
        pub path: String,
    }
}

call!(DumpArea => Dump, POST, Operator, {
    (Self { path: "group-juno/grid/rucio".to_owned() }, dump())
});

object! {
    /// Begins a dump of any bucket or folder.
    #[serde(deny_unknown_fields)]
    pub struct DumpBucket {
        /// `BUCKET` or `BUCKET/FOLDER`.
        pub path: String,
    }
}

call!(DumpBucket => Dump, POST, Root, {
    (Self { path: "group-juno".to_owned() }, dump())
});

object! {
    /// The current version of a file.
    pub struct DumpedFile {
        /// The key in the bucket.
        pub key: String,
        /// The size in bytes.
        pub bytes: u64,
        /// The Adler-32, in eight hexadecimal digits.
        pub adler32: String,
        /// When the version was written.
        pub modified: String,
    }
}

object! {
    /// A page of a dump.
    pub struct DumpPage {
        /// The files, in the order of their keys. Empty objects that stand for folders are left out.
        pub files: Vec<DumpedFile>,
        /// The value of `after` for the next page; `null` if the dump has ended.
        pub next: Option<String>,
    }
}

object! {
    /// Returns a page of a dump. Send it to the node that began the dump, within a minute of the previous call.
    #[serde(deny_unknown_fields)]
    pub struct ReadDump {
        /// The secret of the dump.
        pub secret: String,
        /// The key after which the page begins; `null` for the first page.
        pub after: Option<String>,
    }
}

call!(ReadDump => DumpPage, POST, Operator, {
    let [key, adler32] = ["grid/rucio/mc/4f/a1/events.root", "091e01de"].map(str::to_owned);
    let file = DumpedFile { key, bytes: 734_003_200, adler32, modified: dump().time };
    (Self { secret: dump().secret, after: None }, DumpPage { files: vec![file], next: None })
});
