import { writeFileSync } from "node:fs";
import type { Run } from "./cli_harness.ts";
import { createCheapRepository } from "./cheap_repository.ts";
import { freePort } from "./free_ports.ts";
import { MAIN } from "./main_module.ts";
import type { ProcessNode } from "./process_cluster.ts";
import { SecuredCluster } from "./secured_cluster.ts";
import { PASSWORD, runCommand } from "./versioned_node.ts";

/** A member's prefix for PostgreSQL, which refuses root. This user owns the test's files. */
export const AS_OTHER_USER = ["unshare", "--map-user=daemon", "--map-group=daemon"];

/**
 * A secured cluster of real processes for upgrade tests. Its members can restart with another
 * version of Muster, and keep their addresses and data directories.
 */
export class VersionedCluster extends SecuredCluster {
  /** The `main.ts` of the version that runs CLI commands, and members that start from now on. */
  main: string;
  /** A module that members load before `main`. */
  preload: string | undefined;
  /** Flags that members get only while they run this version. */
  newFlags: readonly string[] = [];
  readonly #addressFlags = new Map<string, readonly string[]>();

  constructor(folder: string, main: string, ...flags: string[]) {
    super(folder, "--deploys", "--host", "127.0.0.1", "--proxy-listen", "0", ...flags);
    this.main = main;
    this.cluster.hasAllPermissions = true;
    this.environment = { RESTIC_PASSWORD: PASSWORD };
  }

  /**
   * Starts a member. All members open the same TCP ports for applications, so each gets its own
   * loopback address for them: the first 127.0.0.2, the next 127.0.0.3, and so on.
   */
  override start(
    name: string,
    through: ProcessNode | undefined,
    ...flags: string[]
  ): Promise<void> {
    const addressFlags = this.#addressFlags.get(name) ??
      ["--myport", `${freePort()}`, "--tcp-host", `127.0.0.${this.#addressFlags.size + 2}`];
    this.#addressFlags.set(name, addressFlags);
    this.cluster.mains.set(name, this.main);
    if (this.preload !== undefined) {
      // Rewrites the command `deno run ARGS` as `deno run --preload MODULE ARGS`.
      const script = 'deno=$1; shift 2; exec "$deno" run --preload "$0" "$@"';
      this.cluster.prefixes.set(name, ["sh", "-c", script, this.preload]);
    }
    const newFlags = this.main === MAIN ? this.newFlags : [];
    return super.start(name, through, ...addressFlags, ...newFlags, ...flags);
  }

  /** Runs a CLI command of the version `main`. */
  override run(typed: string, input = ""): Promise<Run> {
    if (this.main === MAIN) return super.run(typed, input);
    const access = ["--clusterip", this.first.address, "--token", this.admin];
    return runCommand(this.main, [...typed.split(" "), ...access], input);
  }

  /** Founds a cluster of the voters ada, grace and alan. */
  async foundWithVoters(): Promise<void> {
    await this.found();
    for (const name of ["grace", "alan"]) await this.join(name, "--voter");
    await this.first.voters(3);
  }

  /** Stops these members, and then starts them with the version whose entry point is `main`. */
  async switchTo(main: string, ...names: string[]): Promise<void> {
    await Promise.all(names.map((name) => this.cluster.leave(this.nodes.get(name)!)));
    this.main = main;
    await Promise.all(names.map((name) => this.start(name, undefined)));
  }

  /** Stops all members that run, and starts them with this version. */
  upgradeStopped(): Promise<void> {
    return this.switchTo(MAIN, ...this.cluster.nodes.map(({ name }) => name));
  }

  /** Writes the files of an application, and returns its directory. */
  write(app: string, fields: object, files: Record<string, string | Uint8Array> = {}): string {
    const directory = `${this.folder}/${app}`;
    Deno.mkdirSync(directory, { recursive: true });
    writeFileSync(`${directory}/services.json`, JSON.stringify({ name: app, ...fields }));
    for (const [name, contents] of Object.entries(files)) {
      writeFileSync(`${directory}/${name}`, contents);
    }
    return directory;
  }

  /** Makes a backup, and turns backups off so that no other version adds to the repository. */
  async backUp(): Promise<void> {
    createCheapRepository(`${this.folder}/repository`, PASSWORD);
    await this.ok(`backups setup ${this.folder}/repository`);
    await this.until("status --json", /"completeAt":\d.*"progress":null/);
    await this.ok("backups off");
  }

  /** Discards all members, and restores ada from `backUp`'s backup with the current version. */
  async recover(...flags: string[]): Promise<void> {
    await this.#stop();
    for (const name of this.nodes.keys()) {
      Deno.renameSync(`${this.folder}/${name}`, `${this.folder}/${name}.lost`);
    }
    this.main = MAIN;
    const restore = `restore --from ${this.folder}/repository --data ${this.folder}/ada`;
    await this.ok([restore, ...flags].join(" "));
    await this.found();
    await this.ok("resume");
  }

  /** Stops the members gracefully, so that none of their programs outlives them. */
  async #stop(): Promise<void> {
    await Promise.all(this.cluster.nodes.map((node) => this.cluster.leave(node)));
  }

  override async [Symbol.asyncDispose](): Promise<void> {
    await this.#stop().finally(() => super[Symbol.asyncDispose]());
  }
}
