// The steps that set up the synchronised folder and the network drive on Windows, macOS and Linux, and the phone apps.

import type { ReactNode } from "react";
import { t } from "../text/language";
import { Copy } from "../ui/Copy";
import { Status } from "../ui/Icon";
import { Card, useTab } from "../ui/Page";
import type { KeyPair } from "./recipes";

const SYSTEMS = { windows: "Windows", macos: "macOS", linux: "Linux" };
type System = keyof typeof SYSTEMS;

interface KeyProps {
  newKey: KeyPair | undefined;
  keyButton: ReactNode;
}

/** Android also calls itself Linux, which says nothing about its owner's computer. */
function visitorsSystem(): System {
  const agent = navigator.userAgent;
  if (agent.includes("Mac OS")) return "macos";
  return /Linux|X11/.test(agent) && !agent.includes("Android") ? "linux" : "windows";
}

function SynchronisedFolder({ system }: { system: System }): ReactNode {
  return (
    <Card title={t("Synchronised folder")} span={6}>
      <div className="guide">
        <p>
          {t(
            "A copy of your files that stays up to date, and that you can use offline. It works with the Nextcloud clients.",
          )}
        </p>
        <ol>
          <li>
            {system === "linux"
              ? t("Install the Nextcloud desktop client. In Debian and Ubuntu, its package is nextcloud-desktop.")
              : t("Install the Nextcloud desktop client for {system}, from nextcloud.com.", {
                  system: SYSTEMS[system],
                })}
          </li>
          <li>
            {t("Start it, choose to log in, and enter this address.")}
            <Copy label={t("Server address")} text={location.origin} />
          </li>
          <li>{t("A browser page opens. Sign in there, and approve the computer.")}</li>
          <li>{t("Back in the client, choose the local folder.")}</li>
        </ol>
        <p>
          {t(
            "The computer gets a key of its own. You can choose its groups and shares under “Computers”, or disconnect it there.",
          )}
        </p>
        <p className="quiet">
          {system === "linux"
            ? t("Tested on Linux with the graphical client and nextcloudcmd.")
            : t("Tested with the Linux clients only, not on {system}.", { system: SYSTEMS[system] })}
        </p>
      </div>
    </Card>
  );
}

function NetworkDrive({ system, newKey, keyButton }: KeyProps & { system: System }): ReactNode {
  const address = `${location.origin}/remote.php/webdav/`;
  const whereToConnect = {
    windows: t("In File Explorer, right-click “This PC”, choose “Map network drive”, and enter this address."),
    macos: t("In the Finder, choose “Go”, then “Connect to Server”, and enter this address."),
    linux: t("Enter the address in the location bar of your file manager, or mount it with davfs2."),
  };
  return (
    <Card title={t("Network drive")} span={6}>
      <div className="guide">
        <p>{t("Your files stay on the site, and you open them over the network with WebDAV.")}</p>
        <ol>
          <li>
            {t("Give the computer its own key.")} {keyButton}
          </li>
          <li>
            {whereToConnect[system]}
            {system === "linux" && (
              <>
                <Copy label="GNOME" text={address.replace(/^http/, "dav")} />
                <Copy label="KDE" text={address.replace(/^http/, "webdav")} />
              </>
            )}
            <Copy label={system === "linux" ? "davfs2" : t("WebDAV address")} text={address} />
          </li>
          <li>
            {t("Enter the access key as the user name, and the secret key as the password.")}
            {newKey && (
              <>
                <Copy label={t("User name")} text={newKey.access_key} />
                <Copy label={t("Password")} text={newKey.secret_key} />
                <Status tone="good">{t("Save the secret key now. It is not shown again.")}</Status>
              </>
            )}
          </li>
        </ol>
        {system === "windows" && (
          <p>
            {t(
              "By default, File Explorer needs HTTPS and downloads files of at most 50 MB. For larger files, use the synchronised folder.",
            )}
          </p>
        )}
        <p>{t("File locks apply only at this site, expire, and do not stop S3 clients.")}</p>
        <p className="quiet">
          {system === "linux"
            ? t("Tested with davfs2 and cadaver, not with a file manager.")
            : t("Not tested on {system}. The tests replay the requests of its file manager and of Office.", {
                system: SYSTEMS[system],
              })}
        </p>
      </div>
    </Card>
  );
}

function Phone(): ReactNode {
  return (
    <Card title={t("Phone or tablet")}>
      <div className="guide">
        <p>
          {t(
            "The app browses, downloads and uploads files, and can upload your photos. It has no search, previews, favourites or sharing here.",
          )}
        </p>
        <ol>
          <li>{t("Install the Nextcloud app for Android or iOS.")}</li>
          <li>
            {t("Start it, choose to log in, and enter this address.")}
            <Copy label={t("Server address")} text={location.origin} />
          </li>
          <li>{t("A browser page opens. Sign in there, and approve the computer.")}</li>
        </ol>
        <p className="quiet">{t("No phone has been tried. The tests replay the requests of both apps.")}</p>
      </div>
    </Card>
  );
}

export function Desktop(props: KeyProps): ReactNode {
  const [system, tabs] = useTab("system", SYSTEMS, visitorsSystem());
  return (
    <>
      <div>
        {tabs}
        <p>
          {t("The folder and the drive both show your personal space, with shares and group spaces under “Shared”.")}
        </p>
      </div>
      <SynchronisedFolder system={system} />
      <NetworkDrive system={system} {...props} />
      <Phone />
    </>
  );
}
