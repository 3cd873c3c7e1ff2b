// The names by which people know spaces, folders and files.

import type { Place } from "../api/s3";
import { session } from "../session";
import { visible } from "../text/format";
import { t } from "../text/language";
import { baseName } from "./paths";

export function spaceName(bucket: string): string {
  return bucket === session.home ? t("My files") : bucket;
}

export function placeName({ bucket, key }: Place): string {
  return key ? visible(baseName(key)) || "/" : spaceName(bucket);
}

/** For example "My files / plots / 2026". */
export function placePath({ bucket, key }: Place): string {
  return [spaceName(bucket), ...visible(key).split("/").filter(Boolean)].join(" / ");
}

export function writerName(writer: string): string {
  return writer === "anonymous" ? t("a visitor") : writer;
}
