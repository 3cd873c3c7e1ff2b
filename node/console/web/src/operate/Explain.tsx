// Says whether a request would be allowed, and why.

import { useQuery } from "@tanstack/react-query";
import { type FormEvent, type ReactNode, useState } from "react";
import { navigate, useSearch } from "wouter/use-browser-location";
import { admin } from "../api/calls";
import { list, visible } from "../text/format";
import { ctl } from "../text/shell";
import { FieldInput } from "../ui/ActionDialog";
import type { Field } from "../ui/actions";
import { Copy } from "../ui/Copy";
import { Status } from "../ui/Icon";
import { Card, Page, withParameters } from "../ui/Page";
import { Loaded } from "../ui/States";
import { Facts } from "../ui/Table";
import { t } from "./text";

export function Explain(): ReactNode {
  const asked = Object.fromEntries(new URLSearchParams(useSearch()));
  const [typed, setTyped] = useState<Record<string, string>>({
    action: "s3:GetObject",
    secure: asked.user ? "" : "on",
    ...asked,
  });
  const fields: Field[] = [
    { name: "user", label: t("User name, or anonymous") },
    { name: "action", label: t("Action") },
    { name: "resource", label: t("Bucket, or bucket/key") },
    { name: "address", label: t("IP address"), isOptional: true },
    { name: "key", label: t("Access key"), isOptional: true },
    { name: "secure", label: "HTTPS", type: "checkbox" },
  ];
  const submit = (event: FormEvent): void => {
    event.preventDefault();
    navigate(withParameters(Object.fromEntries(Object.entries(typed).map(([name, value]) => [name, value.trim()]))));
  };
  return (
    <Page title={t("Explain access")}>
      <Card title={t("Would this request be allowed?")}>
        <form className="question" onSubmit={submit}>
          {fields.map((field) => (
            <FieldInput
              key={field.name}
              field={field}
              value={typed[field.name] ?? ""}
              onChange={(value) => setTyped({ ...typed, [field.name]: value })}
            />
          ))}
          <button type="submit" className="primary">
            {t("Explain")}
          </button>
        </form>
      </Card>
      {asked.user && <Explanation asked={asked} />}
    </Page>
  );
}

function Explanation({ asked }: { asked: Record<string, string> }): ReactNode {
  const { user = "", action = "", resource = "", address, key, secure } = asked;
  const query = useQuery({
    queryKey: ["explanation", asked],
    queryFn: () =>
      admin("ExplainAccess", { user, action, resource, source_ip: address, access_key: key, secure: Boolean(secure) }),
  });
  return (
    <Card title={t("Result")}>
      <Loaded query={query}>
        {(result) => (
          <>
            <Status tone={result.allowed ? "good" : "bad"}>
              <b>{result.allowed ? t("Allowed") : t("Denied")}</b>: <span lang="en">{visible(result.reason)}</span>
            </Status>
            <Facts
              facts={[
                [t("Owner"), result.bucket_owner.name],
                [t("Groups"), list((result.groups ?? []).map(({ group }) => group))],
                [t("Bucket policy"), result.policy],
                ["ACL", list(result.acl_grants)],
                [t("Public access block"), list(result.public_access_block)],
              ]}
            />
          </>
        )}
      </Loaded>
      <Copy
        text={ctl(
          "policy explain",
          ["--user", user],
          ["--action", action],
          ["--resource", resource],
          ["--source-ip", address],
          ["--access-key", key],
          secure && "--secure",
        )}
      />
    </Card>
  );
}
