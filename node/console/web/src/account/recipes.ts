// The commands and configurations that connect a computer.

import { session } from "../session";
import { command, quote } from "../text/shell";

export interface KeyPair {
  access_key: string;
  secret_key: string;
}

export function rcloneRemote(key: KeyPair): string {
  const settings = [
    `endpoint=${session.s3_url}`,
    `region=${session.region}`,
    `access_key_id=${key.access_key}`,
    `secret_access_key=${key.secret_key}`,
  ];
  return `rclone config create mucura s3 provider=Other no_check_bucket=true ${command(...settings)}`;
}

export function mount(bucket: string): string {
  return `mkdir -p ~/mucura\nrclone mount mucura:${bucket} ~/mucura --vfs-cache-mode full --dir-cache-time 30s --daemon`;
}

export const UNMOUNT = "fusermount3 -u ~/mucura";

export function firstSync(bucket: string): string {
  return [
    // The marker has the same date on every computer. Otherwise rclone stops, because "all files were changed".
    "mkdir -p ~/sync && touch -d 2020-01-01T00:00:00Z ~/sync/RCLONE_TEST",
    `rclone copy --ignore-existing ~/sync/RCLONE_TEST mucura:${bucket}/sync`,
    `rclone bisync ~/sync mucura:${bucket}/sync --check-access --resync --resync-mode newer`,
  ].join("\n");
}

export function sync(bucket: string): string {
  return `rclone bisync ~/sync mucura:${bucket}/sync --check-access --resilient --recover --max-lock 2m --conflict-resolve newer`;
}

export function awsProfile(key: KeyPair): string {
  const settings = {
    endpoint_url: session.s3_url,
    region: session.region,
    aws_access_key_id: key.access_key,
    aws_secret_access_key: key.secret_key,
  };
  const lines = Object.entries(settings).map(
    ([name, value]) => `aws configure set --profile mucura ${name} ${quote(value)}`,
  );
  return [...lines, "aws --profile mucura s3 ls"].join("\n");
}

export function s3cmdFile(key: KeyPair): string {
  const { host, protocol } = new URL(session.s3_url);
  const settings = {
    ...key,
    host_base: host,
    host_bucket: host,
    bucket_location: session.region,
    use_https: protocol === "https:" ? "True" : "False",
  };
  return ["[default]", ...Object.entries(settings).map(([name, value]) => `${name} = ${value}`)].join("\n");
}

export function login(): string {
  return `mucuractl login ${location.origin}\nmkdir -p ~/.aws && mucuractl client-config aws >> ~/.aws/config\naws --profile mucura s3 ls`;
}
