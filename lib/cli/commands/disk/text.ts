/** Formats the report of `muster disk`. */
import {
  type DiskReport,
  type DiskRow,
  diskUseTitle,
  type DiskView,
} from "../../../hosting/apps/protocol/mod.ts";
import { formatAge } from "../../../base/core/mod.ts";
import { formatBytes, formatTable, type Paint, sanitize } from "../../terminal/mod.ts";
import { SHOWN_AGE_MS, SMALL_ROW_BYTES, SMALL_ROW_INODES } from "./limits.ts";
import type { Remedy } from "./remedy.ts";

type Row = DiskRow & Remedy;

/** A member's report, with a remedy in each row. */
export interface MemberDisks extends DiskReport {
  readonly id: string;
  readonly name: string;
  readonly disks: readonly (Omit<DiskView, "rows"> & { readonly rows: readonly Row[] })[];
}

/** A table for each disk. With `isBrief`, small rows are folded into one. */
export function disksText(members: readonly MemberDisks[], isBrief: boolean, paint: Paint): string {
  const isShown = (row: Row) => !isBrief || isLarge(row);
  const sections = members.flatMap((member) =>
    member.disks.map((disk) => {
      const heading = paint("heading", sanitize(headingOf(member, disk)));
      return `${heading}\n${tableOf(disk.rows, isShown) || "  nothing"}`;
    })
  );
  const shown = members.flatMap(({ disks }) => disks).flatMap(({ rows }) => rows.filter(isShown));
  if (shown.some(({ deletesData }) => deletesData)) sections.push("! deletes data for good");
  if (shown.some(({ kind, count = 0 }) => kind === "old-images" || count > 1)) {
    sections.push("muster prune APP leaves no release for a rollback; --keep 1 keeps one");
  }
  return sections.join("\n\n");
}

function isLarge({ bytes, inodes = 0 }: Row): boolean {
  return bytes >= SMALL_ROW_BYTES || inodes >= SMALL_ROW_INODES;
}

function headingOf({ name, disks, ageMs }: MemberDisks, disk: DiskView): string {
  const [used, size, free] = [disk.usedBytes, disk.bytes, disk.freeBytes].map(formatBytes);
  const mount = disks.length > 1 ? ` ${disk.mount}` : "";
  const age = ageMs >= SHOWN_AGE_MS ? ` (${formatAge(ageMs)} ago)` : "";
  return `${name}${mount}: ${used} of ${size} used, ${free} free${age}`;
}

/** Applications come first, the largest on top. No line is truncated, since it may be pasted. */
function tableOf(rows: readonly Row[], isShown: (row: Row) => boolean): string {
  const hasInodes = rows.some(({ inodes }) => inodes !== undefined);
  const line = (summed: readonly Row[], ...cells: string[]) => [
    `  ${formatBytes(total(summed, "bytes"))}`,
    ...hasInodes ? [`${total(summed, "inodes")} inodes`] : [],
    ...cells.map(sanitize),
  ];
  const shown = rows.filter(isShown);
  const byOwner = Map.groupBy(shown.filter(({ apps }) => apps.length > 0), ownerOf);
  const owners = [...byOwner].sort(([, a], [, b]) => total(b, "bytes") - total(a, "bytes"));
  const lines: string[][] = [];
  for (const [owner, own] of owners) {
    lines.push(line(own, owner));
    lines.push(...own.map((row) => line([row], `  ${titleOf(row)}`, remedyText(row))));
  }
  for (const row of shown.filter(({ apps }) => apps.length === 0)) {
    lines.push(line([row], titleOf(row), remedyText(row)));
  }
  const folded = rows.filter((row) => !isShown(row));
  if (folded.length > 0) lines.push(line(folded, "smaller uses"));
  return formatTable(lines, hasInodes ? [0, 1] : [0]);
}

function ownerOf({ apps }: Row): string {
  return apps.length > 1 ? "shared, counted once" : apps.join();
}

function titleOf({ kind, name, count = 0 }: Row): string {
  if (count > 0) return count === 1 ? "1 release" : `${count} releases`;
  // Other rows need no name here, since their suggested command names the volume or program.
  return kind === "volume" ? `volume ${name}` : diskUseTitle(kind);
}

function remedyText({ command, deletesData, note }: Remedy): string {
  return [deletesData ? "!" : " ", command, note && `(${note})`].filter(Boolean).join(" ");
}

function total(rows: readonly Row[], unit: "bytes" | "inodes"): number {
  return rows.reduce((sum, row) => sum + (row[unit] ?? 0), 0);
}
