/** What a deploy's plan prints about the PostgreSQL servers that replace `replicated` services. */
import { formatAge } from "../../../base/core/mod.ts";
import { describeFinding } from "../../commands/postgres/mod.ts";
import { formatBytes } from "../../terminal/mod.ts";
import { optionLine } from "../convert/mod.ts";
import { objectOf } from "../model/mod.ts";
import { labelOf } from "./deployment.ts";
import { REPLICATED_HOSTS } from "./limits.ts";
import type { PlannedServer } from "./server_plan.ts";

/** A move of a service's data to its server, during which its clients are stopped. */
export interface MoveReport {
  readonly service: string;
  readonly server: string;
  readonly databases: readonly string[];
  readonly bytes: number;
  /** The services that start their new release at the end of that pause. */
  readonly restarts: readonly string[];
  /** An estimate. */
  readonly pauseMs: number;
}

/** The move that a deploy would make for a service, if any. */
export function movesOf(app: PlannedServer, restarts: readonly string[]): MoveReport[] {
  if (app.survey === undefined) return [];
  const { databases, bytes, pauseMs } = app.survey;
  const { server } = app.service;
  return [{ service: labelOf(app), server, databases, bytes, restarts, pauseMs }];
}

/** The plan's first line. */
export function moveLine({ service, server, bytes, restarts, pauseMs }: MoveReport): string {
  const newRelease = restarts.length > 0
    ? `. The new release of ${restarts.join(", ")} starts when the pause ends`
    : "";
  return `The site may pause for about ${formatAge(pauseMs)}: the clients of ${service} stop ` +
    `while its ${formatBytes(bytes)} of data move to ${server}${newRelease}`;
}

/** What happens to a server that is being set up, or to any in a dry run. */
export function serverFacts(app: PlannedServer, isDryRun: boolean): string[] {
  const { name, change, major, service: { server, scripts } } = app;
  if (!getsNewServer(app) && !isDryRun) return [];
  const version = getsNewServer(app) && major !== undefined
    ? `, with the hosts' PostgreSQL ${major}`
    : "";
  const facts = [`It is the muster postgres server ${server}${version}`];
  if (scripts.length > 0) {
    facts.push(`These run once: ${scripts.map(({ name }) => name).join(", ")}`);
  }
  if (change === "moves") facts.push(`The volumes of ${name} stay, but are no longer used`);
  if (!app.canFailOver) facts.push(`It can fail over once ${REPLICATED_HOSTS} hosts have a copy`);
  return facts.map((fact) => `${labelOf(app)}: ${fact}`);
}

/** What the clients of such a server may need, and could do in a container. */
export function serverNotes(app: PlannedServer, isDryRun: boolean): string[] {
  if (!getsNewServer(app) && !isDryRun) return [];
  const line = optionLine(labelOf(app), "extensions: [NAME]");
  const notes = [
    "Its user owns its databases, but is no superuser, since the server shares the host's " +
    `network. For an extension that needs one, add ${line}`,
  ];
  if (app.service.settings["wal_level"] === "logical") {
    notes.push(
      "Its user cannot open a replication connection, as a tool that streams changes does",
    );
  }
  return notes.map((note) => `${labelOf(app)}: ${note}`);
}

function getsNewServer({ change }: PlannedServer): boolean {
  return change === "new" || change === "moves";
}

/** What a move would change in the data, and what the deploy cannot change on a live server. */
export function serverWarnings(app: PlannedServer): string[] {
  const { live, survey, service: { server, on } } = app;
  const warnings = survey?.warnings.map(describeFinding) ?? [];
  const [program] = Object.values(objectOf(live?.application?.["programs"]));
  const liveTags = objectOf(objectOf(program)["on"]);
  if (program && Object.entries(on).some(([key, value]) => liveTags[key] !== value)) {
    warnings.push(`A deploy does not change its hosts: run muster postgres update ${server} --on`);
  }
  return warnings.map((warning) => `${labelOf(app)}: ${warning}`);
}
