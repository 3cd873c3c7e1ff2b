// The side bar: the views, the person's usage, the language and the theme.

import type { ReactNode } from "react";
import { Link } from "wouter";
import { useAdmin, useOwn } from "./api/queries";
import { spaceName } from "./files/names";
import { folderUrl, parsePath } from "./files/paths";
import { useSpaces } from "./files/Spaces";
import { Fill } from "./history/Fill";
import { setLanguage, setTheme } from "./preferences";
import { isRoot, may, session } from "./session";
import { LANGUAGES, language, t } from "./text/language";
import { adminRoleName } from "./ui/fields";
import { Icon, type IconName, Logo } from "./ui/Icon";
import { isMenuOpen } from "./ui/Page";

const SPACES_SHOWN = 8;

type Item = [href: string, icon: IconName, label: string, badge?: number];

export function Navigation({ path }: { path: string }): ReactNode {
  const isOperating = path.startsWith("/operate");
  return (
    <nav aria-label={t("Views")}>
      <div className="brand">
        <Logo />
        Mucura <small>{session.site}</small>
        <button
          type="button"
          className="bare menu-button"
          aria-label={t("Close")}
          onClick={() => isMenuOpen.set(false)}
        >
          <Icon name="close" />
        </button>
      </div>
      {session.operator && (
        <div className="switch">
          <Link href="/files" aria-current={!isOperating}>
            {t("Files")}
          </Link>
          <Link href="/operate" aria-current={isOperating}>
            {t("Operate")}
          </Link>
        </div>
      )}
      {isOperating && session.operator ? <OperatorItems path={path} /> : <UserItems path={path} />}
      <Footer />
    </nav>
  );
}

function Group({ title, items, current }: { title: string; items: Array<Item | false>; current: string }): ReactNode {
  const present = items.filter((item) => item !== false);
  if (present.length === 0) return null;
  return (
    <>
      <h2>{title}</h2>
      {present.map(([href, icon, label, badge]) => (
        <Link key={href} className="item" href={href} aria-current={href === current && "page"}>
          <Icon name={icon} />
          <span>{label}</span>
          {Boolean(badge) && <small>{badge}</small>}
        </Link>
      ))}
    </>
  );
}

function UserItems({ path }: { path: string }): ReactNode {
  const [spaces, shares] = [useSpaces().data ?? [], useOwn("ListOwnShares").data];
  const [section, { bucket }] = parsePath(path);
  const current = ["trash", "activity"].includes(section)
    ? `/${section}`
    : bucket && section === "files"
      ? folderUrl({ bucket, key: "" })
      : path;
  const isUser = session.user !== null;
  if (!isUser && !isRoot()) return null;
  const ofSpaces = spaces
    .slice(0, SPACES_SHOWN)
    .map(
      ({ name, isOwn }): Item => [folderUrl({ bucket: name, key: "" }), isOwn ? "folder" : "people", spaceName(name)],
    );
  return (
    <>
      <Group title={t("Spaces")} current={current} items={[...ofSpaces, ["/files", "table", t("All spaces")]]} />
      <Group
        title={t("Sharing")}
        current={current}
        items={[
          isUser && ["/sharing/received", "people", t("Shared with me"), shares?.received.length],
          isUser && ["/sharing/given", "link", t("Shared by me"), shares?.given.length],
        ]}
      />
      <Group
        title={t("Tools")}
        current={current}
        items={[
          ["/activity", "clock", t("Activity")],
          ["/trash", "trash", t("Deleted files")],
          isUser && ["/account/storage", "chart", t("Storage")],
          ["/account/connect", "computer", t("Connect a computer")],
          isUser && ["/account/computers", "sites", t("Computers")],
          isUser && ["/account/keys", "key", t("Access keys")],
          isUser && ["/account", "settings", t("Account")],
        ]}
      />
    </>
  );
}

function OperatorItems({ path }: { path: string }): ReactNode {
  const [status, waiting] = [useAdmin("GetStatus").data, useAdmin("ListEnrolments").data?.enrolments.length];
  const faults =
    status && [...status.nodes, ...status.drives].filter(({ state }) => ["down", "failed"].includes(state)).length;
  return (
    <>
      <Group
        title={t("Site")}
        current={path}
        items={[
          ["/operate", "pulse", t("Overview")],
          ["/operate/nodes", "nodes", t("Nodes and drives"), faults],
          ["/operate/storage", "table", t("Storage classes")],
          ["/operate/jobs", "clock", t("Background jobs")],
          ["/operate/sites", "sites", t("Linked sites")],
          ["/operate/buckets", "folder", t("Buckets")],
        ]}
      />
      <Group
        title={t("People")}
        current={path}
        items={[
          ["/operate/accounts", "people", t("Accounts"), waiting],
          ["/operate/usage", "chart", t("Usage and quotas")],
          may("ExplainAccess") && ["/operate/explain", "shield", t("Explain access")],
          ["/operate/audit", "lines", t("Audit log")],
        ]}
      />
      <Group
        title={t("Maintenance")}
        current={path}
        items={[
          ["/operate/drills", "bolt", t("Drills")],
          ["/operate/keys", "key", t("Keys and certificates")],
          ["/operate/settings", "settings", t("Settings")],
        ]}
      />
    </>
  );
}

function Footer(): ReactNode {
  const quota = useOwn("GetOwnUsage").data?.quotas.find(({ kind, name }) => kind !== "bucket" && name === session.user);
  const { operator } = session;
  const role = operator && operator.role !== "root" && adminRoleName(operator.role);
  return (
    <div className="footer">
      {quota && (
        <Link href="/account/storage">
          <Fill quota={quota} />
        </Link>
      )}
      <form className="row" method="post" action="/sign-out">
        <small>{[...new Set([session.user, operator?.name, role].filter(Boolean))].join(" · ")}</small>
        <button type="submit" className="text">
          {t("Sign out")}
        </button>
      </form>
      <div className="row">
        <select aria-label={t("Language")} value={language()} onChange={(event) => setLanguage(event.target.value)}>
          {Object.entries(LANGUAGES).map(([tag, name]) => (
            <option key={tag} value={tag} lang={tag}>
              {name}
            </option>
          ))}
        </select>
        <select
          aria-label={t("Theme")}
          defaultValue={document.documentElement.dataset.theme}
          onChange={(event) => setTheme(event.target.value)}
        >
          <option value="">{t("Automatic")}</option>
          <option value="light">{t("Light")}</option>
          <option value="dark">{t("Dark")}</option>
        </select>
      </div>
    </div>
  );
}
