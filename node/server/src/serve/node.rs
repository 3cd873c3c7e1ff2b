//! A running node: the member of the site, and the S3 front end above it.

use std::num::NonZeroU64;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock, PoisonError, RwLock};
use std::time::Duration;

use anyhow::Context as _;
use mucura_access::policy;
use mucura_backends::{Drivers, Outbound};
use mucura_consensus::Consensus;
use mucura_console::{Console, ConsoleConfig};
use mucura_dav::{Dav, operation_names};
use mucura_files::Files;
use mucura_import::Importer;
use mucura_member::{LockedDir, Member, MemberConfig, Membership};
use mucura_mesh::identity::Validity;
use mucura_people::{AccountService, GridConfig};
use mucura_runtime::{Runtime, Timings};
use mucura_s3::{OldSignatures, S3, S3Config};
use mucura_server_http::TransferClient;
use mucura_server_http::notify::{HttpCourier, trusted_authorities};
use mucura_store::{ForwardedRequests, Store, Work};
use mucura_telemetry::{Metrics, SiteSample};
use tokio::sync::watch;
use tokio::time::Instant;

use crate::admin::dumps::OpenDumps;
use crate::admin::{ConsoleCalls, Nonces};
use crate::audit::{Act, Audit};
use crate::config::Settings;
use crate::grid::GridKeeper;
use crate::outside_services::OutsideServices;
use crate::serve::accounts;
use crate::serve::known_disks::KnownDisks;
use crate::serve::loaded::LoadedFiles;
use crate::serve::network::Network;
use crate::serve::traffic_history::RecentTraffic;
use crate::site_keys::ReloadKeys;
use crate::tls::CertificateKeeper;

/// How long the S3 front end may take to end its tasks.
const CLOSE_S3_TIMEOUT: Duration = Duration::from_secs(10);
/// How long all layers below the front end may take to close, together.
const CLOSE_MEMBER_TIMEOUT: Duration = Duration::from_secs(30);

/// A running node, with all that the handlers of the admin API use.
pub(crate) struct Node {
    pub(crate) runtime: Runtime,
    /// The node's directory.
    pub(crate) dir: PathBuf,
    /// The region for which S3 requests are signed.
    pub(crate) region: String,
    pub(crate) member: Member,
    pub(crate) membership: Membership,
    pub(crate) consensus: Consensus,
    pub(crate) store: Store,
    pub(crate) accounts: AccountService,
    pub(crate) outside_services: OutsideServices,
    /// What is wrong with the URLs that users are given.
    pub(crate) address_warnings: Vec<String>,
    /// The dates of the certificates in `node.extra_ca_file`.
    pub(crate) extra_authorities: Vec<Validity>,
    pub(crate) importer: Importer,
    pub(crate) s3: S3,
    pub(crate) dav: Dav,
    pub(crate) disks: KnownDisks,
    /// Set only in a demo, all of whose drives share one file system.
    pub(crate) drives_per_disk: OnceLock<NonZeroU64>,
    pub(crate) dumps: OpenDumps,
    pub(crate) metrics: Arc<Metrics>,
    /// None if the operator wants no audit log.
    pub(crate) audit: Option<Audit>,
    pub(crate) traffic: RecentTraffic,
    /// SHA-256 of the certificate of the admin API, in hexadecimal digits.
    pub(crate) certificate: String,
    /// The dates of the certificate of the S3 endpoint; not set without HTTPS.
    s3_certificate: OnceLock<watch::Receiver<Validity>>,
    /// The same for the grid port; not set without one.
    grid_certificate: OnceLock<watch::Receiver<Validity>>,
    pub(crate) nonces: Nonces,
    pub(crate) admin_calls: Timings<&'static str>,
    pub(super) counted: RwLock<Option<SiteSample>>,
    ending: AtomicBool,
}

/// The node, once it has started. Until this is set, the admin endpoint answers calls with 503.
pub(crate) type RunningNode = Arc<OnceLock<Arc<Node>>>;

impl Node {
    pub(super) async fn start(
        settings: &Settings,
        runtime: &Runtime,
        network: &Network,
        dir: LockedDir,
        config: MemberConfig,
        certificate: String,
        grid: GridConfig,
    ) -> anyhow::Result<Self> {
        let (audit_settings, path) = (settings.audit.clone(), dir.dir().path().to_owned());
        let audit = runtime.blocking.run(move || Audit::open(&audit_settings, &path)).await??;
        let extra = super::extra_authorities(runtime, settings).await?;
        let (for_mail, disk, extra_for_mail) = (settings.clone(), runtime.disk.clone(), extra.clone());
        let mailer =
            runtime.blocking.run(move || accounts::mailer(&for_mail, &*disk, extra_for_mail)).await??;
        let node_dir = dir.dir().path().to_owned();
        let member = Member::start(config, dir, runtime, &network.datagrams).await?;
        if let Some(sites) = &member.sites {
            // The settings were checked when they were read.
            sites.limit(settings.sites.limits.iter().filter_map(|limit| limit.parse().ok()).collect());
        }
        let (membership, store) = (member.membership.clone(), member.store.clone());
        let mut authorities = runtime.blocking.run(trusted_authorities).await?;
        let extra_authorities = extra.iter().filter_map(|der| Validity::read(der)).collect();
        authorities.add_parsable_certificates(extra);
        let outbound = Outbound { authorities: authorities.clone(), dialer: network.streams.clone() };
        store.deliver_events(Arc::new(HttpCourier::new(settings.s3.region.clone(), outbound.clone())?));
        let drivers = Drivers {
            runtime: Runtime { clock: member.consensus.clock(), ..runtime.clone() },
            outbound: outbound.clone(),
        };
        store.use_backends(Arc::new(drivers.clone()));
        let importer =
            Importer { store: store.clone(), drivers, storage_classes: settings.s3.storage_classes.clone() };
        importer.run_job();
        let metrics = Arc::new(Metrics::new(&operation_names())?);
        // Requests are judged by the right time, even if the clock of this machine is wrong.
        let runtime = Runtime { clock: member.consensus.clock(), ..runtime.clone() };
        let requests = audit.as_ref().map(|audit| audit.requests.clone());
        let allowed =
            settings.grid.allowed_networks.iter().filter_map(|text| policy::Network::parse(text)).collect();
        let remote = Arc::new(TransferClient::new(allowed, authorities, grid.trust.clone()));
        let s3_config = S3Config { audit: requests, ..s3_config(settings, &membership) };
        let accounts =
            accounts::start(settings, &membership.site_name, (outbound, mailer, grid), &store, &runtime)?;
        let s3 = S3::new(s3_config, store.clone(), accounts.clone(), runtime.clone(), metrics.clone())
            .context("start the S3 front end")?;
        let disks = KnownDisks::default();
        member.spawn(disks.clone().follow(runtime.clone(), store.clone(), node_dir.clone()));
        let traffic = RecentTraffic::default();
        member.spawn(traffic.clone().record(metrics.clone(), runtime.clock.clone()));
        Ok(Self {
            runtime,
            dir: node_dir,
            outside_services: OutsideServices::new(accounts.clone(), store.clone()),
            address_warnings: settings.address_warnings(),
            extra_authorities,
            region: settings.s3.region.clone(),
            consensus: member.consensus.clone(),
            member,
            membership,
            store,
            importer,
            accounts,
            dav: Dav::new(Files::start(s3.clone()), remote),
            s3,
            metrics,
            audit,
            traffic,
            disks,
            certificate,
            s3_certificate: OnceLock::new(),
            grid_certificate: OnceLock::new(),
            drives_per_disk: OnceLock::new(),
            dumps: OpenDumps::default(),
            nonces: Nonces::default(),
            admin_calls: Timings::default(),
            counted: RwLock::default(),
            ending: AtomicBool::new(false),
        })
    }

    /// Notes an act of an operator in the audit log.
    pub(crate) fn note(&self, act: &Act<'_>) {
        if let Some(audit) = &self.audit {
            audit.note(act);
        }
    }

    /// The web console, the sign-in pages and the self-service API.
    pub(super) fn console(self: &Arc<Self>, settings: &Settings) -> Arc<Console> {
        let config = ConsoleConfig {
            url: settings.console.url.clone(),
            s3_url: settings.s3.url.clone(),
            region: self.region.clone(),
            site: self.membership.site,
            node: self.membership.node,
            operator_networks: settings
                .console
                .operator_networks
                .iter()
                .filter_map(|text| policy::Network::parse(text))
                .collect(),
            audit: self.audit.as_ref().map(|audit| audit.requests.log.clone()),
        };
        Console::new(config, self.accounts.clone(), self.dav.clone(), Arc::new(ConsoleCalls(self.clone())))
    }

    /// Serves the requests that linked sites forward, for as long as the result is kept.
    pub(super) fn serve_other_sites(&self, console: &Arc<Console>) -> Arc<dyn ForwardedRequests> {
        let handler = console.for_other_sites();
        if let Some(sites) = &self.member.sites {
            sites.serve_forwarded(&handler);
        }
        handler
    }

    pub(crate) fn audit_lines_lost(&self) -> u64 {
        self.audit.as_ref().map_or(0, Audit::lost)
    }

    /// Takes the encryption keys into use, and starts to follow changes of them and of the certificate.
    pub(super) fn follow_files(&self, files: LoadedFiles) -> anyhow::Result<()> {
        let LoadedFiles { site_keys, certificate, grid, mut hangup } = files;
        if let Some((keys, source)) = site_keys {
            self.store.use_keys(keys).context("activate the encryption keys")?;
            let store = self.store.clone();
            self.store.run(move || ReloadKeys { keys: source.clone(), store: store.clone() });
        }
        if let Some(certificate) = certificate {
            self.s3_certificate.get_or_init(|| certificate.validity());
            self.store.run(move || certificate.clone());
        }
        if let Some(grid) = grid {
            if let Some(certificate) = &grid.certificate {
                self.grid_certificate.get_or_init(|| certificate.validity());
            }
            self.store.run(move || grid.clone());
        }
        let store = self.store.clone();
        self.member.spawn(async move {
            loop {
                hangup.next().await;
                store.run_own_work(ReloadKeys::KIND.name);
                store.run_own_work(CertificateKeeper::KIND.name);
                store.run_own_work(GridKeeper::KIND.name);
            }
        });
        Ok(())
    }

    pub(crate) fn s3_certificate(&self) -> Option<Validity> {
        self.s3_certificate.get().map(|validity| *validity.borrow())
    }

    pub(crate) fn grid_certificate(&self) -> Option<Validity> {
        self.grid_certificate.get().map(|validity| *validity.borrow())
    }

    /// The figures of the last count of the site; none if that count failed.
    pub(crate) fn counted(&self) -> Option<SiteSample> {
        self.counted.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Whether the node was told to stop.
    pub(crate) fn is_ending(&self) -> bool {
        self.ending.load(Ordering::Relaxed)
    }

    pub(super) fn set_ending(&self) {
        self.ending.store(true, Ordering::Relaxed);
    }

    pub(super) async fn close(&self) {
        self.s3.shutdown(Instant::now() + CLOSE_S3_TIMEOUT).await;
        self.member.close(Instant::now() + CLOSE_MEMBER_TIMEOUT).await;
    }
}

fn s3_config(settings: &Settings, membership: &Membership) -> S3Config {
    let host_id = format!("node-{}", membership.node);
    S3Config {
        url: settings.s3.url.clone(),
        website_domains: settings.s3.website_domains.clone(),
        storage_classes: settings.s3.storage_classes.clone(),
        signature_v2: match settings.s3.signature_v2 {
            0 => OldSignatures::Nowhere,
            1 => OldSignatures::InLinks,
            _ => OldSignatures::Everywhere,
        },
        user_directory: settings.s3.user_directory == 1,
        sandbox: settings.s3.sandbox == 1,
        console_host: settings
            .console
            .url
            .parse::<http::Uri>()
            .ok()
            .and_then(|url| url.host().map(str::to_owned)),
        kms_keys: settings.encryption.kms_keys.clone(),
        ..S3Config::new(settings.s3.region.clone(), settings.s3.domains.clone(), host_id)
    }
}
