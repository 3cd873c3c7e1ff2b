// Draws the histograms, graphs, trees and RNTuples of a ROOT file with JSROOT. It reads only the bytes that it needs.

import { gStyle, settings } from "jsroot/core";
import { cleanup, draw } from "jsroot/draw";
import { FileProxy, openFile, type RootDirectory, type RootFile } from "jsroot/io";
import type { Branch, Tree } from "jsroot/tree";
import { t } from "../text/language";
import { choices, element } from "./elements";
import { type Column, drawHistogram } from "./histogram";
import type { Source } from "./protocol";
import { columnsOfTuple, RNTUPLE } from "./rntuple";

const DIRECTORIES_MAX = 200;
const ENTRIES_DRAWN = 100_000;
const TREES = /^(TTree|TNtupleD?)$/;

interface RootObject {
  path: string;
  className: string;
}

class RangeProxy extends FileProxy {
  constructor(private readonly source: Source) {
    super();
  }

  async openFile(): Promise<boolean> {
    return true;
  }

  getFileName(): string {
    return "file.root";
  }

  getFileSize(): number {
    return this.source.size;
  }

  async readBuffer(start: number, length: number): Promise<DataView> {
    return new DataView(await this.source.read(start, start + length));
  }
}

/** Lists the newest cycle of each object, also in directories. */
async function listObjects(file: RootFile): Promise<{ objects: RootObject[]; isComplete: boolean }> {
  const objects = new Map<string, RootObject>();
  const directories = [""];
  let isComplete = true;
  for (const prefix of directories) {
    const directory = prefix ? await file.readObject<RootDirectory>(prefix.slice(0, -1)) : file;
    for (const { fName, fClassName } of directory.fKeys) {
      const path = prefix + fName;
      if (!fClassName.startsWith("TDirectory")) objects.set(path, { path, className: fClassName });
      else if (directories.length < DIRECTORIES_MAX) directories.push(`${path}/`);
      else isComplete = false;
    }
  }
  objects.delete("StreamerInfo");
  return { objects: [...objects.values()], isComplete };
}

function leaves(branches: Branch[]): Branch[] {
  return branches.flatMap((branch) => (branch.fBranches.arr.length > 0 ? leaves(branch.fBranches.arr) : [branch]));
}

function columnsOfTree(tree: Tree): Column[] {
  const [count, total] = [Math.min(tree.fEntries, ENTRIES_DRAWN), tree.fEntries];
  const note =
    count < total
      ? t("The first {count, number} of {total, number} entries", { count, total })
      : t("All {count, number} entries", { count });
  return leaves(tree.fBranches.arr).map((branch) => ({
    name: branch.fName,
    draw: () => drawHistogram(tree, branch, count, note),
  }));
}

export async function showRoot(source: Source, view: HTMLElement): Promise<void> {
  const { theme } = document.documentElement.dataset;
  const isDark = theme ? theme === "dark" : matchMedia("(prefers-color-scheme: dark)").matches;
  Object.assign(settings, { DarkMode: isDark, ToolBar: false, ContextMenu: false, AutoStat: false, CanEnlarge: false });
  Object.assign(gStyle, { fPadLeftMargin: 0.14, fPadRightMargin: 0.1, fPadBottomMargin: 0.13 });
  if (new TextDecoder().decode(await source.read(0, 4)) !== "root") throw new Error(t("This is not a ROOT file."));
  const file = await openFile(new RangeProxy(source));
  const [{ objects, isComplete }, ofTree, canvas] = [await listObjects(file), element("div"), element("div", "canvas")];
  const paint = async (object: unknown, options: string): Promise<void> => {
    cleanup(canvas);
    canvas.replaceChildren();
    await draw(canvas, object, options);
  };
  const showColumns = async (columns: Column[]): Promise<void> => {
    if (columns.length === 0) throw new Error(t("It has no numbers to draw."));
    const caption = element("p", "note");
    const { bar, press } = choices(
      columns,
      ({ name }) => [name],
      canvas,
      async (column) => {
        caption.textContent = "";
        const { histogram, note } = await column.draw();
        caption.textContent = note;
        await paint(Object.assign(histogram, { fTitle: column.name }), "hist");
      },
    );
    ofTree.replaceChildren(bar, caption);
    if (columns[0]) await press(columns[0]);
  };
  const label = ({ path, className }: RootObject): Array<Node | string> => [path, " ", element("small", "", className)];
  const { bar, press } = choices(objects, label, canvas, async ({ path, className }) => {
    ofTree.replaceChildren();
    if (TREES.test(className)) await showColumns(columnsOfTree(await file.readObject<Tree>(path)));
    else if (className === RNTUPLE) await showColumns(await columnsOfTuple(await file.readObject(path), ENTRIES_DRAWN));
    else
      await paint(
        await file.readObject(path),
        className.startsWith("TH2") ? "colz" : className.startsWith("TH1") ? "hist" : "",
      );
  });
  view.className = "root";
  if (!isComplete)
    view.append(element("p", "note", t("The first {count, number} directories", { count: DIRECTORIES_MAX })));
  view.append(bar, ofTree, canvas);
  const first = objects.find(({ className }) => /^T(H[12]|Graph|Canvas|Profile)/.test(className)) ?? objects[0];
  if (first) await press(first);
  else canvas.append(element("p", "message", t("This file is empty")));
}
