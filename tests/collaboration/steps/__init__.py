"""Everything that can happen in a history. Importing a module registers its steps."""

from . import accounts, disks, files, keeping, laptops, recovery, sharing, sites
from .registry import STEPS

__all__ = ["STEPS", "accounts", "disks", "files", "keeping", "laptops", "recovery", "sharing", "sites"]
