import { execFileSync, spawnSync } from "node:child_process";
import { parseSnapshots, type Snapshot } from "../../../lib/hosting/backups/repository/mod.ts";
import { createCheapRepository } from "../../support/cheap_repository.ts";
import { SecuredCluster } from "../../support/secured_cluster.ts";

/** Skips a test if restic is not installed, except in CI, where the test should fail instead. */
export const NEEDS_RESTIC = {
  ignore: spawnSync("restic", ["version"]).status !== 0 && !Deno.env.get("CI"),
};
const PASSWORD = "given by the user";

/**
 * A test fixture: a cluster of real nodes with a restic repository for its backups. The first
 * member, ada, has `folder` first on its `PATH`, so that `replaceCommands` can inject faults into
 * restic.
 */
export class BackupSite extends SecuredCluster {
  readonly repository: string;

  constructor(folder: string) {
    super(folder, "--deploys");
    this.repository = `${folder}/repository`;
    this.environment = { RESTIC_PASSWORD: PASSWORD };
    this.cluster.hasAllPermissions = true;
    this.cluster.prefixes.set("ada", ["env", `PATH=${folder}:${Deno.env.get("PATH")}`]);
    createCheapRepository(this.repository, PASSWORD);
  }

  /** Sets up backups, and waits until the first backup is complete. */
  async setUp(...flags: string[]): Promise<void> {
    await this.ok(["backups setup", this.repository, ...flags].join(" "));
    await this.until("status --json", /"completeAt":\d.*"progress":null/);
  }

  /** Deploys a program that answers with its version. */
  async deploy(name: string, version: number, fields: object = {}): Promise<void> {
    const programs = { [name]: { command: "sh main.sh", protocol: "plain", minHealthyMs: 0 } };
    const project = `${this.folder}/${name}`;
    Deno.mkdirSync(project, { recursive: true });
    Deno.writeTextFileSync(`${project}/main.sh`, `while read -r _; do echo ${version}; done`);
    Deno.writeTextFileSync(
      `${project}/services.json`,
      JSON.stringify({ name, programs, ...fields }),
    );
    await this.ok(`deploy ${project}`);
  }

  /** Runs these scripts instead of restic's commands of the same names. */
  replaceCommands(scripts: Record<string, string>): void {
    const cases = Object.entries(scripts).map(([name, script]) => `*" ${name} "*) ${script} ;;`);
    const text = `#!/bin/sh
      PATH=\${PATH#*:}
      case " $* " in ${cases.join("\n")} *) exec restic "$@" ;; esac`;
    Deno.writeTextFileSync(`${this.folder}/restic`, text, { mode: 0o755 });
  }

  /** Runs the real restic on the repository, and returns its output. */
  restic(...args: string[]): string {
    const env = { PATH: Deno.env.get("PATH"), RESTIC_PASSWORD: PASSWORD };
    return String(execFileSync("restic", ["--no-cache", "-r", this.repository, ...args], { env }));
  }

  snapshots(): Snapshot[] {
    return parseSnapshots(JSON.parse(this.restic("snapshots", "--json", "--no-lock")));
  }
}
