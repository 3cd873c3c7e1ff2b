// Fields and results that several actions have.

import type { ReactNode } from "react";
import type { GroupRole, KeyCreated, Role } from "../api/generated";
import { DAY_S, days } from "../text/format";
import { t } from "../text/language";
import type { Field, Values } from "./actions";
import { Copy } from "./Copy";

/** A choice of days in the field `days`. */
export function lifetimeField(initial: string, mayBeEndless: boolean = true): Field {
  const options = [1, 7, 30, 90, 365, 730].map((count): [string, string] => [String(count), days(count)]);
  return {
    name: "days",
    label: t("Valid for"),
    initial,
    options: mayBeEndless ? [...options, ["", t("No limit")]] : options,
  };
}

export function lifetimeS(values: Values): number | null {
  return values("days") ? Number(values("days")) * DAY_S : null;
}

export function lifetimeOption(values: Values): [option: string, value: string] {
  return ["--lifetime", values("days") && `${values("days")}d`];
}

export function adminRoleName(role: Role): string {
  return role === "auditor" ? t("Auditor") : role === "help-desk" ? t("Help desk") : t("Operator");
}

export function groupRoleName(role: GroupRole): string {
  return { reader: t("Reader"), writer: t("Writer"), manager: t("Manager") }[role];
}

export function groupRoleField(): Field {
  const roles: GroupRole[] = ["writer", "reader", "manager"];
  return { name: "role", label: t("Role"), options: roles.map((role) => [role, groupRoleName(role)]) };
}

export function NewKey({ created }: { created: Pick<KeyCreated, "access_key" | "secret_key"> }): ReactNode {
  return (
    <>
      <p>{t("Save the secret key now. It is not shown again.")}</p>
      <Copy label={t("Access key")} text={created.access_key} />
      <Copy label={t("Secret key")} text={created.secret_key} />
    </>
  );
}
