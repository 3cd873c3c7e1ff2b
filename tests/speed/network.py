"""A private network for the stores, and certificates for its addresses."""

import ipaddress
import os
import subprocess
import sys

from cryptography import x509
from cryptography.hazmat.primitives.serialization import NoEncryption, PrivateFormat

from harness.grid_pki import PEM, certify, name_of

# MinIO refuses to form a cluster on 127.x addresses.
ADDRESSES = ("10.99.0.1", "10.99.0.2", "10.99.0.3")
ETHERNET_MTU = 1500
_INSIDE = "MUCURA_SPEED_NAMESPACE"


def enter_private_network(module, mtu=ETHERNET_MTU):
    """Runs this program again in a network namespace of its own, where no store can reach another machine."""
    if _INSIDE not in os.environ:
        as_root = [] if os.geteuid() == 0 else ["--map-root-user"]
        command = ["unshare", *as_root, "--net", sys.executable, "-m", module, *sys.argv[1:]]
        os.execvpe("unshare", command, os.environ | {_INSIDE: "1"})
    subprocess.run(["ip", "link", "set", "lo", "up", "mtu", str(mtu)], check=True)
    for address in ADDRESSES:
        subprocess.run(["ip", "address", "add", f"{address}/32", "dev", "lo"], check=True)


class Certificates:
    """A CA in `ca_file`, and one server certificate for all addresses."""

    def __init__(self, folder):
        ca = certify(
            None, name_of("/CN=Benchmark CA"), [(x509.BasicConstraints(True, None), True)], elliptic=True
        )
        names = x509.SubjectAlternativeName(
            [x509.IPAddress(ipaddress.ip_address(each)) for each in ADDRESSES]
        )
        server = certify(ca, name_of("/CN=Benchmark"), [(names, False)], elliptic=True)
        self.server_certificate = server.certificate.public_bytes(PEM)
        self.server_key = server.key.private_bytes(PEM, PrivateFormat.PKCS8, NoEncryption())
        self.ca_file = folder / "ca.pem"
        self.ca_file.write_bytes(ca.certificate.public_bytes(PEM))
