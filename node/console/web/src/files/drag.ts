// Moves entries by dragging them onto a folder of the list or of the heading.

import type { DragEvent, HTMLAttributes } from "react";
import type { Place } from "../api/s3";
import { openAction } from "../ui/actions";
import type { Selection } from "./actions";
import { dropping } from "./moves";
import { contains, pathOf } from "./paths";

const TYPE = "application/x-mucura-entries";

/** It stays in this page, so that another window cannot start a move. */
let dragged: Selection | undefined;

export function dragSource(selection: () => Selection): HTMLAttributes<HTMLElement> {
  return {
    draggable: true,
    onDragStart: ({ dataTransfer }) => {
      dragged = selection();
      dataTransfer.setData(TYPE, "1");
      dataTransfer.effectAllowed = "move";
    },
    onDragEnd: () => {
      dragged = undefined;
    },
  };
}

/** The attributes of a folder that takes dragged entries. `DropTarget` gives it the files from the desktop. */
export function dragTarget(folder: Place): HTMLAttributes<HTMLElement> & { "data-folder": string } {
  const movable = ({ dataTransfer }: DragEvent): Selection | undefined => {
    const selection = dataTransfer.types.includes(TYPE) ? dragged : undefined;
    return selection?.entries.some(({ key }) => contains({ bucket: selection.bucket, key }, folder))
      ? undefined
      : selection;
  };
  const highlight = ({ currentTarget }: DragEvent, isOver: boolean): boolean =>
    currentTarget.toggleAttribute("data-over", isOver);
  return {
    "data-folder": pathOf(folder),
    onDragOver: (event) => {
      if (movable(event)) event.preventDefault();
      highlight(event, event.defaultPrevented || event.dataTransfer.types.includes("Files"));
    },
    onDragLeave: (event) => highlight(event, false),
    onDrop: (event) => {
      const selection = movable(event);
      highlight(event, false);
      if (!selection) return;
      event.preventDefault();
      openAction.set(dropping(selection, folder));
    },
  };
}
