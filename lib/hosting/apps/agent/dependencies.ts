import type { ForwardedPort, NodeId, Processes } from "../../../base/core/mod.ts";
import type { HostNode } from "../../../base/part/mod.ts";
import type { AppSecrets } from "../../secrets/mod.ts";
import type { ProgramPlan, Workers } from "../../workers/mod.ts";
import type { CronLine } from "../cron/mod.ts";
import type { EtcdGateway } from "../patroni_store/gateway/mod.ts";
import type { ReleaseStore } from "../files/mod.ts";
import type { MemberStandbys } from "../standby/member/mod.ts";
import type { MemberVolumes } from "../volumes/mod.ts";
import type { ProxyPeers } from "../peers/mod.ts";
import type { UnpackedLayers } from "../images/mod.ts";
import type { NameRelays } from "./name_relays.ts";

/** What a member needs to run applications. */
export interface AgentDependencies {
  readonly node: HostNode;
  readonly tags: Readonly<Record<string, string>>;
  readonly store: ReleaseStore;
  readonly images: UnpackedLayers;
  readonly volumes: MemberVolumes;
  readonly standbys: Pick<MemberStandbys, "assign" | "awaitStandby" | "check">;
  readonly processes: Processes;
  /** Whether every process of an application runs in a sandbox. */
  readonly isolates: boolean;
  /** The loopback address of private ports. */
  readonly tcpHost: string;
  readonly nameRelays: NameRelays;
  readonly workers: Pick<
    Workers,
    | "become"
    | "problemOf"
    | "viewOf"
    | "oneOff"
    | "setDrained"
    | "isDrainNoticed"
    | "proxy"
    | "setMaintenance"
    | "setMove"
    | "reserveSites"
  >;
  readonly peers: Pick<ProxyPeers, "follow" | "problems">;
  /** Absent in an open cluster. */
  readonly secrets: AppSecrets | undefined;
  /** Absent in an open cluster too. */
  readonly certify?: ProgramPlan["certify"];
  /** Returns the gateway for programs with `etcd`, which starts on first use. */
  gateway(): Promise<Pick<EtcdGateway, "address" | "passwordOf">>;
  /** Where the programs of this machine reach the node. */
  nodeAddress(): ForwardedPort;
  /** Adds a line to its application's log. */
  log(line: CronLine): void;
  /** The members to fetch files from, as last heard. */
  sources(): readonly NodeId[];
  /** Makes the state of all applications durable. */
  save(): Promise<void>;
}
