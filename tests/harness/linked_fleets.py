"""Two linked sites of one machine each, which can run different programs."""

from contextlib import contextmanager

from .fleet import Fleet
from .ports import PortBlock
from .site_log import Circumstance

EARLIER_RELEASE = Circumstance(
    "releases before 0.21 warn if one site connects before the other knows of a new link",
    ("TLS handshake failed", "peer refused the connection", "the peer is not a valid node"),
)


@contextmanager
def linked_fleets(folder, programs=(None, None)):
    """Yields the sites `lyon` and `beijing`. A program of `None` stands for this build."""
    ports = PortBlock()
    with Fleet(folder / "lyon", 1, 2) as lyon, Fleet(folder / "beijing", 1, 2) as beijing:
        for number, (fleet, program) in enumerate(zip((lyon, beijing), programs, strict=True)):
            (machine,) = fleet.machines
            if program:
                machine.install(program)
                fleet.log.announce(EARLIER_RELEASE)
            machine.environment["MUCURA_SITES_LISTEN"] = f"127.0.0.1:{ports.first + number}"
            fleet.mount_disks(machine)
            machine.make_node("init", f"--site={fleet.root.name}")
            machine.start()
            fleet.wait_until_laid_out()
        invitation = lyon.ctl().json("site", "invite")["invitation"]
        assert beijing.ctl().json("site", "accept", "--yes", invitation)["linked"]
        yield lyon, beijing
