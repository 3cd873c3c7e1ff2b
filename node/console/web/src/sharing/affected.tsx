// Names the shares and links that a deletion or a move ends or opens, and offers ended ones back after a restore.

import { useMutation } from "@tanstack/react-query";
import type { ReactNode } from "react";
import { own } from "../api/calls";
import { describeError } from "../api/errors";
import type { Share, Shares } from "../api/generated";
import { refresh, useOwn } from "../api/queries";
import type { Place } from "../api/s3";
import { placeName } from "../files/names";
import { contains } from "../files/paths";
import { session } from "../session";
import { t } from "../text/language";
import { Icon } from "../ui/Icon";
import { accessOf, audienceOf, placeOf } from "./actions";

/** The shares and links of the person's spaces and of the groups in which they write, and what they have received. */
export function useKnownShares(): Shares | undefined {
  const [shares, ofGroups] = [useOwn("ListOwnShares").data, useOwn("ListGroupShares").data];
  return shares && { ...shares, given: [...shares.given, ...(ofGroups?.given ?? [])] };
}

/** Whether the share gives access to this file or folder. */
export function covers(share: Share, place: Place): boolean {
  return contains(placeOf(share), place);
}

/** Whether the share is of this file or folder, or of something in it. */
export function isWithin(share: Share, place: Place): boolean {
  return contains(place, placeOf(share));
}

interface ShareListProps {
  intro: string;
  shares: Share[];
  /** Those who have access in another way. */
  people?: string[];
  action?: (share: Share) => ReactNode;
}

export function ShareList({ people = [], ...props }: ShareListProps): ReactNode {
  if (props.shares.length + people.length === 0) return null;
  return (
    <>
      <p>{props.intro}</p>
      <ul className="access">
        {people.map((name) => (
          <li key={name} className="row">
            <Icon name="people" tone="quiet" />
            <span className="grow">{name}</span>
          </li>
        ))}
        {props.shares.map((share) => (
          <li key={share.id} className="row">
            <Icon name={share.recipient ? "people" : "link"} tone="quiet" />
            <span className="grow">{audienceOf(share)}</span>
            <span className="quiet">
              {placeName(placeOf(share))} · {accessOf(share)}
            </span>
            {props.action?.(share)}
          </li>
        ))}
      </ul>
    </>
  );
}

function ShareAgain({ share }: { share: Share }): ReactNode {
  const { mutate, isSuccess, isPending, error } = useMutation({
    mutationFn: () => own("ReinstateOwnShare", { id: share.id }),
    onSuccess: refresh,
  });
  if (isSuccess) return <span>{t("Shared again")}</span>;
  if (error) return <span className="error">{describeError(error)}</span>;
  return (
    <button type="button" className="small" disabled={isPending} onClick={() => mutate()}>
      {t("Share again")}
    </button>
  );
}

/** Offers the shares and links back that ended with what was just restored. Resolves to nothing if there are none. */
export async function offerBack(isRestored: (share: Share) => boolean): Promise<ReactNode> {
  const shares = session.user === null ? [] : (await own("ListOwnEndedShares")).given.filter(isRestored);
  if (shares.length === 0) return null;
  return (
    <ShareList
      intro={t("Restored. These shares and links ended with the deletion:")}
      shares={shares}
      action={(share) => <ShareAgain share={share} />}
    />
  );
}
