"""Two linked sites of one machine each, which can run different programs."""

from contextlib import contextmanager

from .fleet import Fleet
from .ports import PortBlock
from .provoked import LINK_BEGUN, LINK_ENDED


@contextmanager
def linked_fleets(folder, programs=(None, None)):
    """Yields the sites `lyon` and `beijing`. A program of `None` stands for this build."""
    ports = PortBlock()
    with Fleet(folder / "lyon", 1, 2) as lyon, Fleet(folder / "beijing", 1, 2) as beijing:
        for number, (fleet, program) in enumerate(zip((lyon, beijing), programs, strict=True)):
            fleet.log.announce(LINK_BEGUN, LINK_ENDED)
            (machine,) = fleet.machines
            machine.program = program or machine.program
            machine.environment["MUCURA_SITES_LISTEN"] = f"127.0.0.1:{ports.first + number}"
            fleet.mount_disks(machine)
            machine.make_node("init", f"--site={fleet.root.name}")
            machine.start()
            fleet.wait_until_laid_out()
        invitation = lyon.ctl().json("site", "invite")["invitation"]
        assert beijing.ctl().json("site", "accept", "--yes", invitation)["linked"]
        yield lyon, beijing
