// The types of the APIs, which tools/api-types.ts writes. Only the type checker needs them.

export type * from "../../generated/api";
