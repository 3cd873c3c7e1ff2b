// "Connect a computer": the synchronised folder and the network drive, and then the commands for servers.

import { type ReactNode, useState } from "react";
import { own } from "../api/calls";
import { session } from "../session";
import { t } from "../text/language";
import { type Action, ActionButton } from "../ui/actions";
import { lifetimeField, lifetimeS } from "../ui/fields";
import { Page } from "../ui/Page";
import { Desktop } from "./Desktop";
import type { KeyPair } from "./recipes";
import { Servers } from "./Servers";

/** The key that was created for a computer, and the button that creates it. */
function useNewKey(): [KeyPair | undefined, ReactNode] {
  const [key, setKey] = useState<KeyPair>();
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
  const button = <ActionButton action={session.user !== null && create} />;
  return [key, button];
}

export function Connect(): ReactNode {
  const [driveKey, driveButton] = useNewKey();
  const [serverKey, serverButton] = useNewKey();
  return (
    <Page title={t("Connect a computer")}>
      <Desktop newKey={driveKey} keyButton={driveButton} />
      <Servers newKey={serverKey} keyButton={serverButton} />
    </Page>
  );
}
