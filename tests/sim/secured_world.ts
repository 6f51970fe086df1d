import type { Address, Json, Millis, Ports } from "../../lib/base/core/mod.ts";
import { Client } from "../../lib/messaging/client/mod.ts";
import {
  type BackedUpState,
  type Node,
  restoreState,
  startComposedNode,
} from "../../lib/node/mod.ts";
import { Secrets, SECRETS_TABLE, type SecretUsers } from "../../lib/hosting/secrets/mod.ts";
import {
  parseToken,
  prepareSecurity,
  securedClientPorts,
  type SecuredIdentity,
  type SecuredPorts,
  Security,
  SECURITY_SERVICE,
  SECURITY_TABLE,
  type Token,
} from "../../lib/cluster/security/mod.ts";
import {
  hostOf,
  type HostProcess,
  portsOf,
  ScriptedProcesses,
  SimDisk,
} from "../support/simulation/mod.ts";
import { promise } from "../support/violation.ts";
import { AgreementWatch } from "./agreement_watch.ts";
import { votersSeenBy } from "./belief.ts";
import { NodeWorld } from "./node_world.ts";
import { PaperCertificates } from "./paper_certificates.ts";
import { SecuredNetwork } from "./secured_network.ts";
import "../support/preloaded.ts";

const PORT = 8001;
/** Machines of programs and of who is no member have numbers from here on. */
const FIRST_OTHER = 200;
/** What starting may take: being let in, and then a join. */
const START_MS: Millis = 30_000;
/** What one question of an operator may take, an election included. */
const ASK_MS: Millis = 10_000;
/** So few entries that whoever was away needs a snapshot. */
const SNAPSHOT_EVERY = 20;

/** A node of a secured cluster in a simulated process. */
export interface SecuredMember {
  readonly number: number;
  readonly process: HostProcess;
  readonly node: Node;
  readonly identity: SecuredIdentity;
  readonly secrets: Secrets;
}

/** A secured cluster in a simulated world: its nodes are real, its certificates are on paper. */
export class SecuredWorld {
  readonly world: NodeWorld;
  readonly certificates: PaperCertificates;
  /** By number, each in its latest life. */
  readonly members = new Map<number, SecuredMember>();
  /** Called with each member in each of its lives, before anything is asked of it. */
  started: (member: SecuredMember) => void = () => {};
  /** Plays the part of deploys for every member's secrets. By default, nobody needs any. */
  readonly secretUsers: SecretUsers = {
    mayHave: () => false,
    inUse: () => undefined,
    rolled: () => Promise.resolve(),
    behind: () => Promise.resolve([]),
  };
  readonly #seed: number;
  readonly #disks = new Map<number, SimDisk>();
  readonly #certificateLifeMs: Millis | undefined;
  #others = 0;

  private constructor(seed: number, certificateLifeMs?: Millis) {
    AgreementWatch.endAll();
    this.#seed = seed;
    this.#certificateLifeMs = certificateLifeMs;
    this.world = new NodeWorld(seed);
    this.certificates = new PaperCertificates(this.world.random);
  }

  /** So many voters, and beside them so many members without a vote. */
  static async of(
    voters: number,
    others: number,
    seed: number,
    certificateLifeMs?: Millis,
  ): Promise<SecuredWorld> {
    const cluster = new SecuredWorld(seed, certificateLifeMs);
    const founder = await cluster.start(1);
    await cluster.world.runUntil(() => cluster.policyOf(founder) > 0, START_MS);
    for (let number = 2; number <= voters + others; number++) {
      await cluster.start(number, await cluster.token(number <= voters ? "voter" : "join"));
    }
    const isSettled = () =>
      cluster.running.every(({ node }) =>
        votersSeenBy(node).length === voters &&
        node.members.length === voters + others
      );
    const tookMs = await cluster.world.runUntil(isSettled, START_MS);
    promise(tookMs !== undefined, `${voters} voters did not settle in ${START_MS} ms`);
    return cluster;
  }

  /** A new cluster of one, with the state of a backup. */
  static async restored(backup: BackedUpState, seed: number): Promise<SecuredWorld> {
    const cluster = new SecuredWorld(seed);
    const process = cluster.world.boot(1);
    restoreState(cluster.#disk(1).mount(process), portsOf(process), backup);
    await cluster.world.run(1_000);
    process.kill();
    const founder = await cluster.start(1);
    await cluster.world.runUntil(() => cluster.policyOf(founder) > 0, START_MS);
    return cluster;
  }

  /** Members whose process runs. */
  get running(): SecuredMember[] {
    return [...this.members.values()].filter(({ process }) => process.isRunning);
  }

  /** The member that leads, as most of those that run have it. */
  get master(): SecuredMember | undefined {
    return this.running.find(({ node }) =>
      2 * this.running.filter((other) => other.node.master === node.id).length > this.running.length
    );
  }

  member(number: number): SecuredMember {
    return this.members.get(number) as SecuredMember;
  }

  /** How new the policy is that a member goes by. */
  policyOf({ node }: SecuredMember): number {
    return (node.statusView()["security"] as { policy: number }).policy;
  }

  /** Starts a node in a new life: it founds, has its certificate from before, or has a token. */
  async start(number: number, token?: Token): Promise<SecuredMember> {
    const process = this.world.boot(number);
    const others = this.running.map((member) => ({ host: member.process.host, port: PORT }));
    const starting = this.#start(process, others, token);
    const parts = await this.world.complete(starting, START_MS, `node ${number}`);
    const member = { number, process, ...parts };
    this.members.set(number, member);
    this.started(member);
    return member;
  }

  /** Has the master make a token: it lets in any number of machines. */
  async token(kind: string, roles: string[] = []): Promise<Token> {
    const made = await this.operate({ op: "token-create", kind, roles }) as { token: string };
    return parseToken(made.token) as Token;
  }

  /** Does what an operator of the security does, at whoever leads. */
  async operate(body: Record<string, Json>): Promise<Json> {
    const { node } = this.master ?? this.member(1);
    const asking = node.call(SECURITY_SERVICE, body, { node: node.id, timeoutMs: ASK_MS });
    return await this.world.complete(asking, ASK_MS, JSON.stringify(body));
  }

  /** Has the master remove a member. */
  async remove({ node: { id } }: SecuredMember): Promise<void> {
    const { node } = this.master ?? this.member(1);
    await this.world.complete(node.removeMember(id), ASK_MS, "a removal");
  }

  /** A machine that is no member's. */
  outside(): HostProcess {
    return this.world.boot(FIRST_OTHER + this.#others++);
  }

  /** A program with a token that uses the cluster through one member. */
  connect(token: Token, through: number, process: HostProcess): Promise<Client> {
    const ports = securedClientPorts(this.securedPorts(process), portsOf(process), token);
    return Client.connect(ports, [{ host: hostOf(through), port: PORT }]);
  }

  /** The secured links and certificates that a process sees. */
  securedPorts(process: HostProcess): SecuredPorts {
    const cryptography = this.certificates;
    return {
      cryptography,
      network: (security, token) => new SecuredNetwork(process, security, cryptography, token),
    };
  }

  #disk(number: number): SimDisk {
    const disk = this.#disks.get(number) ?? new SimDisk(this.#seed ^ number << 16, SNAPSHOT_EVERY);
    this.#disks.set(number, disk);
    return disk;
  }

  /** As `startSecuredNode` does, which loads its parts by promises that take real time. */
  async #start(
    process: HostProcess,
    join: readonly Address[],
    token: Token | undefined,
  ): Promise<Omit<SecuredMember, "number" | "process">> {
    const { number } = process;
    const processes = new ScriptedProcesses(process, {});
    const ports: Ports = {
      ...portsOf(process),
      store: this.#disk(number).mount(process),
      loadProcesses: (loaded) => loaded(processes),
    };
    const founds = join.length === 0 && token === undefined && number === 1;
    const wish = { founds, token, join, certificateLifeMs: this.#certificateLifeMs };
    const prepared = await prepareSecurity(this.securedPorts(process), ports, wish);
    const { identity, ports: world } = prepared;
    const options = {
      ...{ host: hostOf(number), port: PORT, name: `n${number}`, profile: "lan", join } as const,
      ...{ makeMasterOnError: founds, certified: identity },
    };
    let secrets!: Secrets;
    const sealed = { keysInUse: () => secrets.keysInUse(), exposed: () => secrets.exposed() };
    const node = await startComposedNode(world, options, undefined, undefined, {
      security: (below, context) => {
        const security = new Security(context, identity, below, sealed);
        secrets = new Secrets(context, security.voterKeys, below, this.secretUsers);
        return { access: security.access, secrets: undefined, parts: [security, secrets] };
      },
      tables: [SECURITY_TABLE, SECRETS_TABLE],
    });
    return { node, identity, secrets };
  }
}
