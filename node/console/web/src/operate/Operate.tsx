// Chooses among the screens of operators. Users never load this part of the console.

import type { ReactNode } from "react";
import { Page } from "../ui/Page";
import { Empty } from "../ui/States";
import { Accounts } from "./Accounts";
import { Audit } from "./Audit";
import { Buckets } from "./Buckets";
import { Drills } from "./Drills";
import { Explain } from "./Explain";
import { Jobs } from "./Jobs";
import { Nodes } from "./Nodes";
import { Overview } from "./Overview";
import { Runbook } from "./Runbook";
import { Settings } from "./Settings";
import { SiteKeys } from "./SiteKeys";
import { Sites } from "./Sites";
import { Storage } from "./Storage";
import { t } from "./text";
import { Usage } from "./Usage";

const SCREENS: Record<string, () => ReactNode> = {
  "/operate": Overview,
  "/operate/nodes": Nodes,
  "/operate/storage": Storage,
  "/operate/jobs": Jobs,
  "/operate/sites": Sites,
  "/operate/buckets": Buckets,
  "/operate/accounts": Accounts,
  "/operate/usage": Usage,
  "/operate/explain": Explain,
  "/operate/audit": Audit,
  "/operate/drills": Drills,
  "/operate/keys": SiteKeys,
  "/operate/settings": Settings,
};

export default function Operate({ path }: { path: string }): ReactNode {
  const Screen = SCREENS[path.replace(/\/$/, "")];
  if (Screen) return <Screen />;
  const runbook = /^\/operate\/runbooks\/(.+)/.exec(path)?.[1];
  if (runbook) return <Runbook name={runbook} />;
  return (
    <Page title={t("Not found")}>
      <Empty icon="search" title={t("There is no such page.")} />
    </Page>
  );
}
