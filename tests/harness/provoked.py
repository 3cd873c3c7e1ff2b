"""Faults that tests cause, each with the errors that nodes rightly log about it."""

from .site_log import Circumstance, Provoked

SMALL_MACHINE = Circumstance(
    "this machine lets programs have small UDP buffers only",
    ("UDP receive buffer is too small", "UDP send buffer is too small"),
)
ONE_NODE = Circumstance("the site has one node", ("the metadata has one copy", "new data has no redundancy"))
SHARDS_DAMAGED = Provoked("shards were damaged or taken away")
NODE_DOWN = Provoked("a node was killed or stopped")
GIVEN_UP = Provoked("drives were silent for so long that their data is rebuilt elsewhere")
DRIVE_SLOW = Provoked("a disk was made slow")
NODE_REMOVED = Provoked(
    "a node was started that was removed from the site",
    ("the node was removed from the site",),
)
ADDRESS_REUSED = Provoked(
    "a machine joined under a new number, and the others still call the old number at its address",
)
PARTITION = Provoked("the WAN link was cut")
LINK_ENDED = Provoked("one of two sites has ended their link, and nodes of the other still connect")
CHANGES_HELD = Provoked("so much was deleted at one site that the other waits for an operator")
DATA_IN_FLIGHT = Provoked("replication ended while the data of some objects had not arrived")
TAKEN_OVER = Provoked("a site took over the buckets of another one, which had settings that it had not sent")
ROLLED_BACK = Provoked("one node was restored from an older copy of its directory")
SET_BACK = Provoked("the disks of a site were set back to an old state")
UPLOADS_LEFT = Provoked("the metadata was rebuilt while the drives held parts of uploads that had failed")
POWER_CUT = Provoked("the power of a node was cut, which was announced as a node that is down too")
DRIVE_LOST = Provoked("the folder of a drive was taken away", ("drive out of service",))
DRIVES_FULL = Provoked("the drives were filled")
METADATA_FULL = Provoked("the disk of the metadata was filled")
REFUSES_TO_START = Provoked(
    "a node was left without something that it does not start without",
    ("node stopped with an error",),
)
BAD_KEYS = Provoked(
    "the site's encryption keys were spoilt or taken away",
    ("an object cannot be decrypted", "a data key cannot be rewrapped"),
)
CERTIFICATES_EXPIRED = Provoked(
    "the clocks of all nodes are ahead by more than the life of their certificates",
)
CLOCK_WRONG = Provoked("a node was given a wrong clock", ("the clock of this node",))
OFF_FOR_LONG = Provoked("a site was off for years, and its drives are in other places now")
BAD_CERTIFICATE = Provoked("the certificate's files were spoilt")
OUT_OF_FILES = Provoked("a node may open no more files")
