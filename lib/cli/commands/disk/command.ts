import type { DiskReport, VolumeView } from "../../../hosting/apps/protocol/mod.ts";
import { ClusterError } from "../../../base/core/mod.ts";
import { suggestion } from "../../../base/core/shapes/mod.ts";
import { CLUSTER_FLAG, JSON_FLAG, TIMEOUT_FLAG, timeoutOf } from "../../arguments/flag_values.ts";
import { hasFlag, type ParsedArguments } from "../../arguments/flags.ts";
import type { Command } from "../../command.ts";
import { AppSession } from "../apps/mod.ts";
import { EXIT } from "../../exit_code.ts";
import { jsonLine, paletteFor, sanitize } from "../../terminal/mod.ts";
import { VOLUME_LIST_MS } from "./limits.ts";
import { askDisks, type DiskAnswers } from "./members.ts";
import { remedyOf } from "./remedy.ts";
import { disksText, type MemberDisks } from "./text.ts";

/** `muster disk`: shows what uses the members' disks. */
export const diskCommand: Command = {
  name: "disk",
  summary: "show what uses each host's disk, and how to free it",
  usage: ["disk [APP] [FLAGS]"],
  flags: [
    { name: "node", value: "NODE", summary: "only this member" },
    CLUSTER_FLAG,
    JSON_FLAG,
    { ...TIMEOUT_FLAG, summary: "how long to wait for each member (30s)" },
  ],
  details: "Each member with --deploys measures itself, also without a quorum or on a full disk. " +
    "The rows include undeployed applications, and add up to the space in use. The exit code is " +
    "1 if a member could not be measured.",
  examples: [
    ["muster disk", "every host, by application"],
    ["muster disk shop", "one application, with its smallest rows too"],
  ],
  arguments: [0, 1],
  async run(args, context) {
    const { output } = context;
    const [app] = args.positionals;
    await using session = await AppSession.open(args, context);
    const [{ done, failed }, { volumes }] = await Promise.all([
      askDisks(session.client, { op: "usage" }, args.text("node"), timeoutOf(args)),
      session.ask({ op: "volumes" }, VOLUME_LIST_MS).catch(() => ({ volumes: [] })),
    ]);
    if (done.length + failed.length === 0) {
      const reason = "No member has --deploys: muster top shows the free space of other members";
      throw new ClusterError("NOT_SUPPORTED", reason);
    }
    const all = done.map((answer) => withRemedies(answer, volumes, clusterFlagsOf(args)));
    if (app !== undefined && failed.length === 0) checkKnown(app, all);
    const members = app === undefined ? all : all.map((member) => onlyRowsOf(app, member));
    if (args.isOn("json")) output.out(jsonLine({ members, failed }));
    else if (members.length > 0) {
      output.out(disksText(members, app === undefined, paletteFor(output.isTerminal)));
    }
    for (const { name } of members.filter(({ isPartial }) => isPartial)) {
      output.err(sanitize(`${name} could not count some files, which appear as outside Muster`));
    }
    for (const { name, error } of failed) {
      output.err(sanitize(`${name} was not measured: ${error}`));
    }
    return failed.length === 0 ? EXIT.done : EXIT.failed;
  },
};

/** The flags that chose the cluster, for suggested commands. A literal token becomes `TOKEN`. */
function clusterFlagsOf(args: ParsedArguments): string[] {
  const flags = ["context", "clusterip"].filter((name) => args.text(name) !== undefined)
    .flatMap((name) => [`--${name}`, args.rawTexts(name).join()]);
  if (!hasFlag(args, "token")) return flags;
  const token = args.text("token");
  return [...flags, "--token", token?.startsWith("@") ? token : "TOKEN"];
}

function withRemedies(
  { reply: report, ...member }: DiskAnswers<DiskReport>["done"][number],
  volumes: readonly VolumeView[],
  clusterFlags: readonly string[],
): MemberDisks {
  const disks = report.disks.map(({ rows, ...disk }) => ({
    ...disk,
    rows: rows.map((row) => ({
      ...row,
      ...remedyOf(row, { member, rows, volumes, clusterFlags }),
    })),
  }));
  return { ...member, ...report, disks };
}

function checkKnown(app: string, members: readonly MemberDisks[]): void {
  const rows = members.flatMap(({ disks }) => disks).flatMap(({ rows }) => rows);
  const names = [...new Set(rows.flatMap(({ apps }) => apps))];
  if (names.includes(app)) return;
  throw new ClusterError("APP_NOT_FOUND", `Found no files of "${app}"${suggestion(app, names)}`);
}

function onlyRowsOf(app: string, member: MemberDisks): MemberDisks {
  const disks = member.disks
    .map((disk) => ({ ...disk, rows: disk.rows.filter(({ apps }) => apps.includes(app)) }));
  return { ...member, disks };
}
