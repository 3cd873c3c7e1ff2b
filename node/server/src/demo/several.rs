//! `mucura demo --sites 2`: several sites that are linked, with a long line between them.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use anyhow::Context as _;
use futures_util::future::{join_all, try_join_all};
use mucura_admin_api::calls::sites::{AcceptSite, InviteSite, ListSites, Site};
use mucura_line::{Quality, Relay};
use mucura_runtime::Runtime;

use crate::demo::ports::PORTS_OF_NODE;
use crate::demo::supervisor::{Demo, DemoOptions, print};
use crate::demo::{hints, samples};
use crate::signals::Signals;

/// Where the line to each site begins. It has the ports of the site's nodes, so that they stay the same.
const LINE: IpAddr = IpAddr::V4(Ipv4Addr::new(127, 0, 0, 2));

pub(super) async fn run(runtime: &Runtime, options: DemoOptions) -> anyhow::Result<()> {
    let mut signals = Signals::listen()?;
    // The lines end with the demo.
    let (mut sites, mut lines) = (Vec::new(), Vec::new());
    let run = async {
        tokio::select! {
            done = start(runtime, &options, &mut sites, &mut lines) => done?,
            () = signals.stop() => return Ok(()),
        }
        let researchers = samples::prepare(runtime, &sites.iter().collect::<Vec<_>>(), &options).await?;
        let states: Vec<_> = sites.iter().map(|site| (&site.state, site.dir.as_path())).collect();
        print(&match options.json {
            true => {
                let described: Vec<_> = sites.iter().map(Demo::describe).collect();
                format!("{}\n", serde_json::json!({ "sites": described }))
            }
            false => {
                let links: Vec<String> = sites.iter().map(Demo::sign_in_link).collect();
                hints::welcome_to_sites(&states, &Vec::from_iter(links.iter().map(String::as_str)))
                    + &researchers
                    + hints::LAST_LINE
            }
        })?;
        let serve = sites.iter_mut().map(|site| async {
            let mut signals = Signals::listen()?;
            site.serve(&mut signals).await
        });
        try_join_all(serve).await.map(|_| ())
    };
    let result = run.await;
    join_all(sites.iter_mut().map(Demo::stop)).await;
    result
}

/// Starts one site after the other, as each takes ports that are free, and links them.
async fn start(
    runtime: &Runtime,
    options: &DemoOptions,
    sites: &mut Vec<Demo>,
    lines: &mut Vec<Relay>,
) -> anyhow::Result<()> {
    for number in 1..=options.sites {
        let name = format!("site{number}");
        let mut of_site = DemoOptions { dir: options.dir.join(&name), name: Some(name), ..options.clone() };
        if let Some(Demo { state, .. }) = sites.first() {
            let ports = state.nodes * PORTS_OF_NODE * (number - 1);
            of_site.s3_port = options.s3_port.and_then(|port| port.checked_add(ports));
            // One root key opens all sites.
            of_site.access_key = Some(state.access_key.clone());
            of_site.secret_key = Some(state.secret_key.clone());
        }
        let mut site = Demo::open(runtime, &of_site).await?;
        site.advertised = Some(LINE);
        let quality = Quality { delay: options.wan / 2, ..Quality::default() };
        for port in &site.state.ports.sites {
            let (from, to) = (SocketAddr::new(LINE, *port), SocketAddr::from((Ipv4Addr::LOCALHOST, *port)));
            let line = Relay::start(from, to, [quality; 2], u64::from(*port));
            lines.push(line.with_context(|| format!("listen on {from}"))?);
        }
        sites.push(site);
        sites.last_mut().context("no site")?.start_all().await?;
    }
    link(sites).await
}

/// Links every two sites that are not linked yet.
async fn link(sites: &[Demo]) -> anyhow::Result<()> {
    for (place, site) in sites.iter().enumerate() {
        let client = site.client()?;
        let known = client.call(&ListSites {}).await?.sites;
        for other in sites.iter().skip(place + 1) {
            let (name, other) = (&other.state.name, other.client()?);
            let there = other.call(&ListSites {}).await?.sites;
            // An earlier start may have been interrupted in between.
            let is_linked = |sites: &[Site], name: &str| sites.iter().any(|site| site.name == name);
            if is_linked(&known, name) && is_linked(&there, &site.state.name) {
                continue;
            }
            let invitation = client.call(&InviteSite { minutes: None }).await?.invitation;
            other.call(&AcceptSite { invitation, link: Some(true) }).await?;
        }
    }
    Ok(())
}
