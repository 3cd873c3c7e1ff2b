//! Writes the configurations of ROOT, gfal2, DIRAC and Rucio for `mucuractl client-config`.

use mucura_admin_api::calls::keys::KeyCreated;
use serde_json::json;

use super::client_config::Endpoint;

/// The last line lets `TS3WebFile` ask for many ranges in one request.
pub(super) fn root(endpoint: &Endpoint<'_>, key: &KeyCreated) -> String {
    format!(
        "\nDavix.S3.AccessKey: {}\nDavix.S3.SecretKey: {}\nDavix.S3.Region: {}\nDavix.S3.Alternate: yes\n\
         TS3WebFile.Root.MultiRangeServer: Mucura\n",
        key.access_key, key.secret_key, endpoint.region
    )
}

/// gfal2 finds the section by the host name in capitals. `ALTERNATE` selects path-style URLs.
pub(super) fn gfal(endpoint: &Endpoint<'_>, key: &KeyCreated) -> String {
    format!(
        "[S3:{}]\nACCESS_KEY={}\nSECRET_KEY={}\nREGION={}\nALTERNATE=true\n",
        endpoint.host.to_ascii_uppercase(),
        key.access_key,
        key.secret_key,
        endpoint.region
    )
}

pub(super) fn dirac(name: &str, grid: &Endpoint<'_>, path: &str) -> String {
    let (host, port) = (&grid.host, grid.port);
    format!(
        "{name}
{{
  BackendType = Mucura
  SEType = T0D1
  AccessProtocols = https
  WriteProtocols = https
  OccupancyPlugin = WLCGAccountingHTTPJson
  OccupancyLFN = https://{host}:{port}/.mucura/srr.json
  GFAL2_HTTPS
  {{
    Host = {host}
    Port = {port}
    Protocol = https
    Path = /{path}
    Access = remote
  }}
}}
"
    )
}

/// Without renaming, an upload is not copied a second time. It still appears only when it is complete.
pub(super) fn rucio(name: &str, grid: &Endpoint<'_>, path: &str, token_bases: &[String]) -> String {
    let (rse, host, port) = (name.to_ascii_uppercase(), &grid.host, grid.port);
    // Rucio removes this from the prefix to make the scopes of its tokens.
    let base = token_bases
        .iter()
        .filter(|base| format!("{path}/").starts_with(&format!("{base}/")))
        .max_by_key(|base| base.len());
    let attribute = base
        .map(|base| format!("rucio rse attribute set {rse} --key oidc_base_path --value /{base}\n"))
        .unwrap_or_default();
    let domains = json!({
        "lan": { "read": 1, "write": 1, "delete": 1 },
        "wan": { "read": 1, "write": 1, "delete": 1, "third_party_copy_read": 1, "third_party_copy_write": 1 },
    });
    format!(
        "rucio rse add {rse}\n{attribute}rucio rse protocol add {rse} --scheme davs --hostname {host} --port {port} \\\n  \
         --prefix /{path}/ --impl rucio.rse.protocols.gfal.NoRename \\\n  --domain-json '{domains}'\n"
    )
}
