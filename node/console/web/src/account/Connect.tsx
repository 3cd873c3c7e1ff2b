// Gives the commands that connect a computer, with a key of its own filled in.

import { type ReactNode, useState } from "react";
import { own } from "../api/calls";
import { useSpaces } from "../files/Spaces";
import { session } from "../session";
import { t } from "../text/language";
import { type Action, ActionButton } from "../ui/actions";
import { Copy } from "../ui/Copy";
import { lifetimeField, lifetimeS } from "../ui/fields";
import { Status } from "../ui/Icon";
import { Card, Page, useTab } from "../ui/Page";
import { Facts } from "../ui/Table";
import * as recipes from "./recipes";

const PLACEHOLDERS = { access_key: "ACCESS_KEY", secret_key: "SECRET_KEY" };

export function Connect(): ReactNode {
  const [key, setKey] = useState<recipes.KeyPair>();
  const [chosen, setChosen] = useState<string>();
  const spaces = useSpaces().data ?? [];
  const [bucket, pair] = [chosen ?? spaces[0]?.name ?? "BUCKET", key ?? PLACEHOLDERS];
  const [tab, tabs] = useTab("for", {
    mount: t("Mount"),
    sync: t("Synchronise"),
    aws: "aws-cli, boto3",
    s3cmd: "s3cmd",
    login: "mucuractl",
    other: t("Other clients"),
  });
  const create: Action = {
    label: t("Create a key"),
    fields: [{ name: "name", label: t("Name of the computer") }, lifetimeField("365")],
    run: async (values) => {
      const { access_key, secret_key } = await own("CreateOwnKey", {
        name: values("name"),
        lifetime_s: lifetimeS(values),
      });
      setKey({ access_key, secret_key });
    },
  };
  const spaceChoice = (tab === "mount" || tab === "sync") && spaces.length > 0 && (
    <select aria-label={t("Space")} value={bucket} onChange={(event) => setChosen(event.target.value)}>
      {spaces.map(({ name }) => (
        <option key={name}>{name}</option>
      ))}
    </select>
  );
  return (
    <Page title={t("Connect a computer")}>
      <Card
        title={t("1. Give the computer its own key")}
        tools={<ActionButton className="primary small" action={session.user !== null && create} />}
      >
        {key ? (
          <Status tone="good">
            {t("The commands below now contain the key. It is not shown again after you leave this page.")}
          </Status>
        ) : (
          <p>{t("If the computer is lost, you can then delete just that key.")}</p>
        )}
      </Card>
      <Card title={t("2. Run these commands on it")} tools={spaceChoice}>
        {tabs}
        <div className="recipe">
          {(tab === "mount" || tab === "sync") && (
            <Copy label={t("Set up rclone, once")} text={recipes.rcloneRemote(pair)} />
          )}
          {tab === "mount" && (
            <>
              <Copy label={t("Mount the space as a folder on Linux")} text={recipes.mount(bucket)} />
              <Copy label={t("Errors")} text={recipes.checkUploads(bucket)} />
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
                  "This needs rclone 1.66 or later. Keep versions in the space, and use the same site on all computers. After a conflict, both files are kept.",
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
    </Page>
  );
}
