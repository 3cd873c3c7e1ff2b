"""Faults that tests cause, each with the messages that nodes rightly log about it."""

from .site_log import Provoked

SMALL_MACHINE = Provoked(
    "this machine lets programs have small UDP buffers only",
    ("UDP receive buffer is too small", "UDP send buffer is too small"),
)

ONE_NODE = Provoked(
    "the site has one node",
    ("the metadata has one copy", "new data has no redundancy"),
)

SHARDS_DAMAGED = Provoked(
    "shards were damaged or taken away",
    (
        "damaged shard moved to quarantine",
        "shard file missing or incomplete",
        "a shard cannot be read; it will be rebuilt",
        "a shard was lost; it will be rebuilt",
        "scrub found damage",
    ),
)

_REQUESTS_FAIL = (
    "a drive did not take a shard",
    "complete a chunk",
    "a request could not be served",
    "an answer is cut off",
)

NODE_DOWN = Provoked(
    "a node was killed or stopped",
    (
        "node ended; `mucura demo-node` starts it again",
        "handshake failed",
        # Requests to the node fail, and others do until another node leads.
        *_REQUESTS_FAIL,
        # The node leaves behind what it had begun to write.
        "shard file missing or incomplete",
        "a shard cannot be read; it will be rebuilt",
        "a shard was lost; it will be rebuilt",
    ),
)

GIVEN_UP = Provoked(
    "drives were silent for so long that their data is rebuilt elsewhere",
    ("drives have been silent for long",),
)

DRIVE_SLOW = Provoked("a disk was made slow", ("a drive has been slow for long", *_REQUESTS_FAIL))

NODE_REMOVED = Provoked("a node was started that was removed from the site", ("the node was removed from the site",))

ADDRESS_REUSED = Provoked(
    "a machine joined under a new number, and the others still call the old number at its address",
    ("peer refused the connection or is not the expected node",),
)

LINK_BEGUN = Provoked(
    "two sites were linked over a long line, and one may call before the other knows of the link",
    ("TLS handshake failed", "peer refused the connection"),
)

LINK_ENDED = Provoked(
    "one of two sites has ended their link, and nodes of the other still connect",
    ("TLS handshake failed", "peer refused the connection"),
)

CHANGES_HELD = Provoked(
    "so much was deleted at one site that the other waits for an operator",
    ("another site deletes a great deal",),
)

SET_BACK = Provoked(
    "the disks of a site were set back to an old state",
    ("this site was set back to an old state", "no site has the bytes of an object any more"),
)

UPLOADS_LEFT = Provoked(
    "the metadata was rebuilt while the drives held parts of uploads that had failed",
    ("newer than the copy",),
)

POWER_CUT = Provoked(
    "the power of a node was cut, which was announced as a node that is down too",
    ("state store was not closed in order",),
)

DRIVE_LOST = Provoked(
    "the folder of a drive was taken away",
    ("drive out of service", "drive not in service", *_REQUESTS_FAIL, *SHARDS_DAMAGED.messages),
)

DRIVES_FULL = Provoked("the drives were filled", ("drive became full, or has room again", *_REQUESTS_FAIL))

METADATA_FULL = Provoked(
    "the disk of the metadata was filled",
    ("the disk of the metadata is nearly full", "a request could not be served"),
)

REFUSES_TO_START = Provoked(
    "a node was left without something that it does not start without",
    ("node ends",),
)

BAD_KEYS = Provoked(
    "the site's encryption keys were spoilt or taken away",
    (
        "the encryption keys cannot be used",
        "an object cannot be opened",
        "a data key cannot be wrapped anew",
    ),
)

CERTIFICATES_EXPIRED = Provoked(
    "the clocks of all nodes are ahead by more than the life of their certificates",
    ("the certificate of a node has expired",),
)

CLOCK_WRONG = Provoked("a node was given a wrong clock", ("the clock of this node",))

OFF_FOR_LONG = Provoked(
    "a site was off for years, and its drives are in other places now",
    ("drive not in service", "the site's time has jumped"),
)

BAD_CERTIFICATE = Provoked("the certificate's files were spoilt", ("the certificate in the files cannot be used",))

OUT_OF_FILES = Provoked(
    "a node may open no more files",
    (
        "connections are not accepted",
        "the machine is short of files, memory or space",
        *_REQUESTS_FAIL,
    ),
)
