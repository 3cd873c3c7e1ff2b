//! Writes the welcome text of a demo, with commands that can be copied into a terminal.

use std::path::Path;

use crate::demo::state::DemoState;

/// Scripts wait for this line, so it comes last.
pub(super) const LAST_LINE: &str = "\nCtrl-C ends the demo; the data stays.\n";

/// The text that `mucura demo` prints once the site is ready: addresses, keys, and a line for each client.
/// `is_running` tells of each node whether it is still one of the site.
pub(super) fn welcome(
    state: &DemoState,
    is_running: &[bool],
    region: &str,
    dir: &Path,
    link: &str,
) -> String {
    let ca = state.ca_certificate(dir).map(|path| path.display().to_string());
    let for_ca = |text: &dyn Fn(&str) -> String| ca.as_deref().map(text).unwrap_or_default();
    let dir = dir.display();
    let endpoints = state.endpoints();
    let mut running = endpoints.iter().zip(is_running).filter(|(_, is_running)| **is_running);
    let first = running.next().map_or("", |(endpoint, _)| endpoint);
    let (access, secret) = (&state.access_key, &state.secret_key);
    let mut nodes = String::new();
    for (number, ((s3, admin), is_running)) in
        (1..).zip(endpoints.iter().zip(state.admin_urls()).zip(is_running))
    {
        nodes.push_str(&match is_running {
            true => format!("  node {number}   S3 {s3}   admin {admin}\n"),
            false => format!("  node {number}   was removed from the site\n"),
        });
    }
    format!(
        "The site is ready, in {dir}\n\
         {nodes}\
         \x20 access key  {access}\n\
         \x20 secret key  {secret}\n\
         \x20 region      {region}\n\
         {ca_line}\
         \n\
         {browser}\
         \n\
         aws-cli:\n\
         \x20 export AWS_ACCESS_KEY_ID={access} AWS_SECRET_ACCESS_KEY={secret} AWS_DEFAULT_REGION={region} AWS_ENDPOINT_URL={first}{ca_variable}\n\
         \x20 aws s3 mb s3://first && aws s3 cp /etc/hostname s3://first/ && aws s3 ls s3://first\n\
         \n\
         boto3:\n\
         \x20 python3 -c \"import boto3; s3 = boto3.client('s3', endpoint_url='{first}', {ca_argument}region_name='{region}', aws_access_key_id='{access}', aws_secret_access_key='{secret}'); print(s3.list_buckets()['Buckets'])\"\n\
         \n\
         rclone:\n\
         \x20 {ca_unset}rclone lsd --s3-provider Other --s3-endpoint {first} --s3-region {region} --s3-access-key-id {access} --s3-secret-access-key {secret} {ca_option}:s3:\n\
         \n\
         mucuractl:\n\
         {path_line}\
         \x20 MUCURA_ADMIN={admins} MUCURA_ACCESS_KEY={access} MUCURA_SECRET_KEY={secret} mucuractl status\n\
         \n\
         Be a researcher with a personal bucket (open the link that the first command prints):\n\
         \x20 MUCURA_ADMIN={admins} MUCURA_ACCESS_KEY={access} MUCURA_SECRET_KEY={secret} mucuractl user invite alice\n\
         \x20 mucuractl login {console}{ca_file}\n\
         \x20 mucuractl client-config aws\n\
         \n\
         Synchronise her folder (works with the Nextcloud clients):\n\
         \x20 server address  {console}\n\
         \n\
         Stop a node, start it again:\n\
         \x20 mucura demo-node {last} kill --dir {dir}\n\
         \x20 mucura demo-node {last} start --dir {dir}\n",
        browser = in_browser(&[link]),
        ca_line = for_ca(&|ca| format!("  CA          {ca}\n")),
        ca_variable = for_ca(&|ca| format!(" AWS_CA_BUNDLE={ca}")),
        ca_argument = for_ca(&|ca| format!("verify='{ca}', ")),
        // The line for aws-cli exports AWS_CA_BUNDLE, and rclone fails while it is set.
        ca_unset = for_ca(&|_| "env -u AWS_CA_BUNDLE ".to_owned()),
        ca_option = for_ca(&|ca| format!("--ca-cert {ca} ")),
        console = is_running
            .iter()
            .zip(state.console_urls())
            .find(|(is_running, _)| **is_running)
            .map(|(_, url)| url)
            .unwrap_or_default(),
        ca_file = for_ca(&|ca| format!(" --ca-file {ca}")),
        path_line = path_line(),
        admins = state.admin_urls().join(","),
        last = is_running.iter().rposition(|is_running| *is_running).map_or(1, |index| index + 1),
    )
}

/// The command that lets a shell find the `mucuractl` beside this program; empty if it is on the `PATH` already.
fn path_line() -> String {
    let program = std::env::current_exe().unwrap_or_default();
    let is_on_path = |folder: &Path| {
        std::env::split_paths(&std::env::var_os("PATH").unwrap_or_default()).any(|it| it == folder)
    };
    let folder = program.parent().filter(|folder| !is_on_path(folder));
    folder
        .map(|it| format!("  export PATH='{}':\"$PATH\"\n", it.display().to_string().replace('\'', r"'\''")))
        .unwrap_or_default()
}

/// The links that open the console, or why this program has none.
fn in_browser(links: &[&str]) -> String {
    match mucura_console::licences() {
        Ok(_) => format!("Open the web console as root: {}\n", links.join("\nAt the next site: ")),
        Err(why) => format!("Note: {why}\n"),
    }
}

/// The text that `mucura demo --sites` prints: the addresses of the sites, and how to share a bucket.
pub(super) fn welcome_to_sites(sites: &[(&DemoState, &Path)], links: &[&str]) -> String {
    let Some((first, _)) = sites.first() else { return String::new() };
    let others: Vec<&str> = sites.iter().skip(1).map(|(state, _)| state.name.as_str()).collect();
    let (access, secret) = (&first.access_key, &first.secret_key);
    let endpoint = |state: &DemoState| state.endpoints().first().cloned().unwrap_or_default();
    let mut table = String::new();
    for (state, dir) in sites {
        let admin = state.admin_urls().join(",");
        table.push_str(&format!(
            "  {}   S3 {}   admin {admin}   {}\n",
            state.name,
            endpoint(state),
            dir.display()
        ));
    }
    let second = sites.get(1).map(|(state, _)| endpoint(state)).unwrap_or_default();
    format!(
        "{count} sites are ready and linked\n\
         {table}\
         \x20 access key  {access}\n\
         \x20 secret key  {secret}\n\
         \n\
         {browser}\
         The server address for sync clients: {sync_urls}\n\
         \n\
         Replicate a bucket, and write to it:\n\
         \x20 export AWS_ACCESS_KEY_ID={access} AWS_SECRET_ACCESS_KEY={secret} AWS_DEFAULT_REGION=us-east-1\n\
         \x20 export MUCURA_ADMIN={admin} MUCURA_ACCESS_KEY={access} MUCURA_SECRET_KEY={secret}\n\
         {path_line}\
         \x20 aws --endpoint-url {here} s3 mb s3://shared\n\
         \x20 mucuractl bucket replicate shared --to {others}\n\
         \x20 aws --endpoint-url {here} s3 cp /etc/hostname s3://shared/\n\
         When the bucket has reached the other site, some seconds later:\n\
         \x20 aws --endpoint-url {second} s3 ls s3://shared\n",
        browser = in_browser(links),
        path_line = path_line(),
        sync_urls = sites
            .iter()
            .flat_map(|(state, _)| state.console_urls().into_iter().next())
            .collect::<Vec<_>>()
            .join(" or "),
        count = sites.len(),
        admin = first.admin_urls().join(","),
        here = endpoint(first),
        others = others.join(" --to "),
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::demo::ports::Ports;

    fn state(tls: bool) -> DemoState {
        DemoState {
            name: "demo".to_owned(),
            nodes: 2,
            drives: 2,
            tls,
            ports: Ports {
                s3: vec![9000, 9001],
                admin: vec![9002, 9003],
                mesh: vec![1, 2],
                health: vec![3, 4],
                sites: vec![5, 6],
            },
            was_complete: true,
            access_key: "AK".to_owned(),
            secret_key: "SK".to_owned(),
        }
    }

    #[test]
    fn every_node_and_a_line_for_each_client_is_shown() {
        let text = welcome(
            &state(false),
            &[true; 2],
            "us-east-1",
            Path::new("/tmp/demo"),
            "http://127.0.0.1:9006/auth/key",
        );
        for part in [
            "node 2   S3 http://127.0.0.1:9001   admin https://127.0.0.1:9003",
            "AWS_ENDPOINT_URL=http://127.0.0.1:9000",
            "boto3.client('s3', endpoint_url='http://127.0.0.1:9000'",
            "rclone lsd --s3-provider Other --s3-endpoint http://127.0.0.1:9000",
            "demo-node 2 start --dir /tmp/demo",
        ] {
            assert!(text.contains(part), "{part:?} is not in\n{text}");
        }
        assert!(!text.contains("ca.pem"));
    }

    #[test]
    fn with_https_every_client_is_given_the_authority() {
        let text = welcome(
            &state(true),
            &[true; 2],
            "us-east-1",
            Path::new("/tmp/demo"),
            "http://127.0.0.1:9006/auth/key",
        );
        for part in [
            "node 2   S3 https://127.0.0.1:9001   admin https://127.0.0.1:9003",
            "AWS_ENDPOINT_URL=https://127.0.0.1:9000 AWS_CA_BUNDLE=/tmp/demo/ca.pem",
            "verify='/tmp/demo/ca.pem'",
            "env -u AWS_CA_BUNDLE rclone lsd",
            "--ca-cert /tmp/demo/ca.pem :s3:",
        ] {
            assert!(text.contains(part), "{part:?} is not in\n{text}");
        }
    }
}
