// Gives the commands that connect a server or an S3 client, with a key of its own filled in.

import { type ReactNode, useState } from "react";
import { SpaceChoice, useSpaces } from "../files/Spaces";
import { session } from "../session";
import { t } from "../text/language";
import { Copy } from "../ui/Copy";
import { Status } from "../ui/Icon";
import { Card, useTab } from "../ui/Page";
import { Facts } from "../ui/Table";
import * as recipes from "./recipes";

const PLACEHOLDERS = { access_key: "ACCESS_KEY", secret_key: "SECRET_KEY" };

export function Servers({
  newKey,
  keyButton,
}: {
  newKey: recipes.KeyPair | undefined;
  keyButton: ReactNode;
}): ReactNode {
  const [chosen, setChosen] = useState<string>();
  const spaces = useSpaces().data ?? [];
  const [bucket, pair] = [chosen ?? spaces[0]?.name ?? "SPACE", newKey ?? PLACEHOLDERS];
  const [tab, tabs] = useTab("for", {
    mount: t("Mount"),
    sync: t("Synchronise"),
    aws: "aws-cli, boto3",
    s3cmd: "s3cmd",
    login: "mucuractl",
    other: t("Other clients"),
  });
  const spaceChoice = (tab === "mount" || tab === "sync") && spaces.length > 0 && (
    <SpaceChoice bucket={bucket} onChange={setChosen} />
  );
  return (
    <Card
      title={t("Servers and S3 clients")}
      tools={
        <>
          {spaceChoice}
          {keyButton}
        </>
      }
    >
      {newKey ? (
        <Status tone="good">
          {t("The commands below now contain the key. It is not shown again after you leave this page.")}
        </Status>
      ) : (
        <p>
          {t("Give the computer its own key.")} {t("If the computer is lost, you can then delete just that key.")}
        </p>
      )}
      {tabs}
      <div className="recipe">
        {(tab === "mount" || tab === "sync") && (
          <Copy label={t("Set up rclone 1.66 or later, once")} text={recipes.rcloneRemote(pair)} />
        )}
        {tab === "mount" && (
          <>
            <Copy label={t("Mount the space as a folder on Linux")} text={recipes.mount(bucket)} />
            <Status tone="warn">
              {t(
                "Writing to the mount succeeds even if the quota is full. The file then stays on the computer, so check the uploads.",
              )}
            </Status>
            <Copy label={t("Show errors, and files that are not uploaded yet")} text={recipes.checkUploads(bucket)} />
            <Copy label={t("Unmount it")} text={recipes.unmount(bucket)} />
            <p>
              {t(
                "A file is uploaded a few seconds after it is closed. There are no locks: if two computers change one file, the last upload wins.",
              )}
            </p>
          </>
        )}
        {tab === "sync" && (
          <>
            <Copy label={t("The first time")} text={recipes.firstSync(bucket)} />
            <Copy label={t("Every time after that, for example from a timer")} text={recipes.sync(bucket)} />
            <p>
              {t(
                "Use the same site on all computers. After a conflict, both files are kept. Deletions reach the other side, however many there are. Files that a run deletes or replaces go to ~/sync-backup on the computer, and to “Deleted files” on the site.",
              )}
            </p>
            <p>
              {t(
                "If the quota is full, the command fails and says so. Never add --resync to it, even if rclone asks for that: it overwrites files. Repeat the commands of the first time instead.",
              )}
            </p>
          </>
        )}
        {tab === "aws" && (
          <Copy label={t("Create the profile mucura, which the AWS SDKs read too")} text={recipes.awsProfile(pair)} />
        )}
        {tab === "s3cmd" && <Copy label={t("Save this as ~/.s3cfg")} text={recipes.s3cmdFile(pair)} />}
        {tab === "login" && (
          <Copy label={t("Sign the computer in for 30 days. This needs no key.")} text={recipes.login()} />
        )}
        {tab === "other" && (
          <Facts
            facts={[
              [t("S3 endpoint"), session.s3_url],
              [t("Region"), session.region],
              [t("Addressing"), t("Path style")],
              [t("Access key"), pair.access_key],
              [t("Secret key"), pair.secret_key],
              [t("Grid endpoint"), session.grid_url],
            ]}
          />
        )}
      </div>
    </Card>
  );
}
