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
  return `rclone config create mucura s3 provider=Other no_check_bucket=true directory_markers=true ${command(...settings)}`;
}

export function mount(bucket: string): string {
  const cache = "--vfs-cache-mode full --dir-cache-time 30s --cache-dir ~/.cache/rclone";
  return [
    "mkdir -p ~/mucura",
    // With a log file, the daemon keeps its standard error open, and ssh or cron would wait for it.
    `rclone mount mucura:${bucket} ~/mucura ${cache} --log-file ~/mucura.log --daemon 2>> ~/mucura.log`,
    "mountpoint ~/mucura",
  ].join("\n");
}

/** Reads the records of rclone's cache, so it also works after unmounting. */
function listUnsent(bucket: string): string {
  return `find ~/.cache/rclone/vfsMeta/mucura/${bucket} -type f -exec grep -q '"Dirty": true' {} ';' -printf 'not uploaded: %P\\n'`;
}

export function checkUploads(bucket: string): string {
  return `tail ~/mucura.log\n${listUnsent(bucket)}`;
}

export function unmount(bucket: string): string {
  return `fusermount3 -u ~/mucura\n${listUnsent(bucket)}`;
}

const SYNC_STATE = "~/.cache/mucura-sync";

function bisync(bucket: string): string {
  return `rclone bisync ~/sync mucura:${bucket}/sync --workdir ${SYNC_STATE} --check-access`;
}

export function firstSync(bucket: string): string {
  return [
    // With the state of an earlier setup, a new marker in an empty folder would mean that all files were deleted.
    // The marker has the same date on every computer. Otherwise rclone stops, because "all files were changed".
    `mkdir -p ~/sync && rm -rf ${SYNC_STATE} && touch -d 2020-01-01T00:00:00Z ~/sync/RCLONE_TEST`,
    `rclone copy --ignore-existing ~/sync/RCLONE_TEST mucura:${bucket}/sync`,
    // A resync overwrites one of two files that differ, so it sees only the marker. A regular run keeps both.
    `${bisync(bucket)} --resync --include /RCLONE_TEST`,
    sync(bucket),
  ].join("\n");
}

export function sync(bucket: string): string {
  return [
    `${bisync(bucket)} --resilient --recover --max-lock 2m --conflict-resolve newer`,
    // The final check would abort if one side has removed a folder in which the other side has changed a file.
    "--create-empty-src-dirs --check-sync=false",
    // A rename can delete up to 100 % of the files. Deleting first frees the quota for their new names.
    "--max-delete 100 --delete-before",
    // This form of the date has no percent sign, which would end the command in a crontab.
    "--backup-dir1 ~/sync-backup/$(date -Ins)",
  ].join(" ");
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
