// Draws the histograms, graphs and branches of a ROOT file with JSROOT. It reads only the bytes that it needs.

import { gStyle, settings } from "jsroot/core";
import { cleanup, draw } from "jsroot/draw";
import { FileProxy, openFile, type RootDirectory, type RootFile } from "jsroot/io";
import { type Branch, type Tree, treeDraw } from "jsroot/tree";
import { t } from "../text/language";
import { choices, element } from "./elements";
import type { Source } from "./protocol";

const OBJECTS_MAX = 300;
const DIRECTORIES_MAX = 50;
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
async function listObjects(file: RootFile): Promise<RootObject[]> {
  const objects = new Map<string, RootObject>();
  const directories = [""];
  for (const prefix of directories) {
    const directory = prefix ? await file.readObject<RootDirectory>(prefix.slice(0, -1)) : file;
    for (const { fName, fClassName } of directory.fKeys) {
      const path = prefix + fName;
      if (!fClassName.startsWith("TDirectory")) objects.set(path, { path, className: fClassName });
      else if (directories.length < DIRECTORIES_MAX) directories.push(`${path}/`);
    }
  }
  objects.delete("StreamerInfo");
  return [...objects.values()].slice(0, OBJECTS_MAX);
}

function leaves(branches: Branch[]): Branch[] {
  return branches.flatMap((branch) => (branch.fBranches.arr.length > 0 ? leaves(branch.fBranches.arr) : [branch]));
}

export async function showRoot(source: Source, view: HTMLElement): Promise<void> {
  const { theme } = document.documentElement.dataset;
  const isDark = theme ? theme === "dark" : matchMedia("(prefers-color-scheme: dark)").matches;
  Object.assign(settings, { DarkMode: isDark, ToolBar: false, ContextMenu: false, AutoStat: false, CanEnlarge: false });
  Object.assign(gStyle, { fPadLeftMargin: 0.14, fPadRightMargin: 0.1, fPadBottomMargin: 0.13 });
  if (new TextDecoder().decode(await source.read(0, 4)) !== "root") throw new Error(t("This is not a ROOT file."));
  const file = await openFile(new RangeProxy(source));
  const [objects, ofTree, canvas] = [await listObjects(file), element("div"), element("div", "canvas")];
  const paint = async (object: unknown, options: string): Promise<void> => {
    cleanup(canvas);
    canvas.replaceChildren();
    await draw(canvas, object, options);
  };
  const showTree = async (tree: Tree): Promise<void> => {
    const [branches, numentries] = [
      leaves(tree.fBranches.arr).slice(0, OBJECTS_MAX),
      Math.min(tree.fEntries, ENTRIES_DRAWN),
    ];
    const { bar, press } = choices(
      branches,
      ({ fName }) => [fName],
      canvas,
      async (branch) => {
        await paint(await treeDraw(tree, { expr: "", branch, numentries }), "hist");
      },
    );
    ofTree.append(
      bar,
      element(
        "p",
        "note",
        t("The first {count, number} of {total, number} entries", { count: numentries, total: tree.fEntries }),
      ),
    );
    if (branches[0]) await press(branches[0]);
  };
  const label = ({ path, className }: RootObject): Array<Node | string> => [path, " ", element("small", "", className)];
  const { bar, press } = choices(objects, label, canvas, async ({ path, className }) => {
    ofTree.replaceChildren();
    if (TREES.test(className)) await showTree(await file.readObject<Tree>(path));
    else
      await paint(
        await file.readObject(path),
        className.startsWith("TH2") ? "colz" : className.startsWith("TH1") ? "hist" : "",
      );
  });
  view.className = "root";
  view.append(bar, ofTree, canvas);
  const first = objects.find(({ className }) => /^T(H[12]|Graph|Canvas|Profile)/.test(className)) ?? objects[0];
  if (first) await press(first);
  else canvas.append(element("p", "message", t("This file is empty")));
}
