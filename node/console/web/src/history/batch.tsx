// Applies one change to many versions or uploads, with progress and a list of the failures.

import type { ReactNode } from "react";
import { describeError, RequestError } from "../api/errors";
import { forEachAtOnce, REQUESTS_AT_ONCE } from "../concurrency";
import { visible } from "../text/format";
import { t } from "../text/language";
import type { Progress } from "../ui/actions";
import { Table } from "../ui/Table";

/** Works on each file. A file that fails is listed at the end, unless the failure would hit all others too. */
export async function forEachFile<T extends { key: string }>(
  files: T[],
  progress: Progress,
  work: (file: T) => Promise<void>,
): Promise<ReactNode> {
  const failures: Array<[key: string, error: unknown]> = [];
  let done = 0;
  progress.report(0, files.length);
  await forEachAtOnce(files, REQUESTS_AT_ONCE, async (file) => {
    progress.signal.throwIfAborted();
    await work(file).catch((error: unknown) => {
      if (error instanceof RequestError && [0, 401].includes(error.status)) throw error;
      failures.push([file.key, error]);
    });
    progress.report(++done, files.length);
  });
  if (failures.length === 0) return null;
  return (
    <>
      <p className="error">
        {t("This did not work for {count, plural, one {# file} other {# files}}.", {
          count: failures.length,
        })}
      </p>
      <Table
        label={t("Errors")}
        items={failures}
        id={([key]) => key}
        empty=""
        columns={[
          [t("File"), ([key]) => visible(key), "wide"],
          [t("Reason"), ([, error]) => describeError(error), "wide"],
        ]}
      />
    </>
  );
}
