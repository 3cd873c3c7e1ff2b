// The frame of the console, and which view each path shows.

import { type ComponentType, lazy, type ReactNode, Suspense, useEffect, useSyncExternalStore } from "react";
import { Redirect } from "wouter";
import { usePathname } from "wouter/use-browser-location";
import { ComputerNotices, Computers } from "./account/Computers";
import { Folder } from "./files/Folder";
import { parsePath } from "./files/paths";
import { OperationNotices } from "./files/planned";
import { Spaces } from "./files/Spaces";
import { Navigation } from "./Navigation";
import { languageChanges } from "./preferences";
import { isRoot, session, signIn } from "./session";
import { NewShares } from "./sharing/NewShares";
import { SuspensionNotice } from "./sharing/Suspended";
import { useStore } from "./store";
import { t } from "./text/language";
import { ActionDialog } from "./ui/ActionDialog";
import { isMenuOpen, Page } from "./ui/Page";
import { Boundary, Empty, Loading, Notice } from "./ui/States";
import { Toast } from "./ui/Toast";
import { Tray, UnsentNotices } from "./uploads/Tray";

const Account = lazy(async () => ({ default: (await import("./lazyViews")).Account }));
const Activity = lazy(async () => ({ default: (await import("./lazyViews")).Activity }));
const Connect = lazy(async () => ({ default: (await import("./lazyViews")).Connect }));
const GivenShares = lazy(async () => ({ default: (await import("./lazyViews")).GivenShares }));
const Keys = lazy(async () => ({ default: (await import("./lazyViews")).Keys }));
const ReceivedShares = lazy(async () => ({ default: (await import("./lazyViews")).ReceivedShares }));
const Storage = lazy(async () => ({ default: (await import("./lazyViews")).Storage }));
const Trash = lazy(async () => ({ default: (await import("./lazyViews")).Trash }));
const Operate = lazy(() => import("./operate/Operate"));

const OF_USERS: Record<string, ComponentType> = {
  "/sharing/received": ReceivedShares,
  "/sharing/given": GivenShares,
  "/account": Account,
  "/account/computers": Computers,
  "/account/keys": Keys,
  "/account/storage": Storage,
};

function followConnection(listener: () => void): () => void {
  const controller = new AbortController();
  for (const event of ["online", "offline"]) addEventListener(event, listener, { signal: controller.signal });
  return () => controller.abort();
}

export function App(): ReactNode {
  const [path, isOpen] = [usePathname(), useStore(isMenuOpen)];
  const isOnline = useSyncExternalStore(followConnection, () => navigator.onLine);
  // The menu closes whenever another view opens.
  useEffect(() => isMenuOpen.set(false), [path]);
  return (
    <div className={isOpen ? "screen menu-open" : "screen"} key={useStore(languageChanges)}>
      <a className="skip" href="#view">
        {t("Skip to the content")}
      </a>
      <Navigation path={path} />
      <main id="view" tabIndex={-1}>
        {!path.startsWith("/operate") && <NewShares />}
        {!path.startsWith("/operate") && path !== "/sharing/given" && <SuspensionNotice />}
        {!path.startsWith("/operate") && <ComputerNotices path={path} />}
        {!path.startsWith("/operate") && <UnsentNotices />}
        {!path.startsWith("/operate") && <OperationNotices />}
        <Boundary key={path}>
          <Suspense fallback={<Loading />}>
            <View path={path} />
          </Suspense>
        </Boundary>
        {!isOnline && <Notice>{t("You are offline. Uploads continue when the connection is back.")}</Notice>}
        <Toast />
        <Tray />
      </main>
      <ActionDialog />
    </div>
  );
}

function View({ path }: { path: string }): ReactNode {
  const [section, place] = parsePath(path);
  const hasFiles = session.user !== null || isRoot();
  const OfUser = OF_USERS[path];
  if (path === "/")
    return <Redirect replace to={session.home ? `/files/${session.home}/` : hasFiles ? "/files" : "/operate"} />;
  if (section === "operate") {
    return session.operator ? (
      <Operate path={path} />
    ) : (
      <SignInFirst why={t("These screens need an admin key or the root key.")} />
    );
  }
  if (!hasFiles || (OfUser && session.user === null)) return <SignInFirst why={t("This needs a personal account.")} />;
  if (OfUser) return <OfUser />;
  if (path === "/account/connect") return <Connect />;
  if (section === "files") return place.bucket ? <Folder folder={place} /> : <Spaces />;
  if (section === "activity") return <Activity bucket={place.bucket} />;
  if (section === "trash") return <Trash folder={place} />;
  return (
    <Page title={t("Not found")}>
      <Empty icon="search" title={t("There is no such page.")} />
    </Page>
  );
}

function SignInFirst({ why }: { why: string }): ReactNode {
  return (
    <Page title={t("Sign in")}>
      <Empty icon="lock" title={why}>
        <button type="button" className="primary" onClick={signIn}>
          {t("Sign in")}
        </button>
      </Empty>
    </Page>
  );
}
