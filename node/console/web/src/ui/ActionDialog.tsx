// Carries out an action: asks for its fields, shows its plan and its command, and reports progress and the result.

import { type FormEvent, isValidElement, type ReactNode, useEffect, useId, useState } from "react";
import { Dialog, Heading, Modal, ModalOverlay } from "react-aria-components";
import { describeError, needsSignIn } from "../api/errors";
import { refresh } from "../api/queries";
import { signIn } from "../session";
import { useStore } from "../store";
import { t } from "../text/language";
import { type Action, type Field, openAction, type Values } from "./actions";
import { Bar } from "./Charts";
import { Copy } from "./Copy";
import { ErrorDetails, Loading } from "./States";

function close(): void {
  openAction.set(null);
}

export function ActionDialog(): ReactNode {
  const action = useStore(openAction);
  if (!action) return null;
  // The title of an operator's action names only what it works on.
  const title = action.call && action.title ? `${action.label} · ${action.title}` : (action.title ?? action.label);
  return (
    <ModalOverlay className="overlay" isOpen onOpenChange={close}>
      <Modal className="modal">
        <Dialog>
          <Heading slot="title">{title}</Heading>
          <ActionForm key={title} action={action} />
        </Dialog>
      </Modal>
    </ModalOverlay>
  );
}

function ActionForm({ action }: { action: Action }): ReactNode {
  const [typed, setTyped] = useState<Record<string, string>>({});
  const [controller] = useState(() => new AbortController());
  const [plan, setPlan] = useState<{ content: ReactNode }>();
  const [result, setResult] = useState<ReactNode>();
  const [error, setError] = useState<unknown>();
  const [progress, setProgress] = useState<[done: number, total: number]>();
  const [isBusy, setBusy] = useState(false);

  const values = valuesOf(action.fields ?? [], typed);
  const fields = (action.fields ?? []).filter((field) => field.when?.(values) ?? true);
  const needsPlan = action.plan !== undefined && plan === undefined;
  const step = async (): Promise<void> => {
    setBusy(true);
    setError(undefined);
    const { signal } = controller;
    try {
      if (needsPlan) return setPlan({ content: await action.plan?.(values, signal) });
      const content = plan === undefined && (await action.question?.(values, signal));
      if (content) return setPlan({ content });
      signal.throwIfAborted();
      const outcome = await action.run(values, { signal, report: (...counts) => setProgress(counts) }).finally(refresh);
      if (isValidElement(outcome)) setResult(outcome);
      else if (openAction.get() === action) close();
    } catch (failure) {
      setError(failure);
      setPlan(undefined);
    } finally {
      setBusy(false);
      setProgress(undefined);
    }
  };
  // This runs once, when the dialog opens.
  useEffect(() => {
    if (action.isImmediate || (needsPlan && fields.length === 0)) void step();
    return () => controller.abort();
  }, []);

  if (result) return <Result>{result}</Result>;
  const submit = (event: FormEvent): void => {
    event.preventDefault();
    if (!isBusy) void step();
  };
  const change = (name: string, value: string): void => setTyped({ ...typed, [name]: value });
  const isConfirmed = needsPlan || !action.confirmation || typed.confirmation?.trim() === action.confirmation;
  return (
    <form onSubmit={submit}>
      {action.description && <div className="description">{action.description}</div>}
      {fields.map((field, index) => (
        <FieldInput
          key={field.name}
          field={field}
          isFirst={index === 0}
          isLocked={isBusy}
          value={typed[field.name] ?? values(field.name)}
          onChange={(value) => {
            change(field.name, value);
            setPlan(undefined);
          }}
        />
      ))}
      {isBusy && (needsPlan || action.isImmediate) && !progress && <Loading />}
      {plan && (
        <section className="plan" aria-label={t("Plan")} aria-live="polite">
          {plan.content}
        </section>
      )}
      {action.command && <Copy label={t("The same on the command line")} text={action.command(values)} />}
      {action.confirmation && !needsPlan && (
        <FieldInput
          field={{ name: "confirmation", label: t("Type {name} to confirm", { name: action.confirmation }) }}
          value={typed.confirmation ?? ""}
          onChange={(value) => change("confirmation", value)}
        />
      )}
      {progress && (
        <div role="status">
          <Bar label={action.label} value={progress[0]} max={progress[1]} tone="busy" />
          {t("{done, number} of {total, number}", { done: progress[0], total: progress[1] })}
        </div>
      )}
      {error !== undefined && <ActionError error={error} />}
      <div className="buttons">
        <button type="button" onClick={close}>
          {progress ? (action.outlastsDialog ? t("Continue in the background") : t("Stop")) : t("Cancel")}
        </button>
        <button
          type="submit"
          className={action.isDangerous && !needsPlan ? "danger" : "primary"}
          disabled={!isConfirmed}
          aria-disabled={isBusy}
        >
          {needsPlan ? t("Next") : action.label}
        </button>
      </div>
    </form>
  );
}

/** A field that is not shown has no value. */
function valuesOf(fields: Field[], typed: Record<string, string>): Values {
  const values: Values = (name) => {
    const field = fields.find((known) => known.name === name);
    if (!field || field.when?.(values) === false) return "";
    const value = typed[name] ?? field.initial ?? field.options?.[0]?.[0] ?? "";
    return field.type === "password" || value === field.initial ? value : value.trim();
  };
  return values;
}

function ActionError({ error }: { error: unknown }): ReactNode {
  return (
    <div className="error" role="alert">
      {describeError(error)}{" "}
      {needsSignIn(error) && (
        <button type="button" className="small" onClick={signIn}>
          {t("Sign in")}
        </button>
      )}
      <ErrorDetails error={error} />
    </div>
  );
}

function Result({ children }: { children: ReactNode }): ReactNode {
  return (
    <div className="result">
      <div role="status">{children}</div>
      <div className="buttons">
        {/* biome-ignore lint/a11y/noAutofocus: the button that had the focus is gone */}
        <button type="button" className="primary" autoFocus onClick={close}>
          {t("Close")}
        </button>
      </div>
    </div>
  );
}

interface InputProps {
  field: Field;
  value: string;
  onChange: (value: string) => void;
  isFirst?: boolean;
  isLocked?: boolean;
}

export function FieldInput({ field, value, onChange, isFirst, isLocked }: InputProps): ReactNode {
  const id = useId();
  const shared = { id, autoFocus: isFirst, "aria-describedby": field.hint && `${id}-hint` };
  const change = (next: string): void => {
    if (!isLocked) onChange(next);
  };
  const text = { ...shared, value, onChange: (event: { target: { value: string } }) => change(event.target.value) };
  const typedText = { ...text, required: !field.isOptional, spellCheck: false, autoCapitalize: "none" };
  if (field.type === "custom")
    return (
      <fieldset className="field" aria-label={field.label}>
        {field.render?.(value, change)}
      </fieldset>
    );
  let input: ReactNode;
  if (field.options) {
    input = (
      <select {...text}>
        {field.options.map(([option, label]) => (
          <option key={option} value={option}>
            {label}
          </option>
        ))}
      </select>
    );
  } else if (field.type === "checkbox") {
    input = (
      <input
        {...shared}
        type="checkbox"
        checked={value !== ""}
        onChange={(event) => change(event.target.checked ? "on" : "")}
      />
    );
  } else if (field.type === "lines") {
    input = <textarea {...typedText} rows={9} />;
  } else {
    input = (
      <input
        {...typedText}
        type={field.type ?? "text"}
        min={0}
        autoComplete={field.type === "password" ? "new-password" : "off"}
      />
    );
  }
  return (
    <div className={`field ${field.type ?? ""}`}>
      <label htmlFor={id}>
        {field.label} {field.isOptional && <span className="quiet">{t("(optional)")}</span>}
      </label>
      {input}
      {field.render?.(value, change)}
      {field.hint && <small id={`${id}-hint`}>{field.hint}</small>}
    </div>
  );
}
