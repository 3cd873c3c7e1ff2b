// What a view shows while it is empty, loading, refused or offline.

import type { UseQueryResult } from "@tanstack/react-query";
import { Component, type ReactNode } from "react";
import { describeError, detailsOf, statusOf } from "../api/errors";
import { signIn } from "../session";
import { fullTime } from "../text/format";
import { t } from "../text/language";
import { Icon, type IconName, Status } from "./Icon";

export function Empty(props: { icon: IconName; title: string; children?: ReactNode; role?: "alert" }): ReactNode {
  return (
    <div className="empty" role={props.role}>
      <Icon name={props.icon} />
      <b>{props.title}</b>
      {props.children}
    </div>
  );
}

export function Loading(): ReactNode {
  return (
    <div className="loading" role="status" aria-label={t("Loading")}>
      <i />
      <i />
      <i />
    </div>
  );
}

export function Failure({ error, retry }: { error: unknown; retry: () => void }): ReactNode {
  const status = statusOf(error) ?? 500;
  const looks: Record<number, [IconName, string]> = {
    0: ["offline", t("No connection")],
    401: ["lock", t("You are signed out")],
    403: ["lock", t("Access denied")],
    404: ["search", t("Not found")],
  };
  const [icon, title] = looks[status] ?? ["warning", t("That did not work")];
  return (
    <Empty icon={icon} title={title} role="alert">
      <p>{describeError(error)}</p>
      <button type="button" onClick={status === 401 ? signIn : retry}>
        {status === 401 ? t("Sign in") : t("Try again")}
      </button>
      <ErrorDetails error={error} />
    </Empty>
  );
}

export function ErrorDetails({ error }: { error: unknown }): ReactNode {
  if (!detailsOf(error)) return null;
  return (
    <details className="technical">
      <summary>{t("Technical details")}</summary>
      <span lang="en">{detailsOf(error)}</span>
    </details>
  );
}

type Query<T> = Pick<UseQueryResult<T>, "data" | "error" | "dataUpdatedAt"> & { refetch: () => Promise<unknown> };

/** Shows the data of a query. If it cannot be read again for the moment, the old data stays and is marked. */
export function Loaded<T>({ query, children }: { query: Query<T>; children: (data: T) => ReactNode }): ReactNode {
  const { data, error } = query;
  if (error && (data === undefined || [401, 403, 404].includes(statusOf(error) ?? 0))) {
    return <Failure error={error} retry={() => void query.refetch()} />;
  }
  if (data === undefined) return <Loading />;
  return (
    <>
      {error && (
        <Notice>
          {t("This is out of date. It was read on {time}.", { time: fullTime(query.dataUpdatedAt) })}{" "}
          {describeError(error)}
        </Notice>
      )}
      {children(data)}
    </>
  );
}

/** Says that a view is incomplete, because one of the queries that only add to it has failed. */
export function Incomplete({ queries }: { queries: Array<{ error: unknown }> }): ReactNode {
  const error = queries.find((query) => query.error)?.error;
  if (!error) return null;
  return (
    <Notice>
      {t("Some of this could not be read.")} {describeError(error)}
    </Notice>
  );
}

export function Notice({ children }: { children: ReactNode }): ReactNode {
  return (
    <p className="notice" role="status">
      <Status tone="warn">{children}</Status>
    </p>
  );
}

/** Keeps a failure within one view. After an upgrade of the site, the script of a view may be gone. */
export class Boundary extends Component<{ children: ReactNode }, { error?: unknown }> {
  override state: { error?: unknown } = {};

  static getDerivedStateFromError(error: unknown): { error: unknown } {
    return { error };
  }

  override render(): ReactNode {
    return this.state.error ? (
      <Failure error={this.state.error} retry={() => location.reload()} />
    ) : (
      this.props.children
    );
  }
}
