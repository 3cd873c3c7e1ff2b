// A menu at the point where the person has clicked.

import { type ReactNode, useRef } from "react";
import { Popover } from "react-aria-components";
import { createPortal } from "react-dom";
import { type MenuEntry, MenuItems } from "./actions";

export interface OpenMenu {
  name: string;
  actions: MenuEntry[];
  x: number;
  y: number;
}

export function ContextMenu({
  menu: { name, actions, x, y },
  onClose,
}: {
  menu: OpenMenu;
  onClose: () => void;
}): ReactNode {
  const point = useRef<HTMLDivElement>(null);
  return (
    <>
      {createPortal(<div ref={point} style={{ position: "fixed", left: x, top: y }} />, document.body)}
      <Popover
        className="popover"
        aria-label={name}
        triggerRef={point}
        placement={x > innerWidth / 2 ? "bottom end" : "bottom start"}
        offset={2}
        isOpen
        onOpenChange={onClose}
      >
        <MenuItems name={name} actions={actions} onClose={onClose} />
      </Popover>
    </>
  );
}
