//! Examines the machine of a node for what makes a site slow or unsafe, before it does.

mod accounts;
mod backends;
pub(crate) mod devices;
mod file_systems;
mod grid;
mod metadata;
mod network;
mod packet_size;
mod services;

use std::path::Path;

use mucura_admin_api::calls::doctor::{Finding, Severity};
use mucura_mesh::identity::Validity;
use mucura_runtime::{Disk, OpenMode};
use mucura_s3_wire::time::iso8601;
use mucura_sites::Problem;
use rustix::process::{Resource, getrlimit};

use crate::serve::Node;

/// With fewer open files, a node takes fewer clients than it could.
const FILES_ENOUGH: u64 = 65_536;
/// The buffer that a node asks the kernel for, for packets that wait to be read.
const SOCKET_BUFFER: u64 = 8 << 20;
/// A certificate that expires sooner than this gives a warning.
const RENEWAL_MS: u64 = 14 * 86_400_000;
const PIECE: usize = 1 << 16;
const KERNEL_FILE_MAX: usize = 16 << 20;
const SOCKET_LIMIT: &str = "/proc/sys/net/core/rmem_max";

pub(crate) async fn examine(node: &Node) -> Vec<Finding> {
    let mut findings = vec![clock(node), certificate(node), open_files()];
    findings.extend(host_certificate(node, node.s3_certificate(), "S3 certificate", "s3.tls_certificate"));
    findings.extend(host_certificate(
        node,
        node.grid_certificate(),
        "grid certificate",
        "grid.tls_certificate",
    ));
    findings.extend(grid::examine(node).await);
    findings.extend(drives(node));
    findings.extend(metadata::examine(node).await);
    let disk = node.runtime.disk.clone();
    if let Ok(buffers) = node.runtime.blocking.run(move || socket_buffers(&*disk)).await {
        findings.push(buffers);
    }
    findings.extend(file_systems::examine(&node.runtime, &node.dir, &node.store.own_drive_dirs()).await);
    let (network, replication, backends, services) = tokio::join!(
        network::examine(node),
        replication_problems(node, true),
        backends::examine(node),
        services::examine(node)
    );
    findings.extend(network);
    findings.extend(backends);
    findings.extend(services);
    findings.extend(accounts::examine(node).await);
    for Problem { is_fault, text } in replication {
        findings.push(finding(
            if is_fault { Severity::Fault } else { Severity::Warning },
            "replication",
            text,
        ));
    }
    findings
}

/// See [`mucura_sites::Sites::problems`]. If the problems cannot be read, that is reported as one.
pub(crate) async fn replication_problems(node: &Node, pings: bool) -> Vec<Problem> {
    let Some(sites) = &node.member.sites else { return Vec::new() };
    sites.problems(pings).await.unwrap_or_else(|error| {
        vec![Problem { is_fault: false, text: format!("The state of the replication is unknown: {error}") }]
    })
}

fn finding(severity: Severity, subject: &str, text: impl Into<String>) -> Finding {
    Finding { severity, subject: subject.to_owned(), text: text.into() }
}

fn fine(subject: &str, text: impl Into<String>) -> Finding {
    finding(Severity::Fine, subject, text)
}

fn warning(subject: &str, text: impl Into<String>) -> Finding {
    finding(Severity::Warning, subject, text)
}

fn fault(subject: &str, text: impl Into<String>) -> Finding {
    finding(Severity::Fault, subject, text)
}

fn clock(node: &Node) -> Finding {
    let clock = node.store.own_clock();
    match (clock.obstacle(), clock.ahead_ms) {
        (Some(obstacle), _) => fault("clock", obstacle),
        (None, Some(ahead_ms)) if ahead_ms.abs() > 500 => warning(
            "clock",
            format!("{ahead_ms} ms ahead of the other nodes: synchronise it with chrony or ntpd"),
        ),
        (None, Some(ahead_ms)) => fine("clock", format!("{ahead_ms} ms ahead of the other nodes")),
        (None, None) => fine("clock", "no other node to compare it with"),
    }
}

fn certificate(node: &Node) -> Finding {
    match node.store.certificate_is_valid() {
        true => fine("certificate", "valid"),
        false => fault(
            "certificate",
            "it has expired or is not valid yet: see docs/runbooks/expired-certificates.md",
        ),
    }
}

fn host_certificate(node: &Node, dates: Option<Validity>, subject: &str, key: &str) -> Option<Finding> {
    let (dates, now_ms) = (dates?, node.runtime.clock.now_ms());
    let until = iso8601(dates.until_ms);
    Some(match dates.until_ms.checked_sub(now_ms) {
        None => fault(subject, format!("it expired at {until}: replace the file of {key}")),
        Some(_) if now_ms < dates.from_ms => {
            fault(subject, format!("it is not valid before {}", iso8601(dates.from_ms)))
        }
        Some(left_ms) if left_ms < RENEWAL_MS => warning(subject, format!("it expires at {until}: renew it")),
        Some(_) => fine(subject, format!("valid until {until}")),
    })
}

/// Finds drives that hang, and those that have failed or could not be taken into service.
fn drives(node: &Node) -> Vec<Finding> {
    let hung = node.store.own_drive_details().into_iter().filter(|details| details.is_hung);
    let hung = hung.map(|details| {
        fault(&format!("drive {}", details.drive), "it hangs: see docs/runbooks/slow-drive.md")
    });
    let unused =
        node.store.drive_problem().map(|reason| fault("drives", format!("not in service: {reason}")));
    hung.chain(unused).collect()
}

fn open_files() -> Finding {
    match getrlimit(Resource::Nofile).current {
        Some(files) if files < FILES_ENOUGH => warning(
            "open files",
            format!("at most {files}: raise LimitNOFILE of the systemd unit to {FILES_ENOUGH}"),
        ),
        Some(files) => fine("open files", format!("at most {files}")),
        None => fine("open files", "no limit"),
    }
}

/// Reads a file that the kernel makes up, which has no length.
fn read_from_kernel(disk: &dyn Disk, path: &str) -> std::io::Result<String> {
    let (file, mut text) = (disk.open(Path::new(path), OpenMode::Read)?, Vec::new());
    let mut piece = vec![0; PIECE];
    while text.len() < KERNEL_FILE_MAX {
        match file.read_at(&mut piece, text.len() as u64)? {
            0 => break,
            count => text.extend_from_slice(&piece[..count]),
        }
    }
    Ok(String::from_utf8_lossy(&text).into_owned())
}

fn socket_buffers(disk: &dyn Disk) -> Finding {
    let limit: Option<u64> =
        read_from_kernel(disk, SOCKET_LIMIT).ok().and_then(|text| text.trim().parse().ok());
    match limit {
        Some(limit) if limit < SOCKET_BUFFER => warning(
            "UDP buffers",
            format!(
                "net.core.rmem_max is {limit}, so packets between nodes are lost under load. Set it to \
                 {SOCKET_BUFFER}"
            ),
        ),
        Some(limit) => fine("UDP buffers", format!("up to {limit} bytes")),
        // Older kernels do not show it in containers.
        None => fine("UDP buffers", format!("unknown, because {SOCKET_LIMIT} cannot be read")),
    }
}
