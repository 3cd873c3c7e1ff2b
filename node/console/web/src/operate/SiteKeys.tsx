// The keys and certificates that the nodes share, and their rotation.

import type { ReactNode } from "react";
import { admin } from "../api/calls";
import { useAdmin } from "../api/queries";
import { list } from "../text/format";
import { ctl } from "../text/shell";
import { type Action, ActionButton } from "../ui/actions";
import { NewKey } from "../ui/fields";
import { Status } from "../ui/Icon";
import { Card, Page } from "../ui/Page";
import { Incomplete, Loaded } from "../ui/States";
import { Table } from "../ui/Table";
import { t } from "./text";

function rotations(site: string): Action[] {
  const dangerous = { isDangerous: true, confirmation: site };
  return [
    {
      ...dangerous,
      label: t("Replace the root key"),
      call: "RotateRootKey",
      plan: async () =>
        t(
          "The old key stops working at once, for S3 and for the admin API. Every session of root ends, also this one.",
        ),
      command: () => ctl("rotate root-key"),
      run: async () => <NewKey created={await admin("RotateRootKey", {})} />,
    },
    {
      ...dangerous,
      label: t("Replace the site key"),
      call: "RotateSiteKey",
      plan: async () =>
        t("All nodes must be running. Stored data stays readable. All browser sessions and temporary credentials end."),
      command: () => ctl("rotate site-key"),
      run: async () => {
        const { number, waits_for } = await admin("RotateSiteKey", {});
        return (
          <p>
            {waits_for.length > 0
              ? t("Key {number} is used once these nodes have it: {nodes}", { number, nodes: list(waits_for) })
              : t("Key {number} is in use.", { number })}
          </p>
        );
      },
    },
    {
      ...dangerous,
      label: t("Replace the CA"),
      call: "RotateAuthority",
      plan: async () => t("Every node gets a new certificate within seconds. Earlier join tokens become invalid."),
      command: () => ctl("rotate authority"),
      run: async () => (
        <p>
          {t(
            "The new key is in {file} on node {node}. Keep a copy in a safe place.",
            await admin("RotateAuthority", {}),
          )}
        </p>
      ),
    },
  ];
}

export function SiteKeys(): ReactNode {
  const [status, progress] = [useAdmin("GetStatus"), useAdmin("GetRewrap")];
  const rewrap = progress.data?.rewrap;
  const start: Action = {
    label: t("Start a rewrap"),
    call: "StartRewrap",
    command: () => ctl("encryption rewrap"),
    run: () => admin("StartRewrap", {}),
  };
  return (
    <Page title={t("Keys and certificates")}>
      <Loaded query={status}>
        {({ site, nodes, authority }) => (
          <>
            <Card
              title={t("Nodes")}
              tools={rotations(site).map((action) => <ActionButton key={action.label} action={action} />)}
            >
              <Table
                label={t("Keys and certificates")}
                items={nodes}
                id={({ id }) => id}
                empty=""
                columns={[
                  [t("Node"), ({ name }) => name],
                  [
                    t("Certificate"),
                    ({ certificate_valid: isValid }) =>
                      isValid != null && (
                        <Status tone={isValid ? "good" : "bad"}>{isValid ? t("Valid") : t("Invalid")}</Status>
                      ),
                  ],
                  [t("Has the key of the CA"), ({ id }) => (authority?.includes(id) ? t("Yes") : "–")],
                  [t("Active encryption key"), ({ encryption }) => encryption?.active],
                  [
                    t("All encryption keys"),
                    ({ encryption }) => (
                      <code>
                        {list(encryption?.keys.map(({ number, fingerprint }) => `${number}: ${fingerprint}`) ?? [])}
                      </code>
                    ),
                    "wide",
                  ],
                ]}
              />
            </Card>
            <Card title={t("Old encryption keys")} tools={<ActionButton action={start} />}>
              <p>
                {t(
                  "A rewrap encrypts the data keys of all objects with the active key, so that old keys can be removed.",
                )}
              </p>
              <Incomplete queries={[progress]} />
              {rewrap && (
                <Status tone={rewrap.left > 0 ? "bad" : rewrap.finished ? "good" : "busy"}>
                  {t("{seen, number} checked, {rewrapped, number} rewrapped, {left, number} without their key", {
                    seen: rewrap.seen,
                    rewrapped: rewrap.rewrapped,
                    left: rewrap.left,
                  })}
                </Status>
              )}
            </Card>
          </>
        )}
      </Loaded>
    </Page>
  );
}
