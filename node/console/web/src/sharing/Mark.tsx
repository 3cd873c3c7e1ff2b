// Says in a few words who else can open a file or folder.

import type { ReactNode } from "react";
import type { Shares } from "../api/generated";
import type { Place } from "../api/s3";
import { list } from "../text/format";
import { t } from "../text/language";
import { Icon, type IconName } from "../ui/Icon";
import { covers, isWithin } from "./affected";

interface Props {
  place: Place;
  shares?: Shares;
  isPublic?: boolean;
}

/** The widest access decides the icon. */
function describe({ place, shares, isPublic }: Props): [IconName, string, tone: string] | undefined {
  const given = shares?.given.filter(({ stopped, access }) => !stopped && access !== "upload") ?? [];
  const reaching = given.filter((share) => covers(share, place));
  const people = [...new Set(reaching.flatMap(({ recipient }) => recipient ?? []))];
  const links = reaching.filter(({ recipient }) => !recipient);
  if (isPublic) return ["globe", list([t("Public"), ...people]), "warn"];
  if (links.some(({ password }) => !password)) return ["link", list([t("Public link"), ...people]), "warn"];
  if (links.length > 0) return ["link", list([t("Protected link"), ...people]), "busy"];
  if (people.length > 0) return ["people", list(people), "busy"];
  const received = shares?.received.find((share) => covers(share, place));
  if (received) return ["person", t("From {name}", { name: received.maker }), "quiet"];
  return given.some((share) => isWithin(share, place)) ? ["people", t("Partly shared"), "quiet"] : undefined;
}

export function Mark(props: Props): ReactNode {
  const [icon, text, tone] = describe(props) ?? [];
  return (
    icon && (
      <span className={`status ${tone}`} title={text}>
        <Icon name={icon} />
        <span>{text}</span>
      </span>
    )
  );
}
