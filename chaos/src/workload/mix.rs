//! Chooses what a client does next. Each folder of keys is there for one kind of promise.
//!
//! Keys are used for some seconds and then left alone. So their last writes stay until the audit, where a loss would show.

use rand::RngExt as _;
use rand::rngs::SmallRng;
use rand::seq::IteratorRandom as _;

use super::Restriction;
use super::body::{PART_BYTES, any_size};
use super::client::Client;
use crate::request::{Bucket, Verb};

const KEY_LIFE_S: f64 = 6.0;
/// So few that even a listing of a small folder has several pages.
const PAGE_KEYS: usize = 2;
/// Clients read larger objects by ranges only, which keeps the load even.
pub(super) const WHOLE_READ_BYTES_MAX: usize = 2 << 20;

pub(super) async fn act(client: Client<'_>, mut random: SmallRng) {
    let random = &mut random;
    let is_restricted = client.workload.is_restricted(client.site, Restriction::ReplicatedBuckets);
    let is_shared = client.workload.deployment.sites.len() > 1 && (random.random() || is_restricted);
    let bucket =
        Bucket { site: (!is_shared).then_some(client.site), is_versioned: random.random_ratio(1, 4) };
    let (client, sites) = (Client { bucket, ..client }, client.workload.deployment.sites.len());
    let folder =
        |name: &str| format!("{name}/{:05.0}/", (client.workload.clock.now_s() / KEY_LIFE_S).floor());
    let of_site = |site: usize| folder(&format!("site{}", site + 1));
    match random.random_range(0..100) {
        0..12 => client.workload.add_to_archive(client, any_size(random)).await,
        12..22 => read_archive(client, random).await,
        22..30 => race(client, &format!("{}lock", folder("locks")), random).await,
        30..40 => {
            use_versions(
                Client { bucket: Bucket { is_versioned: true, ..bucket }, ..client },
                &folder("versions"),
                random,
            )
            .await
        }
        40..65 if is_shared => {
            write(client, &format!("{}{}", folder("both"), random.random_range(0..5)), random).await
        }
        65..72 if is_shared => read(client, &folder("both"), random).await,
        _ if random.random() => {
            write(client, &format!("{}{}", of_site(client.site), random.random_range(0..3)), random).await
        }
        _ => {
            read(
                client,
                &of_site(if is_shared { random.random_range(0..sites) } else { client.site }),
                random,
            )
            .await
        }
    }
}

async fn write(client: Client<'_>, key: &str, random: &mut SmallRng) {
    let size = any_size(random);
    match random.random_range(0..200) {
        0..110 => client.put(key, size).await,
        110..170 => client.delete(key).await,
        170..184 => client.multipart(key, size).await,
        184 => client.multipart(key, PART_BYTES + size).await,
        _ => {
            // The source is deleted afterwards, and its bytes must not go with it.
            let source = client.put(&format!("sources/{}", client.workload.next_id()), size).await;
            if source.is_done() {
                client.copy(&source, key).await;
            }
            client.delete(&source.key).await
        }
    };
    // A node that lags behind shows it most likely right after a write through another one.
    neighbour(client, random).head(key).await;
}

async fn read(client: Client<'_>, folder: &str, random: &mut SmallRng) {
    let key = format!("{folder}{}", random.random_range(0..3));
    match random.random_range(0..10) {
        0..5 => client.get(&key).await,
        5..7 => client.get_range(&key, random.random_range(0..100)..random.random_range(100..100_000)).await,
        _ => client.list(Verb::List, folder, PAGE_KEYS).await,
    };
}

async fn read_archive(client: Client<'_>, random: &mut SmallRng) {
    let chosen = client
        .workload
        .archive
        .borrow()
        .iter()
        .filter(|object| object.bucket == client.bucket)
        .choose(random)
        .cloned();
    let Some(object) = chosen else { return };
    if object.size == 0 || (object.size <= WHOLE_READ_BYTES_MAX && random.random()) {
        client.get(&object.key).await;
    } else {
        let start = random.random_range(0..object.size);
        client.get_range(&object.key, start..start + random.random_range(1..200_000)).await;
    }
}

/// Two clients try at once to replace what one of them has read.
async fn race(client: Client<'_>, key: &str, random: &mut SmallRng) {
    let read = client.head(key).await;
    if read.is_done() {
        let (rival, size) = (neighbour(client, random), any_size(random));
        tokio::join!(client.put_if(key, size, read.etag.clone()), rival.put_if(key, size, read.etag.clone()));
    }
}

async fn use_versions(client: Client<'_>, folder: &str, random: &mut SmallRng) {
    client.put(&format!("{folder}{}", random.random_range(0..2)), any_size(random)).await;
    let listed = client.list(Verb::ListVersions, folder, PAGE_KEYS).await;
    let Some(version) = listed.listing.iter().filter(|_| listed.is_done()).choose(random) else { return };
    if random.random() {
        client.delete_version(version).await;
    }
    neighbour(client, random).get_version(version).await;
}

/// The client of any node of the same site. One that a fault has hit is asked rarely, as waiting for it holds up this one.
fn neighbour<'a>(client: Client<'a>, random: &mut SmallRng) -> Client<'a> {
    let (members, may_be_hit) =
        (client.workload.deployment.sites[client.site].members(), random.random_ratio(1, 4));
    let machine = members.into_iter().filter(|machine| may_be_hit || !machine.is_hit.get()).choose(random);
    Client { machine: machine.unwrap_or(client.machine), ..client }
}
