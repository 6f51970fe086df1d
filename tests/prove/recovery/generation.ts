/**
 * The hosts of one cluster and their operator's laptop, from its founding to its destruction.
 *
 * @module
 */
import { assertStringIncludes } from "@std/assert";
import { type HostNodes, typeOn } from "../support/host_nodes.ts";
import { IsolatedHost } from "../support/isolated_host.ts";
import type { NetworkLab } from "../support/network_lab.ts";
import { BACKUP_TOOLS, TOOLCHAIN } from "../real_apps/packages.ts";
import type { Repository } from "./repositories.ts";

const RESTIC_DIRECTORIES = { "0.14": "/usr/bin", "0.18": `${BACKUP_TOOLS}/bin` };

export type ResticVersion = keyof typeof RESTIC_DIRECTORIES;

/** Empty machines in a subnet of their own. */
export class Generation {
  readonly hosts: readonly [IsolatedHost, ...IsolatedHost[]];
  /** It shares an address with the first host, but no files. */
  readonly laptop: IsolatedHost;
  readonly #nodes: HostNodes;
  readonly #restic: ResticVersion;

  constructor(
    { lab, nodes, directory }: { lab: NetworkLab; nodes: HostNodes; directory: string },
    subnet: number,
    restic: ResticVersion,
    names: readonly string[],
  ) {
    const machine = (name: string, index: number) =>
      new IsolatedHost(lab, directory, name, `10.77.${subnet}.${index + 1}`);
    this.hosts = names.map(machine) as [IsolatedHost];
    this.laptop = machine(`laptop-${subnet}`, 0);
    this.#nodes = nodes;
    this.#restic = restic;
    for (const { address } of this.hosts) lab.add(address);
  }

  host(name: string): IsolatedHost {
    return this.hosts.find((host) => host.name === name) as IsolatedHost;
  }

  /** Runs a command on the laptop. */
  type(command: string, expectedCode = 0): Promise<string> {
    return typeOn(this.laptop, command, expectedCode);
  }

  async found(): Promise<void> {
    const version = await typeOn(this.hosts[0], this.#asNode("restic version"));
    assertStringIncludes(version, `restic ${this.#restic}`);
    // All hosts share a few processors, and an election would interrupt a backup.
    const flags = `--profile wan --isolate --isolate-path '${TOOLCHAIN}/gitea'`;
    await this.#nodes.found(this.laptop, this.hosts, (node) => this.#asNode(`${node} ${flags}`));
  }

  setUp({ words, variables, files }: Repository, expectedCode = 0): Promise<string> {
    this.laptop.write(".", files);
    return this.type(`${variables} muster backups setup ${words}`, expectedCode);
  }

  /** Founds a held cluster from a repository. */
  async restore({ words, variables, files }: Repository, flags = ""): Promise<void> {
    const restore = `muster restore --from ${words} --data /var/lib/muster ${flags}`;
    this.hosts[0].write(".", files);
    await typeOn(this.hosts[0], this.#asNode(`${variables} ${restore}`));
    await this.found();
  }

  async destroy(): Promise<void> {
    await this.#nodes.powerOff(...this.hosts);
    for (const { disk } of [...this.hosts, this.laptop]) {
      await Deno.remove(disk, { recursive: true });
    }
  }

  #asNode(command: string): string {
    const path = `${RESTIC_DIRECTORIES[this.#restic]}:$PATH`;
    return IsolatedHost.unprivileged(`env PATH="${path}" ${command}`);
  }
}
