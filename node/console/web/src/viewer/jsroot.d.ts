// The part of JSROOT that the viewer uses. The package has no types of its own.

declare module "jsroot/core" {
  export const settings: Record<string, unknown>;
  export const gStyle: Record<string, unknown>;
}

declare module "jsroot/io" {
  export interface RootKey {
    fName: string;
    fClassName: string;
  }
  export interface RootDirectory {
    fKeys: RootKey[];
  }
  export interface RootFile extends RootDirectory {
    readObject<T>(path: string): Promise<T>;
  }
  export interface RootBuffer {
    fFile: RootFile;
    ntou2(): number;
    ntou8(): number | bigint;
  }
  export function addUserStreamer(
    name: string,
    read: (buffer: RootBuffer, into: Record<string, unknown>) => void,
  ): void;
  export class FileProxy {}
  export function openFile(proxy: FileProxy): Promise<RootFile>;
}

declare module "jsroot/draw" {
  export function draw(target: HTMLElement, object: unknown, options: string): Promise<unknown>;
  export function cleanup(target: HTMLElement): void;
}

declare module "jsroot/tree" {
  export interface Branch {
    fName: string;
    fBranches: { arr: Branch[] };
  }
  export interface Tree {
    fEntries: number;
    fBranches: { arr: Branch[] };
  }
  export interface Histogram {
    fArray: Iterable<number>;
  }
  export class TDrawSelector {
    /** How many values are collected before the axis is chosen. */
    arr_limit: number;
    vars: Array<{ buf: ArrayLike<unknown> & Iterable<unknown> }>;
    getMinMaxBins(axis: number, bins: number): unknown;
  }
  export type ProcessFunction = (source: object, selector: TDrawSelector, options: object) => Promise<TDrawSelector>;
  export function treeDraw(
    source: object,
    options: {
      expr: string;
      branch: object;
      numentries: number;
      SelectorClass: typeof TDrawSelector;
      processFunction?: ProcessFunction;
    },
  ): Promise<Histogram | null>;
}

declare module "jsroot/rntuple" {
  export interface Field {
    fieldName: string;
    typeName: string;
    parentFieldId: number;
    sourceFieldId: number | null;
  }
  export interface PhysicalColumn {
    index: number;
    fieldId: number;
  }
  export interface Layout {
    fieldDescriptors: Field[];
    columnDescriptors: PhysicalColumn[];
    clusterGroups: unknown[];
    /** By cluster, and then by column. */
    pageLocations: Array<Array<{ pages: Array<{ numElements: number | bigint }> }>>;
  }
  export function readHeaderFooter(tuple: object): Promise<Layout | null>;
  export const rntupleProcess: import("jsroot/tree").ProcessFunction;
}
