// The settings of a bucket that its owner can change.

import type { ReactNode } from "react";
import { navigate } from "wouter/use-browser-location";
import { own } from "../api/calls";
import { statusOf } from "../api/errors";
import { field, s3, s3Xml } from "../api/s3";
import { isRoot } from "../session";
import { t } from "../text/language";
import { type Action, type MenuEntry, openAction } from "../ui/actions";
import { md5 } from "../uploads/md5";

type Setting = "lifecycle" | "policy" | "replication";

export async function putSetting(bucket: string, setting: Setting | "versioning", body: string): Promise<void> {
  const headers = { "content-md5": (await md5(new Blob([body]))).base64 };
  await s3("PUT", { bucket, key: "" }, { query: { [setting]: "" }, headers, body });
}

export async function versioningOf(bucket: string): Promise<string> {
  return field(await s3Xml("GET", { bucket, key: "" }, { query: { versioning: "" } }), "Status");
}

export async function getSetting(bucket: string, setting: Setting): Promise<string> {
  try {
    return await (await s3("GET", { bucket, key: "" }, { query: { [setting]: "" } })).text();
  } catch (error) {
    if (statusOf(error) === 404) return "";
    throw error;
  }
}

function documentAction(bucket: string, setting: Setting, label: string, hint: string, warning: string): Action {
  const edit = (initial: string): Action => ({
    label: t("Save"),
    title: `${label} · ${bucket}`,
    fields: [{ name: "text", label, type: "lines", initial, isOptional: true, hint }],
    plan: async (values) => (values("text") ? warning : t("The setting is removed.")),
    run: (values) =>
      values("text")
        ? putSetting(bucket, setting, values("text"))
        : s3("DELETE", { bucket, key: "" }, { query: { [setting]: "" } }),
  });
  const load = async (): Promise<ReactNode> => {
    const text = await getSetting(bucket, setting);
    if (openAction.get() === action) openAction.set(edit(text.replaceAll("><Rule>", ">\n<Rule>")));
    return null;
  };
  // The dialog shows this one while the document is loading.
  const action: Action = { label, plan: load, run: load };
  return action;
}

function advancedSettings(bucket: string): Action {
  const xml = t("The XML document of S3. Leave it empty to remove the setting.");
  const documents = [
    documentAction(
      bucket,
      "lifecycle",
      t("Lifecycle rules"),
      xml,
      t("Rules that expire objects also delete the existing ones that match."),
    ),
    documentAction(
      bucket,
      "policy",
      t("Access policy"),
      t("The JSON document of S3. Leave it empty to remove the setting."),
      t("The policy applies at once, and can give other people access."),
    ),
    documentAction(bucket, "replication", t("Replication"), xml, t("A site that is left out keeps a read-only copy.")),
  ];
  return {
    label: t("Advanced settings"),
    description: t(
      "These settings are for people who know S3. You do not need them to share files or to free up space.",
    ),
    fields: [
      { name: "index", label: t("Setting"), options: documents.map(({ label }, index) => [String(index), label]) },
    ],
    run: async (values) => openAction.set(documents[Number(values("index"))] ?? null),
  };
}

export function bucketActions(bucket: string, trashDays: number): MenuEntry[] {
  const versioning = (label: string, status: string, plan: string): Action => ({
    label,
    plan: async () => (
      <>
        <p>
          {(await versioningOf(bucket)) === "Enabled"
            ? t("Versions are being kept now.")
            : t("Versions are not being kept now.")}
        </p>
        <p>{plan}</p>
      </>
    ),
    run: () =>
      putSetting(bucket, "versioning", `<VersioningConfiguration><Status>${status}</Status></VersioningConfiguration>`),
  });
  return [
    versioning(
      t("Keep versions"),
      "Enabled",
      t("Every change then keeps the earlier version, which counts towards the quota."),
    ),
    versioning(t("Stop keeping versions"), "Suspended", t("The versions that exist stay.")),
    !isRoot() && {
      label: t("Set the trash period"),
      fields: [
        { name: "days", label: t("Days for which deleted files are kept"), type: "number", initial: String(trashDays) },
      ],
      plan: async (values) =>
        Number(values("days")) < trashDays
          ? t("Files that were deleted before that are removed for good.")
          : t("No file is removed."),
      run: (values) => own("SetOwnTrashPeriod", { bucket, days: Number(values("days")) }),
    },
    !isRoot() && { label: t("Free up space"), onPress: () => navigate(`/account/storage?space=${bucket}`) },
    advancedSettings(bucket),
    {
      label: t("Delete the space"),
      isDangerous: true,
      description: t("Only an empty space can be deleted. Its shares and links end."),
      confirmation: bucket,
      run: async () => {
        await s3("DELETE", { bucket, key: "" });
        history.pushState(null, "", "/files");
      },
    },
  ];
}
