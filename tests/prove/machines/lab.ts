import { existsSync } from "node:fs";
import { isInLab, NetworkLab } from "../support/network_lab.ts";
import { buildImages, LAPTOP_IMAGE, ROOT_ID, SERVER_IMAGE, SERVER_LAYERS } from "./images.ts";
import { Laptop } from "./laptop.ts";
import { Machine } from "./machine.ts";
import { sh } from "./shell.ts";

const CGROUP = "MUSTER_PROVE_CGROUP";
/** The private SSH key that the servers accept. */
export const KEY_FILE = "/run/id_ed25519";
const PUBLIC_PORTS = [22, 80, 443];

/** Starts this script again inside a network of its own. Only that copy returns. */
export async function enterLab(): Promise<NetworkLab> {
  if (!isInLab()) {
    await buildImages();
    await createCgroup();
  }
  const network = await NetworkLab.enter();
  await sh(`ssh-keygen -q -t ed25519 -N '' -f ${KEY_FILE}`);
  // The machines' /dev/net/tun, with the mode that udev gives it on a server.
  await sh("mknod -m 666 /run/tun c 10 200");
  return network;
}

/** systemd needs a control group. It is removed at exit, or after a kill by the next run. */
async function createCgroup(): Promise<void> {
  const parent = await sh("findmnt -fn -t cgroup2 -o TARGET") +
    await sh("sed -n 's/^0:://p' /proc/self/cgroup");
  const remove = (path: string): unknown =>
    new Deno.Command("find", { args: [path, "-type", "d", "-delete"] }).outputSync();
  for (const { name } of Deno.readDirSync(parent)) {
    const pid = /^muster-prove-(\d+)$/.exec(name)?.[1];
    if (pid !== undefined && !existsSync(`/proc/${pid}`)) remove(`${parent}/${name}`);
  }
  const path = `${parent}/muster-prove-${Deno.pid}`;
  Deno.mkdirSync(path);
  Deno.env.set(CGROUP, path);
  addEventListener("unload", () => remove(path));
}

/** How a server differs from the usual one. */
export interface ServerOptions {
  /** Its process 1, instead of systemd. */
  readonly init?: readonly string[];
  /** Where to keep a disk that is too large for memory. */
  readonly diskDirectory?: string;
  readonly beforeBoot?: (server: Machine) => Promise<unknown>;
}

/** The servers and laptops of one scenario, in a subnet of their own. */
export class Lab implements AsyncDisposable {
  readonly network: NetworkLab;
  readonly servers: Machine[] = [];
  readonly laptops: Laptop[] = [];
  readonly #scenario: string;
  readonly #subnet: number;
  #addresses = 0;

  constructor(network: NetworkLab, scenario: string, subnet: number) {
    this.network = network;
    this.#scenario = scenario;
    this.#subnet = subnet;
  }

  /** Reports what has been shown. */
  passed(what: string): void {
    const seconds = (performance.now() / 1_000).toFixed(0).padStart(4);
    console.log(`${seconds} s  ${this.#scenario}: ${what}`);
  }

  /** Prints the end of each node's log, to explain a failure. */
  async printJournals(): Promise<void> {
    for (const server of this.servers) {
      console.error((await server.attempt("journalctl -q -u muster -n 30")).text);
    }
  }

  /** Boots an empty server. Its users `admin` and `colleague` have sudo, and `guest` does not. */
  async server(
    name: string,
    { init, diskDirectory, beforeBoot }: ServerOptions = {},
  ): Promise<Machine> {
    const server = await this.#machine(name, SERVER_LAYERS, diskDirectory);
    await sh(`cd ${server.root}/etc/ssh; ssh-keygen -q -t ed25519 -N '' -f ssh_host_ed25519_key
      chown ${ROOT_ID}:${ROOT_ID} ssh_host_*`);
    // A user's own systemd would start for each of hundreds of logins.
    Deno.symlinkSync("/dev/null", `${server.root}/etc/systemd/system/user@.service`);
    server.write("/etc/ssh/keys", Deno.readTextFileSync(`${KEY_FILE}.pub`));
    server.write("/etc/ssh/sshd_config.d/users.conf", "AuthorizedKeysFile /etc/ssh/keys\n");
    // dpkg syncs each file on a real server. The image turns that off, for speed.
    server.write("/etc/apt/apt.conf.d/sync", 'DPkg::Post-Invoke { "sync -f /"; };\n');
    // Each server has another range taken, so that each gets another user pool.
    const taken = `nobody:300000:${1_000 * Number(server.address.split(".")[3])}`;
    await sh(`cd ${server.root}/etc; echo ${taken} | tee -a subuid subgid`);
    await beforeBoot?.(server);
    await server.boot(init);
    await server.reachable();
    this.servers.push(server);
    for (const laptop of this.laptops) laptop.learn(server);
    return server;
  }

  /** Boots several at once. */
  boot<Names extends string[]>(...names: Names): Promise<{ [Index in keyof Names]: Machine }> {
    const servers = Promise.all(names.map((name) => this.server(name)));
    return servers as Promise<{ [Index in keyof Names]: Machine }>;
  }

  /** Starts a laptop that logs in as `user`. Its packets to private ports vanish. */
  async laptop(user = "admin"): Promise<Laptop> {
    const laptop = new Laptop(await this.#machine("laptop", [LAPTOP_IMAGE, SERVER_IMAGE]));
    this.network.allowOnly(laptop.machine.address, PUBLIC_PORTS);
    await laptop.setUp(KEY_FILE, user);
    // The shell reaps orphans.
    await laptop.machine.boot(["/bin/sh", "-c", "/bin/sleep infinity; exit"]);
    this.laptops.push(laptop);
    for (const server of this.servers) laptop.learn(server);
    return laptop;
  }

  /** Destroys the laptops, and all other servers. */
  async destroyAllBut(...kept: Machine[]): Promise<void> {
    const servers = this.servers.splice(0, Infinity, ...kept).filter((each) =>
      !kept.includes(each)
    );
    const laptops = this.laptops.splice(0).map(({ machine }) => machine);
    await Promise.all([...servers, ...laptops].map((machine) => machine.destroy()));
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.destroyAllBut();
  }

  async #machine(
    name: string,
    images: readonly string[],
    diskDirectory?: string,
  ): Promise<Machine> {
    const address = `10.77.${this.#subnet}.${++this.#addresses}`;
    const machine = new Machine(name, address, Deno.env.get(CGROUP) as string);
    await machine.assemble(this.network, images, diskDirectory);
    return machine;
  }
}
