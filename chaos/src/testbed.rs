//! Builds sites of real processes on this machine, with the commands that operators use.
//!
//! Each node has a network namespace, cgroups, and file systems whose power can be cut. Node n of site s has the address
//! 10.s.0.n, and the other site reaches it through a line that begins at 10.s.1.n.

mod processors;
mod sandbox;
pub(crate) mod shards;
pub(crate) mod stored;

use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, ensure};
use futures_util::future::try_join_all;
use mucura_line::{Counts, Quality, Relay, Way};
pub(crate) use processors::Ticks;
use rand::RngExt as _;
pub use sandbox::{ensure_testbed_possible, start_sandbox};
use tokio::process::Command;

use crate::deployment::{Addresses, Deployment, Machine, Profile, Site};
use crate::faults::Need;
use crate::plan::{DrillPlan, Programs};
use crate::program::{output, quoted};
use crate::timing::wait_until;
use crate::volume::Volume;

pub(crate) const PROFILE: &str = "4+2";
/// How long a step may take that needs seconds on an idle machine.
pub(crate) const PATIENCE: Duration = Duration::from_secs(120);
const SITE_NAMES: [&str; 2] = ["lyon", "beijing"];

/// The images are sparse, and take only the room of what was written.
const VOLUME_MIB: u64 = 4096;
/// The console needs HTTPS on any other address.
pub(crate) const CONSOLE: &str = "127.0.0.1:9500";
const SITES_PORT: u16 = 7500;
/// Nobody outside of the sandbox can reach the sites, so their key is no secret.
const ROOT_KEY: (&str, &str) = ("MUCURATESTBEDROOTKEY", "the-secret-key-of-the-sites-of-a-testbed");
/// Snapshots and garbage collection must happen within a drill of a minute.
const NODE_SETTINGS: &str =
    "MUCURA_METADATA_SNAPSHOT_LOG_MIB=1 MUCURA_NODE_NOTICE_S=1 MUCURA_STORAGE_BUFFERS_MIB=256";
const SITE_SETTINGS: [(&str, &str); 3] =
    [("storage.profile", PROFILE), ("storage.gc_grace_s", "20"), ("repair.percent", "100")];
/// libfaketime names its shared memory by the number of the process, which is not unique in a sandbox.
const PREPARE: &str = "mount -t tmpfs tmpfs /dev/shm
ip link set lo up
ip link add switch address 02:00:00:00:00:01 type bridge
ip address add 10.0.0.1/8 dev switch
ip link set switch up";

pub(crate) struct Testbed {
    root: PathBuf,
    pub(crate) programs: Programs,
    /// The line to each node, with the number of its site.
    lines: Vec<(usize, Relay)>,
    pub(crate) quality: Quality,
}

impl Testbed {
    /// Makes the machines, without nodes. The process must run in a sandbox.
    pub(crate) async fn make(plan: &DrillPlan) -> anyhow::Result<Deployment> {
        let root = std::env::var_os("TESTBED")
            .filter(|_| std::process::id() == 2)
            .context("a testbed needs a sandbox")?;
        let mut quality = plan.drill.line.quality();
        quality.bits_per_second = quality.bits_per_second.map(|all| all / u64::from(plan.drill.nodes));
        let mut testbed =
            Self { root: root.into(), programs: plan.programs.clone(), lines: Vec::new(), quality };
        output(Command::new("sh").arg("-e"), PREPARE).await?;
        let mut sites = Vec::new();
        for (site, name) in (1..).zip(SITE_NAMES).take(plan.drill.sites) {
            let mut machines = Vec::new();
            for node in 1..=plan.drill.nodes + 1 {
                machines.push(testbed.make_machine(plan, format!("{name}-{node}"), site, node).await?);
            }
            sites.push(Site {
                name: name.to_owned(),
                machines,
                profile: Profile {
                    admin: Vec::new(),
                    access_key: ROOT_KEY.0.into(),
                    secret_key: ROOT_KEY.1.into(),
                },
                region: "us-east-1".to_owned(),
                sites_port: SITES_PORT,
                mucuractl: plan.programs.mucuractl.clone(),
                is_real: false,
                calls: 0.into(),
            });
        }
        Ok(Deployment {
            sites,
            testbed: Some(testbed),
            run_id: crate::seed::fresh_seed(),
            dead_man: Duration::from_secs(60),
        })
    }

    async fn make_machine(
        &mut self,
        plan: &DrillPlan,
        name: String,
        site: u8,
        node: u8,
    ) -> anyhow::Result<Machine> {
        let (ip, line) = (Ipv4Addr::new(10, site, 0, node), Ipv4Addr::new(10, site, 1, node));
        let dir = self.root.join(&name);
        let engine = if node % 2 == 1 { "redb" } else { "sled" };
        // A site then has pairs of nodes with either transport.
        let transport = if node.is_multiple_of(3) { "quic" } else { "tcp" };
        let console = if plan.needs(Need::Console) {
            format!(" MUCURA_CONSOLE_LISTEN={CONSOLE}")
        } else {
            String::new()
        };
        let definitions = format!(
            "DIR={}\nENGINE={engine}\nTRANSPORT={transport}\nexport {NODE_SETTINGS}{console} MUCURA_SITES_LISTEN={ip}:{SITES_PORT} MUCURA_SITES_ADVERTISE={line}:{SITES_PORT}\n{}",
            quoted(&dir),
            include_str!("testbed/service.sh")
        );
        let connect = format!(
            r#"{definitions}
            mkdir "$DIR"; touch "$DIR/net"; unshare --net="$DIR/net" true
            ip link add {name} up master switch type veth peer name eth0 netns "$DIR/net"
            ip address add {line}/32 dev lo
            nsenter --net="$DIR/net" sh -ec 'ip link set lo up; ip link set eth0 up; ip address add {ip}/8 dev eth0'
            ln -s {} "$DIR/mucura"; boot; usual_limits"#,
            quoted(self.programs.old_server.as_ref().unwrap_or(&self.programs.server))
        );
        output(Command::new("sh").arg("-e"), &connect).await?;
        let seed = crate::seed::stream(plan.seed, &format!("WAN link to {name}")).random();
        let relay =
            Relay::start((line, SITES_PORT).into(), (ip, SITES_PORT).into(), [self.quality; 2], seed)?;
        self.lines.push((usize::from(site - 1), relay));

        let (s3, admin) = (format!("http://{ip}:9000"), format!("https://{ip}:9400"));
        let addresses = Addresses { mesh: SocketAddr::from((ip, 7400)), s3, admin };
        let drives = (1..=plan.drill.drives).map(|number| dir.join(format!("disk{number}"))).collect();
        let entry = vec!["nsenter".to_owned(), format!("--net={}/net", dir.display())];
        let machine = Machine::new(name, addresses, drives, entry, &definitions);
        try_join_all(self.mounts(&machine).iter().map(|folder| insert_disk(folder))).await?;
        if plan.needs(Need::FakeClocks) {
            machine.run("set_clock +0").await?;
        }
        if plan.needs(Need::DiskFilter) {
            volume(&dir.join("disk1")).unmount().await?;
            machine.run("filter_disk").await?;
            volume(&dir.join("disk1")).mount().await?;
        }
        Ok(machine)
    }

    /// Makes nodes of all machines but the last of each site, and links the sites.
    pub(crate) async fn found(&self, sites: &[Site]) -> anyhow::Result<()> {
        try_join_all(sites.iter().map(|site| self.found_site(site))).await?;
        if let [one, other] = sites { link(one, other).await } else { Ok(()) }
    }

    /// Installs a new site on the machines of one that was destroyed, and links it.
    pub(crate) async fn replace_site(&self, site: &Site, survivor: &Site) -> anyhow::Result<()> {
        std::fs::remove_dir_all(self.safe(site))?;
        self.found_site(site).await?;
        link(survivor, site).await
    }

    async fn found_site(&self, site: &Site) -> anyhow::Result<()> {
        let [first, others @ .., _spare] = site.machines.as_slice() else {
            anyhow::bail!("a site needs machines")
        };
        let keys = format!("MUCURA_ROOT_ACCESS_KEY={} MUCURA_ROOT_SECRET_KEY={}", ROOT_KEY.0, ROOT_KEY.1);
        let safe = quoted(self.safe(site));
        first.run(&format!(r#"{keys} "$DIR/mucura" init --site {} {}"#, site.name, options(first))).await?;
        first
            .run(&format!(
                r#"mkdir {safe}; cd "$DIR/system/node"; cp recovery.pem site.key root.key {safe}; start_node"#
            ))
            .await?;
        first.is_member.set(true);
        for machine in others {
            self.join(site, machine).await?;
        }
        wait_until_laid_out(site).await?;
        for (setting, value) in SITE_SETTINGS {
            insist(site, &format!("config set {setting} {value}")).await?;
        }
        Ok(())
    }

    /// Makes a new node on a machine, with whatever its drives hold, and waits until it is up.
    pub(crate) async fn join(&self, site: &Site, machine: &Machine) -> anyhow::Result<()> {
        let fingerprint = machine.run(r#""$DIR/mucura" fingerprint --dir "$DIR/system/node""#).await?;
        let request = format!("node token --machine {}", fingerprint.trim());
        let token =
            wait_until("the site creates a token", PATIENCE, async || site.text(&request, "token").await)
                .await?;
        let join = format!("# join the site\n\"$DIR/mucura\" join --token {token} {}", options(machine));
        wait_until(&format!("{} has joined", machine.name), PATIENCE, async || machine.run(&join).await)
            .await?;
        // Faults remove any node, so each gets the key that lets further machines in.
        machine
            .run(&format!(r#"cp -p {}/recovery.pem "$DIR/system/node"; start_node"#, quoted(self.safe(site))))
            .await?;
        let is_up = async || {
            ensure!(site.status().await?.node(machine)?.state == "up", "it is down");
            Ok(())
        };
        wait_until(&format!("{} is up", machine.name), PATIENCE, is_up).await?;
        machine.is_member.set(true);
        Ok(())
    }

    /// Where the files are that `mucura init` says to keep, and back-ups.
    pub(crate) fn safe(&self, site: &Site) -> PathBuf {
        self.root.join(&site.name)
    }

    /// The processes stop first, as they would otherwise see their disks fail, which no power cut lets them.
    pub(crate) async fn power_off(&self, machines: &[&Machine]) -> anyhow::Result<()> {
        try_join_all(machines.iter().map(|machine| machine.run("! is_running || kill -STOP $(node_pid)")))
            .await?;
        let volumes = self.volumes(machines);
        try_join_all(volumes.iter().map(Volume::cut_power)).await?;
        try_join_all(machines.iter().map(|machine| machine.run("kill_node"))).await?;
        try_join_all(volumes.iter().map(Volume::unmount)).await.map(drop)
    }

    pub(crate) async fn power_on(&self, machines: &[&Machine]) -> anyhow::Result<()> {
        for volume in self.volumes(machines) {
            volume.mount().await?;
        }
        try_join_all(machines.iter().map(|machine| machine.run("boot; start_node"))).await.map(drop)
    }

    /// Changes what happens to the packets on their way to one site.
    pub(crate) fn set_line_to(&self, site: usize, quality: Quality) {
        for (end, line) in &self.lines {
            line.set(if *end == site { Way::There } else { Way::Back }, quality);
        }
    }

    pub(crate) fn line_counts(&self) -> Counts {
        let ways = self.lines.iter().flat_map(|(_, line)| [line.counts(Way::There), line.counts(Way::Back)]);
        ways.fold(Counts::default(), Counts::and)
    }

    fn mounts(&self, machine: &Machine) -> Vec<PathBuf> {
        machine.drives.iter().cloned().chain([self.root.join(&machine.name).join("system")]).collect()
    }

    fn volumes(&self, machines: &[&Machine]) -> Vec<Volume> {
        machines.iter().flat_map(|machine| self.mounts(machine)).map(|folder| volume(&folder)).collect()
    }
}

async fn link(one: &Site, other: &Site) -> anyhow::Result<()> {
    let link = async || {
        other.command(&format!("site accept --yes {}", one.text("site invite", "invitation").await?)).await
    };
    Ok(wait_until("the sites are linked", PATIENCE, link).await?)
}

/// The volume that belongs on a folder of a machine.
pub(crate) fn volume(folder: &Path) -> Volume {
    let filtered = folder.with_file_name("filtered/disk");
    let is_filtered = folder.ends_with("disk1") && filtered.exists();
    Volume::at(if is_filtered { filtered } else { folder.with_extension("img") }, folder)
}

/// Mounts a blank disk on a folder that has none.
pub(crate) async fn insert_disk(folder: &Path) -> anyhow::Result<()> {
    Volume::create(folder.with_extension("img"), folder, VOLUME_MIB).await.map(drop)
}

/// What `init`, `join` and `rebuild-metadata` must know of a machine.
pub(crate) fn options(machine: &Machine) -> String {
    let (name, mesh, ip) = (&machine.name, machine.addresses.mesh, machine.addresses.mesh.ip());
    let drives: Vec<String> =
        machine.drives.iter().map(|drive| format!("--drive {}", quoted(drive))).collect();
    format!(
        r#"--dir "$DIR/system/node" --name {name} --mesh {mesh} --s3 {ip}:9000 --admin {ip}:9400 {}"#,
        drives.join(" ")
    )
}

/// Repeats a command of `mucuractl` until the site accepts it, as an operator would while the site elects a leader.
pub(crate) async fn insist(site: &Site, line: &str) -> anyhow::Result<()> {
    Ok(wait_until(&format!("{} accepts `mucuractl {line}`", site.name), PATIENCE, async || {
        site.command(line).await
    })
    .await?)
}

/// Pauses a kind of background work, and waits until every node has heard of that.
pub(crate) async fn pause_work(site: &Site, name: &str) -> anyhow::Result<()> {
    insist(site, &format!("work pause {name}")).await?;
    let is_paused = async || {
        let answer: serde_json::Value = site.query("work").await?;
        let works = answer["works"].as_array().into_iter().flatten();
        let count =
            |state: &str| works.clone().filter(|work| work["name"] == name && work["state"] == state).count();
        let paused = count("paused");
        ensure!(
            paused > 0 && paused + count("elsewhere") == site.members().len(),
            "it is paused on {paused}"
        );
        Ok(())
    };
    Ok(wait_until(&format!("{name} is paused on all nodes"), PATIENCE, is_paused).await?)
}

pub(crate) async fn wait_until_laid_out(site: &Site) -> anyhow::Result<()> {
    let is_laid_out = async || {
        let drives = site.status().await?.placement.map_or(0, |placement| placement.drives);
        let all: usize = site.members().iter().map(|machine| machine.drives.len()).sum();
        ensure!(drives == all, "it goes to {drives}");
        Ok(())
    };
    Ok(wait_until("new data goes to all drives", PATIENCE, is_laid_out).await?)
}
