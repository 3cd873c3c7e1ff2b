// Draws the histograms, graphs, trees and RNTuples of a ROOT file with JSROOT. It reads only the bytes that it needs.

import { gStyle, settings } from "jsroot/core";
import { cleanup, draw } from "jsroot/draw";
import { FileProxy, openFile, type RootDirectory, type RootFile } from "jsroot/io";
import { type RNTuple, readHeaderFooter, rntupleDraw } from "jsroot/rntuple";
import { type Branch, type Tree, treeDraw } from "jsroot/tree";
import { t } from "../text/language";
import { choices, element } from "./elements";
import type { Source } from "./protocol";

const DIRECTORIES_MAX = 200;
const ENTRIES_DRAWN = 100_000;
const TREES = /^(TTree|TNtupleD?)$/;

interface RootObject {
  path: string;
  className: string;
}

/** A tree or an RNTuple. */
interface Dataset {
  entries: number;
  columns: Array<{ name: string; histogram: (entries: number) => Promise<object> }>;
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

function datasetOfTree(tree: Tree): Dataset {
  const columns = leaves(tree.fBranches.arr).map((branch) => ({
    name: branch.fName,
    histogram: (numentries: number) => treeDraw(tree, { expr: "", branch, numentries }),
  }));
  return { entries: tree.fEntries, columns };
}

async function datasetOfTuple(tuple: RNTuple): Promise<Dataset> {
  const layout = await readHeaderFooter(tuple);
  if (!layout) throw new Error(t("The file is damaged."));
  const fields = layout.fieldDescriptors.filter(({ parentFieldId }, id) => parentFieldId === id);
  const columns = fields.map((branch) => ({
    name: branch.fieldName,
    histogram: (numentries: number) => rntupleDraw(tuple, { expr: "", branch, numentries }),
  }));
  return { entries: (layout.clusterSummaries ?? []).reduce((sum, { numEntries }) => sum + numEntries, 0), columns };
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
  const showColumns = async ({ entries, columns }: Dataset): Promise<void> => {
    const count = Math.min(entries, ENTRIES_DRAWN);
    const { bar, press } = choices(
      columns,
      ({ name }) => [name],
      canvas,
      async ({ name, histogram }) => {
        await paint(Object.assign(await histogram(count), { fTitle: name }), "hist");
      },
    );
    const note =
      count < entries
        ? t("The first {count, number} of {total, number} entries", { count, total: entries })
        : t("All {count, number} entries", { count });
    ofTree.replaceChildren(bar, element("p", "note", note));
    if (columns[0]) await press(columns[0]);
  };
  const label = ({ path, className }: RootObject): Array<Node | string> => [path, " ", element("small", "", className)];
  const { bar, press } = choices(objects, label, canvas, async ({ path, className }) => {
    ofTree.replaceChildren();
    if (TREES.test(className)) await showColumns(datasetOfTree(await file.readObject<Tree>(path)));
    else if (className === "ROOT::RNTuple")
      await showColumns(await datasetOfTuple(await file.readObject<RNTuple>(path)));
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
