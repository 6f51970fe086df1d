import type { AppCertificates } from "../certificates/mod.ts";
import type { Leadership } from "../../cluster/consensus/mod.ts";
import type { Clock, Millis, Need, Signal } from "../../base/core/mod.ts";
import { sleep } from "../../base/core/mod.ts";
import type { MembershipService } from "../../cluster/membership/mod.ts";
import type { QueueEngine } from "../../messaging/queues/protocol/mod.ts";
import type { Rpc } from "../../base/rpc/mod.ts";
import type { ClusterVersion, Hold, SharedState } from "../../cluster/state/mod.ts";
import type { Connections } from "../../base/transport/mod.ts";
import type { Workers } from "../workers/mod.ts";
import type { PeerPlan } from "../web/mod.ts";
import type { OperationProgress } from "./protocol/mod.ts";

/** The parts that deploys build on. */
export interface AppDependencies {
  /** The member list. */
  readonly membership: MembershipService;
  /** The master and the voters. */
  readonly consensus: Leadership;
  /** The replicated state. */
  readonly state: SharedState;
  /** The release that every member runs at least. */
  readonly version: ClusterVersion;
  /** Calls and services. */
  readonly rpc: Rpc;
  /** All open connections. */
  readonly connections: Connections;
  /** Runs programs. */
  readonly workers: Workers;
  /** Executes queue operations. */
  readonly queues: QueueEngine;
  /** Whether the queues are in PostgreSQL. */
  readonly hasExternalQueues: () => boolean;
  /** Whether the cluster is held after a restore. */
  readonly hold: Hold;
  /** What that restore has yet to fetch, for one application or for all. */
  readonly unrecovered: (app?: string) => Promise<string[]>;
  /** The certificates for HTTPS, which only a secured cluster has. */
  readonly certificates: () => AppCertificates | undefined;
  /** The operations on projects, which build on deploys. */
  readonly projects: () => ProjectOperations;
  /** The node's credentials. Only a secured node has them. */
  readonly identity: () => ProxyIdentity | undefined;
}

/** What deploys need to know of the operations on projects. */
export interface ProjectOperations {
  /** Whether a project has one in progress, by the local copy. */
  isOperating(project: string): boolean;
  /** On the master: how that one is getting on. */
  progressOf(project: string): OperationProgress | undefined;
  /** On the master: goes on with those that an earlier master has left. */
  takeOver(): Promise<void>;
}

/** What the traffic between hosts needs of a secured node's credentials. */
export interface ProxyIdentity {
  /** Identifies the CAs that the node trusts. */
  readonly trusted: string;
  /** Makes a certificate for its proxy. */
  newProxyCertificate(): Promise<PeerPlan["certificate"]>;
}

/** Waits until `event` fires, for at most `ms`, or until one of `signals` aborts. */
export async function nextEvent(
  clock: Clock,
  event: Signal,
  ms: Millis,
  ...signals: readonly (AbortSignal | undefined)[]
): Promise<void> {
  const fired = new AbortController();
  const stop = event.subscribe(() => fired.abort());
  await sleep(clock, ms, fired.signal, ...signals);
  stop();
}

/** The principal that defines an application's queues and schedules. No token has this prefix. */
export function appPrincipal(app: string): string {
  return `app:${app}`;
}

/** Whether a principal is an application's. Only a deploy makes one the definer of a queue. */
export function isAppPrincipal(principal: string): boolean {
  return principal.startsWith(appPrincipal(""));
}

/** An application may feed and consume what it declares, and nothing else. */
export function appAllows(need: Need): boolean {
  return ["call", "consume", "enqueue"].includes((need.or ?? need).action);
}
