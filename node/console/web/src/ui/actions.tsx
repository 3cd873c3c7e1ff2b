// Describes what a person can do, and the buttons and menus that offer it. `ActionDialog` carries it out.

import type { ReactNode } from "react";
import { Button, Menu, MenuItem, MenuTrigger, Popover } from "react-aria-components";
import type { AdminCalls } from "../api/generated";
import { may } from "../session";
import { Store } from "../store";
import { t } from "../text/language";
import { Icon, type IconName } from "./Icon";

/** Returns what a field contains. A checkbox has `on` or nothing. */
export type Values = (name: string) => string;

export interface Field {
  name: string;
  label: string;
  type?: "text" | "password" | "number" | "checkbox" | "lines" | "custom";
  /** Makes it a choice between these values. */
  options?: Array<[value: string, label: string]>;
  initial?: string;
  isOptional?: boolean;
  hint?: string;
  when?: (values: Values) => boolean;
  /** Is shown below the input, or in its place if the type is `custom`. */
  render?: (value: string, onChange: (value: string) => void) => ReactNode;
}

export interface Progress {
  signal: AbortSignal;
  report: (done: number, total: number) => void;
}

export interface Action {
  /** The text of the button, and of the one that confirms. */
  label: string;
  title?: string;
  /** The action is offered only if the role allows this call. */
  call?: keyof AdminCalls;
  description?: ReactNode;
  fields?: Field[];
  isDangerous?: boolean;
  /** Starts at once. The dialog then shows only a question, the progress, or an error. */
  isImmediate?: boolean;
  /** The work goes on if the dialog is closed. */
  outlastsDialog?: boolean;
  /** A name that the person must type to confirm. */
  confirmation?: string;
  /** The matching command of `mucuractl`. */
  command?: (values: Values) => string;
  /** What the action would do. It is shown before the action can be confirmed. */
  plan?: (values: Values, signal: AbortSignal) => Promise<ReactNode>;
  /** A warning that the person must confirm first, or nothing. Unlike a plan, it adds no step if there is none. */
  question?: (values: Values, signal: AbortSignal) => Promise<ReactNode>;
  /** Carries the action out. If it returns an element, that is shown until the person closes the dialog. */
  run: (values: Values, progress: Progress) => Promise<unknown>;
}

/** An item of a menu that needs no dialog. */
export interface Shortcut {
  label: string;
  onPress: () => void;
}

export type MenuEntry = Action | Shortcut | false;

export const openAction = new Store<Action | null>(null);

function isOffered<T extends Action | Shortcut>(action: T | false): action is T {
  return action !== false && (!("call" in action) || action.call === undefined || may(action.call));
}

export function ActionButton(props: { action: Action | false; icon?: IconName; className?: string }): ReactNode {
  const { action, icon, className = "small" } = props;
  if (!isOffered(action)) return null;
  return (
    <button type="button" className={className} onClick={() => openAction.set(action)}>
      {icon && <Icon name={icon} />}
      {action.label}
    </button>
  );
}

/** A menu of the actions on the item with this name. */
export function ActionMenu({ name, ...props }: { name: string; actions: MenuEntry[] }): ReactNode {
  const actions = props.actions.filter(isOffered);
  if (actions.length === 0) return null;
  return (
    <MenuTrigger>
      <Button className="small square" aria-label={t("Actions for {name}", { name })}>
        <Icon name="more" />
      </Button>
      <Popover className="popover" placement="bottom end">
        <MenuItems name={name} actions={actions} />
      </Popover>
    </MenuTrigger>
  );
}

export function MenuItems(props: { name: string; actions: MenuEntry[]; onClose?: () => void }): ReactNode {
  return (
    <Menu aria-label={props.name} autoFocus="first" onClose={props.onClose}>
      {props.actions.filter(isOffered).map((action) => (
        <MenuItem
          key={action.label}
          className={"run" in action && action.isDangerous ? "bad" : ""}
          onAction={() => ("run" in action ? openAction.set(action) : action.onPress())}
        >
          {action.label}
        </MenuItem>
      ))}
    </Menu>
  );
}
