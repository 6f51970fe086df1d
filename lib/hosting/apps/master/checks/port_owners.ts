/**
 * A private or published port has one owner in the cluster, and stays for as long as it is used.
 */
import { ClusterError } from "../../../../base/core/mod.ts";
import { programOfRoute } from "../../../routes/mod.ts";
import { FIRST_WORKER_PORT, LAST_WORKER_PORT } from "../../../workers/mod.ts";
import { suggestion } from "../../../../base/core/shapes/mod.ts";
import {
  type Application,
  copyPortsOf,
  type PrivatePort,
  privatePortsOf,
  publicPortsOf,
  publishedPortsOf,
} from "../../config/mod.ts";
import { type AppRecord, releaseOf, rolloutOf, type Target } from "../../records.ts";
import { appOfProgram } from "../../redirects.ts";
import type { Assignment } from "../../rollout/mod.ts";
import { declaredByOthers } from "./neighbors.ts";

type Records = ReadonlyMap<string, AppRecord>;

/**
 * Checks that an application may switch to a file, however the others' rollouts end.
 *
 * @param application `undefined` for an undeploy.
 * @throws {ClusterError} `BAD_REQUEST`, naming the other application.
 */
export function checkPorts(app: string, application: Application | undefined, apps: Records): void {
  const others = declaredByOthers(app, apps.values());
  const own = application === undefined ? [] : privatePortsOf(application);
  const record = apps.get(app);
  for (const { program, port } of record === undefined ? [] : portsAt(record, record.live)) {
    if (has(own, { program, port })) continue;
    const users = others.filter(({ uses }) => uses?.includes(program)).map(({ name }) => name);
    if (users.length === 0) continue;
    const rivals = [...new Set(users)];
    const names = rivals.join(", ");
    throw refusal(
      `That would remove the private port ${port} of ${program}, which is used by ${names}: ` +
        `first deploy ${names} without it in "uses", or undeploy ${names}`,
      rivals,
    );
  }
  if (application === undefined) return;
  checkReachable([...publishedPortsOf(application), ...publicPortsOf(application)]);
  const wanted = [...boundPorts(application), ...publicPortsOf(application)];
  checkFree(wanted, others.flatMap(publishedPortsOf), "published");
  checkFree(wanted, others.flatMap(boundPorts), "private");
  checkFree(boundPorts(application), others.flatMap(publicPortsOf), "HTTP");
  for (const program of application.uses ?? []) checkUsable(program, apps);
}

/** The ports of the programs that an application's releases use, for its members. */
export function usedPorts(record: AppRecord, apps: Records): Pick<Assignment, "usedPorts"> {
  const uses = [record.live, rolloutOf(record)?.to ?? null]
    .flatMap((target) => releaseOf(record, target)?.application.uses ?? []);
  if (uses.length === 0) return {};
  const owners = [...new Set(uses.map(appOfProgram))].flatMap((app) => apps.get(app) ?? []);
  const ports = owners.flatMap((owner) => portsAt(owner, owner.live));
  return { usedPorts: ports.filter(({ program }) => uses.includes(program)) };
}

function boundPorts(application: Application): PrivatePort[] {
  return [
    ...privatePortsOf(application),
    ...copyPortsOf(application),
    ...publishedPortsOf(application),
  ]
    .map(({ program, port }) => ({ program: programOfRoute(program), port }));
}

/** Refuses a port that hosts close to other machines, because it is for workers. */
function checkReachable(open: PrivatePort[]): void {
  const closed = open.find(({ port }) => port >= FIRST_WORKER_PORT && port <= LAST_WORKER_PORT);
  if (closed === undefined) return;
  throw refusal(
    `${closed.program} cannot have port ${closed.port}, which is for workers: ` +
      `choose one below ${FIRST_WORKER_PORT}`,
  );
}

function checkFree(wanted: PrivatePort[], taken: PrivatePort[], kind: string): void {
  for (const { program, port } of wanted) {
    const owner = taken.find((each) => each.port === port)?.program;
    if (owner === undefined) continue;
    const [rival = ""] = owner.split("/");
    const reason = `${program} cannot have port ${port}: it is the ${kind} port of ${owner}`;
    throw refusal(reason, [rival]);
  }
}

function checkUsable(program: string, apps: Records): void {
  const [app = ""] = program.split("/");
  const owner = apps.get(app);
  const live = livePorts(apps);
  const used = live.find((each) => each.program === program);
  if (owner === undefined || used === undefined) {
    const why = owner?.live ? `${app} has no such program with "tcp"` : `deploy ${app} first`;
    const hint = suggestion(program, live.map((each) => each.program));
    throw refusal(`"uses" has ${program}: ${why}${hint}`);
  }
  const rollout = rolloutOf(owner);
  if (rollout === undefined || has(portsAt(owner, rollout.to), used)) return;
  throw refusal(`"uses" has ${program}: a rollout of ${app} is removing its port ${used.port}`);
}

function livePorts(apps: Records): PrivatePort[] {
  return [...apps.values()].flatMap((record) => portsAt(record, record.live));
}

function portsAt(record: AppRecord, target: Target | null): PrivatePort[] {
  const release = releaseOf(record, target);
  return release === undefined ? [] : privatePortsOf(release.application);
}

function has(ports: readonly PrivatePort[], { program, port }: PrivatePort): boolean {
  return ports.some((each) => each.program === program && each.port === port);
}

function refusal(reason: string, rivals?: readonly string[]): ClusterError {
  return new ClusterError("BAD_REQUEST", reason, rivals && { details: { rivals } });
}
