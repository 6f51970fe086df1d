/** The table of hosts in `muster status`. */
import { DEPLOYS_TAG } from "../../../hosting/apps/protocol/mod.ts";
import {
  gaugeOf,
  type Health,
  type HostHealth,
  type MemberReport,
  samplesOf,
  type Snapshot,
} from "../../../monitoring/health/mod.ts";
import { formatBytes } from "../../terminal/mod.ts";
import { type Listing, NOTHING, type Row } from "./listing.ts";

/** The members that are up, and those whose absence is a problem. */
export function hostListing(snapshot: Snapshot, found: Health): Listing {
  return {
    noun: "host",
    headings: ["DISK", "MEMORY", "VERSION"],
    rows: found.hosts.map((host) => rowOf(host, snapshot, found)),
    command: "muster members",
  };
}

function rowOf({ id, name, state }: HostHealth, { view, members }: Snapshot, found: Health): Row {
  const report = members.find((each) => each.id === id);
  const notes = id === view.master ? ["master"] : [];
  const isServer = view.members.some((each) => each.id === id && DEPLOYS_TAG in each.tags);
  if (report && isServer && Number.isNaN(gaugeOf(report, "muster_host_reboot_required"))) {
    notes.push("kernel not checked");
  }
  for (const { code, subject } of found.problems) {
    if (subject.name !== name) continue;
    if (code === "REBOOT_REQUIRED") notes.push("needs a reboot");
    if (code === "RESTART_REQUIRED") notes.push("needs a restart");
  }
  return {
    name,
    state,
    cells: [
      usedText(report, "muster_disk_free_bytes", "muster_disk_size_bytes"),
      usedText(report, "muster_host_memory_available_bytes", "muster_host_memory_bytes"),
      samplesOf(report, "muster_build_info")[0]?.labels["version"] ?? NOTHING,
    ],
    notes,
  };
}

/** The share in use, like `40% of 80G`. */
function usedText(report: MemberReport | undefined, freeGauge: string, sizeGauge: string): string {
  const size = gaugeOf(report, sizeGauge);
  const percent = 100 - Math.floor(100 * gaugeOf(report, freeGauge) / size);
  return Number.isFinite(percent) ? `${percent}% of ${formatBytes(size)}` : NOTHING;
}
