// Bundles the application into `dist`: scripts and style sheets under hashed names, each also compressed, and the
// licences of the libraries in them. `build.rs` embeds that directory.

import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, dirname, resolve } from "node:path";
import { gzipSync } from "node:zlib";
import { type BuildOptions, build, type Metafile, type Plugin } from "esbuild";

/** JSROOT imports these only outside a browser. */
const NODE_ONLY = ["@oneidentity/zstd-js", "@resvg/resvg-js", "canvas", "jsdom", "mathjax", "three", "tmp", "xhr2"];

const SHARED = {
  bundle: true,
  minify: true,
  format: "esm",
  target: ["chrome123", "firefox120", "safari17.5"],
  outdir: "dist",
  entryNames: "[name].[hash]",
  chunkNames: "chunk.[hash]",
  assetNames: "[name].[hash]",
  legalComments: "none",
  metafile: true,
  logLevel: "error",
} as const satisfies BuildOptions;

/** Provides the module `runbooks`, from the pages that `build.rs` has copied here. */
const runbooks: Plugin = {
  name: "runbooks",
  setup: ({ onResolve, onLoad }) => {
    const page = (file: string): string[] => [basename(file, ".md"), readFileSync(`runbooks/${file}`, "utf8")];
    const contents = JSON.stringify(Object.fromEntries(readdirSync("runbooks").sort().map(page)));
    onResolve({ filter: /^runbooks$/ }, ({ path }) => ({ path, namespace: "manual" }));
    onLoad({ filter: /./, namespace: "manual" }, () => ({ contents, loader: "json" }));
  },
};

/** React Aria has its labels in over 30 languages. This replaces those that the console does not speak with English. */
const consoleLanguagesOnly: Plugin = {
  name: "languages",
  setup: ({ onResolve }) =>
    onResolve({ filter: /\/intl\/.*[a-z]{2}-[A-Z]{2}\.mjs$/ }, ({ path, resolveDir }) =>
      /^(en|fr|zh)-/.test(basename(path)) ? null : { path: resolve(resolveDir, dirname(path), "en-US.mjs") },
    ),
};

function licences(metafiles: Metafile[]): string {
  const folders = new Set<string>();
  for (const output of metafiles.flatMap((metafile) => Object.values(metafile.outputs))) {
    for (const input of Object.keys(output.inputs)) {
      const folder = /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(input)?.[0];
      if (folder) folders.add(folder);
    }
  }
  const sections = [...folders].sort().map((folder) => {
    const { name, version, license } = JSON.parse(readFileSync(`${folder}/package.json`, "utf8"));
    const files = readdirSync(folder).filter((file) => /^(licen[cs]e|notice)/i.test(file));
    const texts = files.map((file) => readFileSync(`${folder}/${file}`, "utf8").trim());
    return [`==== ${name} ${version} (${license})`, ...texts].join("\n\n");
  });
  return `The web console contains these libraries.\n\n${sections.join("\n\n")}\n`;
}

rmSync("dist", { recursive: true, force: true });
mkdirSync("dist");

// A worker must not import other files, because its policy allows none.
const worker = await build({ ...SHARED, entryPoints: ["src/uploads/md5-worker.ts"] });
const application = await build({
  ...SHARED,
  entryPoints: {
    main: "src/main.tsx",
    visitor: "src/visitor/main.tsx",
    viewer: "src/viewer/main.ts",
    styles: "src/styles/all.css",
    "viewer-styles": "src/styles/viewer.css",
  },
  splitting: true,
  plugins: [runbooks, consoleLanguagesOnly],
  loader: { ".woff2": "file" },
  external: [...NODE_ONLY, "fs", "gl", "zlib"],
  define: {
    "process.env.NODE_ENV": '"production"',
    MD5_WORKER_PATH: JSON.stringify(`/assets/${basename(Object.keys(worker.metafile.outputs)[0] ?? "")}`),
  },
});
writeFileSync("dist/licences.txt", licences([worker.metafile, application.metafile]));
for (const file of readdirSync("dist")) {
  writeFileSync(`dist/${file}.gz`, gzipSync(readFileSync(`dist/${file}`), { level: 9 }));
}
