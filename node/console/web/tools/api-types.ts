// Writes the types of the admin API and the self-service API, from the OpenAPI documents that `mucuractl` prints.
// Usage: npm run api-types -- PATH-OF-MUCURACTL

import { execFileSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";

interface Schema {
  $ref?: string;
  const?: string;
  type?: string | string[];
  anyOf?: Schema[];
  oneOf?: Schema[];
  items?: Schema;
  properties?: Record<string, Schema>;
  additionalProperties?: Schema | boolean;
  required?: string[];
}

interface Operation {
  operationId: string;
  responses: { "200": { content: { "application/json": { schema: Schema } } } };
}

interface OpenApi {
  paths: Record<string, Record<string, Operation>>;
  components: { schemas: Record<string, Schema> };
}

function typeOf(schema: Schema): string {
  const choices = schema.anyOf ?? schema.oneOf;
  if (schema.$ref) return schema.$ref.split("/").at(-1) ?? "unknown";
  if (schema.const !== undefined) return JSON.stringify(schema.const);
  if (choices) return choices.map(typeOf).join(" | ");
  if (Array.isArray(schema.type)) return schema.type.map((type) => typeOf({ ...schema, type })).join(" | ");
  switch (schema.type) {
    case "integer":
      return "number";
    case "array":
      return `Array<${typeOf(schema.items ?? {})}>`;
    case "object":
      return objectType(schema);
    default:
      return schema.type ?? "unknown";
  }
}

function objectType({ properties = {}, required = [], additionalProperties }: Schema): string {
  if (typeof additionalProperties === "object") return `Record<string, ${typeOf(additionalProperties)}>`;
  const field = ([name, schema]: [string, Schema]): string =>
    `${name}${required.includes(name) ? "" : "?"}: ${typeOf(schema)};`;
  return `{ ${Object.entries(properties).map(field).join(" ")} }`;
}

function callsOf(document: OpenApi): string {
  const operations = Object.values(document.paths).flatMap((methods) => Object.entries(methods));
  const lines = operations.map(([method, { operationId, responses }]) => {
    const response = typeOf(responses["200"].content["application/json"].schema);
    return `  ${operationId}: { request: ${method === "get" ? "[]" : `[${operationId}]`}; response: ${response} };`;
  });
  return `{\n${lines.join("\n")}\n}`;
}

function read(...options: string[]): OpenApi {
  const mucuractl = process.argv[2] ?? "mucuractl";
  return JSON.parse(execFileSync(mucuractl, ["openapi", ...options], { encoding: "utf8", maxBuffer: 1 << 26 }));
}

const [admin, own] = [read(), read("--self-service")];
const schemas = Object.entries({ ...admin.components.schemas, ...own.components.schemas });
const lines = [
  "// Written by tools/api-types.ts. Do not edit.",
  ...schemas.map(([name, schema]) => `export type ${name} = ${typeOf(schema)};`),
  `export interface AdminCalls ${callsOf(admin)}`,
  `export interface OwnCalls ${callsOf(own)}`,
];
// Cargo would build the server again for a file in `src`.
mkdirSync("generated", { recursive: true });
writeFileSync("generated/api.ts", `${lines.join("\n")}\n`);
