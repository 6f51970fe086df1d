import {
  APPLICATIONS,
  type PlacementView,
  type RiskView,
} from "../../hosting/apps/protocol/mod.ts";
import { ClusterError } from "../../base/core/mod.ts";
import { suggestion } from "../../base/core/shapes/mod.ts";
import type { ClusterAccess } from "../access/with_client.ts";
import { findDeployedProgram } from "./program_name.ts";
import { formatTable, type Paint, sanitize } from "../terminal/mod.ts";

/** What `muster why APP/PROGRAM` shows. */
export interface ProgramExplanation extends PlacementView {
  readonly app: string;
  readonly release: number;
  /** The application's risks that concern this program. */
  readonly risks: readonly RiskView[];
}

/** Asks the master where `APP/PROGRAM` runs, and why. */
export async function explainProgram(
  access: ClusterAccess,
  text: string,
): Promise<ProgramExplanation> {
  const { client, timeoutMs } = access;
  const { app, program } = await findDeployedProgram(access, text);
  const name = `${app}/${program}`;
  const { live, members, placement, risks } = await APPLICATIONS.call(
    { op: "show", app },
    (service, body) => client.call({ service, body, timeoutMs }),
  );
  if (live === null) {
    throw new ClusterError(
      "APP_NOT_FOUND",
      `${app} has no live release: see muster releases ${app}`,
    );
  }
  const names = placement.map(({ program }) => `${app}/${program}`);
  const found = placement[names.indexOf(name)];
  if (found === undefined) {
    // Only programs with `once` are among the members' programs without having a placement.
    if (members.some(({ programs }) => programs.includes(program))) {
      const reason = `${name} has "once", so it runs only in a deploy: see muster logs ${name}`;
      throw new ClusterError("BAD_REQUEST", reason);
    }
    const hint = suggestion(name, names) || `; ${app} has ${names.join(", ") || "none"}`;
    throw new ClusterError("APP_NOT_FOUND", `There is no program ${name}${hint}`);
  }
  const own = risks.filter((risk) => risk.programs.includes(found.program) || risk.uses.length > 0);
  return { app, release: live, ...found, risks: own };
}

/** Formats an explanation, with a row for each member. */
export function explanationText(explanation: ProgramExplanation, paint: Paint): string {
  const { app, program, release, summary, on, members = [], risks } = explanation;
  const tags = Object.entries(on).map(([key, value]) => `${key}=${value}`).join(", ");
  const header = ["MEMBER", "STATE", "WHY"].map((title) => paint("heading", title));
  const rows = members.map(({ name, state, text }) =>
    [name, state ?? "-", text].map((cell) => sanitize(cell))
  );
  return [
    sanitize(`${app}/${program}, release ${release}: ${summary}${tags && `; "on" is ${tags}`}`),
    formatTable([header, ...rows]),
    ...riskLines(risks),
  ].join("\n");
}

/** What each member's failure would interrupt, the worst first. */
export function riskLines(risks: readonly RiskView[]): string[] {
  const byMember = Map.groupBy(risks, ({ member }) => member.name);
  return [...byMember].sort(([a], [b]) => a < b ? -1 : 1).flatMap(([name, own]) => [
    `If ${sanitize(name)} fails:`,
    ...own.sort((a, b) => Number(b.effect === "stops") - Number(a.effect === "stops"))
      .map(({ text }) => `  ${sanitize(text)}`),
  ]);
}
