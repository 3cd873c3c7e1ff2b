"""Starts Ceph RGW on loopback, with one monitor and one OSD that keeps its data in memory."""

import contextlib
import json
import uuid

import requests

from .ports import PortBlock
from .programs import run
from .proxies import running
from .site import Keys, Site
from .waiting import wait_for

PROGRAMS = ("ceph", "ceph-mon", "ceph-osd", "monmaptool", "radosgw", "radosgw-admin")
START_S = 180


def common_settings(folder, cluster, address, port):
    """The beginning of a `ceph.conf` for a cluster without authentication that writes only to `folder`."""
    return f"""[global]
fsid = {cluster}
mon_host = [v2:{address}:{port}]
public_addr = {address}
auth_cluster_required = none
auth_service_required = none
auth_client_required = none
ms_bind_msgr1 = false
# The gateway would ask for the secure mode, which needs authentication.
ms_mon_client_mode = crc
run_dir = {folder}
admin_socket =
log_file = /dev/null
mon_cluster_log_file = /dev/null
crash_dir = {folder}
mon_data = {folder}/mon
mon_data_avail_crit = 1
osd_data = {folder}/osd$id
osd_crush_chooseleaf_type = 0
osd_pool_default_pg_num = 8
osd_pool_default_pg_autoscale_mode = off
rgw_data = {folder}
"""


class Ceph:
    def __init__(self, config, url):
        self.config, self.url = str(config), url

    def run(self, program, *words):
        return run(program, "--conf", self.config, *words, environment={}, timeout_s=START_S)

    def create_user(self, uid, *options):
        """Returns the store as this user reaches it."""
        created = self.run("radosgw-admin", "user", "create", f"--uid={uid}", "--display-name=A B", *options)
        (key,) = json.loads(created)["keys"]
        return Site((self.url,), Keys(key["access_key"], key["secret_key"]), "us-east-1")


@contextlib.contextmanager
def running_ceph(folder):
    ports, cluster, osd = PortBlock(), str(uuid.uuid4()), str(uuid.uuid4())
    gateway = f"127.0.0.1:{ports.first + 1}"
    (folder / "osd0").mkdir(parents=True)
    (folder / "ceph.conf").write_text(
        common_settings(folder, cluster, "127.0.0.1", ports.first)
        + f"ms_bind_port_min = {ports.first + 2}\nms_bind_port_max = {ports.first + 20}\n"
        + "cluster_addr = 127.0.0.1\nosd_objectstore = memstore\nosd_pool_default_size = 1\n"
        + f"rgw_frontends = beast endpoint={gateway} tcp_nodelay=1\nrgw_crypt_require_ssl = false\n"
    )
    ceph, monmap = Ceph(folder / "ceph.conf", f"http://{gateway}"), str(folder / "monmap")
    with contextlib.ExitStack() as daemons:

        def start(program, name):
            (folder / name).mkdir()
            daemons.enter_context(
                running(folder / name, program, "--conf", ceph.config, "--name", name, "-f")
            )

        ceph.run(
            "monmaptool",
            "--create",
            "--fsid",
            cluster,
            "--addv",
            "a",
            f"[v2:127.0.0.1:{ports.first}]",
            monmap,
        )
        ceph.run("ceph-mon", "--id", "a", "--mkfs", "--monmap", monmap)
        start("ceph-mon", "mon.a")
        ceph.run("ceph", "osd", "new", osd, "0")
        ceph.run("ceph-osd", "--id", "0", "--mkfs", "--osd-uuid", osd)
        start("ceph-osd", "osd.0")
        start("radosgw", "client.rgw")
        wait_for(lambda: requests.get(ceph.url, timeout=5).ok, START_S, "the gateway serves")
        yield ceph
