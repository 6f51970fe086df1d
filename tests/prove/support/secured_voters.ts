import { setTimeout as delay } from "node:timers/promises";
import { type ClusterClient, connect } from "../../../lib/mod.ts";
import { freePorts } from "../../support/free_ports.ts";
import { ProcessCluster, type ProcessNode } from "../../support/process_cluster.ts";
import { MEMBER_HOSTS, type NetworkLab } from "./network_lab.ts";

/** The members' names, in the order of their indexes. */
export const VOTER_NAMES = ["n0", "n1", "n2"] as const;

const READY_MS = 120_000;

/** Three secured, durable voters in processes of their own: on loopback, or on a lab's hosts. */
export class SecuredVoters implements AsyncDisposable {
  readonly addresses: string[];
  readonly processes: ProcessCluster;
  /** An admin's client of all three. */
  admin!: ClusterClient;
  /** The flags that only one member gets, at each start. */
  flagsOf: (index: number) => string[] = () => [];
  readonly #directory: string;
  readonly #flags: readonly string[];
  readonly #lab: NetworkLab | undefined;
  readonly #clients = new AsyncDisposableStack();

  /** Every node gets `flags`. For `main`, see `ProcessCluster`. */
  constructor(directory: string, flags: readonly string[], lab?: NetworkLab, main?: string) {
    this.processes = new ProcessCluster(main);
    this.#directory = directory;
    this.#flags = flags;
    this.#lab = lab;
    this.processes.readyMs = READY_MS;
    this.addresses = freePorts(3).map((port, index) =>
      `${lab ? MEMBER_HOSTS[index] : "127.0.0.1"}:${port}`
    );
  }

  /** The nodes that run. */
  get nodes(): ProcessNode[] {
    return this.processes.nodes;
  }

  /** Creates the cluster, and waits until all three vote. The first member also gets `flags`. */
  async startAll(...flags: string[]): Promise<void> {
    await this.start(0, "--secure", "--makeMasterOnError", ...flags);
    this.admin = await this.connect(this.addresses);
    for (const index of [1, 2]) await this.start(index, "--token", await this.token("voter"));
    await this.master();
  }

  /** Starts one member. */
  async start(index: number, ...flags: string[]): Promise<void> {
    const name = VOTER_NAMES[index] as string;
    const [host = "", port = ""] = (this.addresses[index] as string).split(":");
    flags.push("--host", host, "--myport", port, "--data", `${this.#directory}/${name}`);
    flags.push(...this.flagsOf(index));
    if (this.#lab) this.processes.prefixes.set(name, this.#lab.on(host));
    await this.processes.start(name, { address: this.addresses.join() }, ...flags, ...this.#flags);
  }

  /** Kills members as a crash would. */
  async kill(...indexes: number[]): Promise<void> {
    const chosen = this.nodes.filter(({ address }) =>
      indexes.includes(this.addresses.indexOf(address))
    );
    await Promise.all(chosen.map((node) => this.processes.kill(node)));
  }

  /** Stops a member with SIGTERM, and returns its exit code. */
  async stop(index: number): Promise<number> {
    const node = this.nodes.find(({ name }) => name === VOTER_NAMES[index]) as ProcessNode;
    return (await this.processes.leave(node)).code;
  }

  /** A further admin's client, which first uses the first of these addresses. */
  async connect(clusterip: readonly string[]): Promise<ClusterClient> {
    const token = (await Deno.readTextFile(`${this.#directory}/n0/admin.token`)).trim();
    return this.#clients.use(await connect({ clusterip: [...clusterip], token }));
  }

  /** A new token. */
  async token(kind: "voter" | "client", role = "client"): Promise<string> {
    const request = { op: "token-create", kind, ...kind === "client" && { roles: [role] } };
    return (await this.admin.call<{ token: string }>("muster.security", request)).token;
  }

  /** Waits until all three are alive and vote, and returns the master's index. */
  async master(): Promise<number> {
    for (const end = performance.now() + READY_MS; performance.now() < end; await delay(100)) {
      const { members = [] } = await this.admin.members().catch(() => undefined) ?? {};
      const voters = members.filter(({ role, state }) => role !== "member" && state === "alive");
      const master = voters.find(({ role }) => role === "master");
      if (master !== undefined && voters.length === 3) {
        return this.addresses.indexOf(master.address);
      }
    }
    console.error(await this.admin.members().catch((error) => error));
    this.printEvents();
    throw new Error("The cluster did not return to three voters");
  }

  /** Prints what the members logged last. */
  printEvents(): void {
    for (const { name, events, errors } of this.nodes) {
      for (const { event: { time, event, change, message, master } } of events.slice(-10)) {
        console.error(name, time, event, change ?? "", message ?? master ?? "");
      }
      if (errors !== "") console.error(name, errors);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#clients.disposeAsync();
    await this.processes[Symbol.asyncDispose]();
  }
}
