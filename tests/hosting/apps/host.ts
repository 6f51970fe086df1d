import { assertEquals } from "@std/assert";
import { installedMain } from "../../../scripts/package/installed.ts";
import { startProgram } from "../../support/cli_harness.ts";
import { freePort } from "../../support/free_ports.ts";
import { inFolder } from "../../support/in_folder.ts";
import type { MountNamespace } from "../../support/mount_namespace.ts";
import { secondsUntil } from "../../support/polling.ts";
import { ProcessCluster, type ProcessNode, runProgram } from "../../support/process_cluster.ts";

/** A secured node of a user other than root, with all its files in `folder`. */
export class Host {
  node!: ProcessNode;
  token = "";
  readonly #port = freePort();
  #namespace: MountNamespace | undefined;

  constructor(readonly cluster: ProcessCluster, readonly folder: string) {}

  static async with(body: (host: Host) => Promise<void>): Promise<void> {
    const main = await installedMain();
    Deno.chmodSync(main.replace("/main.js", ""), 0o755);
    await inFolder(async (folder) => {
      await using cluster = new ProcessCluster(main);
      const isRoot = Deno.uid() === 0;
      if (isRoot) Deno.chownSync(folder, 65_534, 65_534);
      // That user may not be able to reach our runtime. A hard link saves writing 100 MB.
      const runtime = `${folder}/deno`;
      await Deno.link(Deno.execPath(), runtime).catch(() =>
        Deno.copyFile(Deno.execPath(), runtime)
      );
      cluster.prefixes.set("ada", [
        ...isRoot ? ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"] : [],
        ...["env", "-iC", folder, `HOME=${folder}`, "PATH=/usr/bin:/bin", "NODE_CANARY=1"],
        ...["DENO_NO_UPDATE_CHECK=1", "sh", "-c", 'exec ./deno "$@"'],
      ]);
      await body(new Host(cluster, folder))
        .finally(() => Promise.all(cluster.nodes.map((node) => cluster.leave(node))));
    });
  }

  /** Makes the node start in a mount namespace. */
  enter(namespace: MountNamespace): void {
    this.#namespace = namespace;
    this.cluster.prefixes.set("ada", [...namespace.prefix, ...this.cluster.prefixes.get("ada")!]);
  }

  async start(...flags: string[]): Promise<void> {
    flags.push("--secure", "--deploys", "--data", `${this.folder}/data`);
    flags.push("--host", "127.0.0.1", "--myport", `${this.#port}`);
    this.node = await this.cluster.start("ada", undefined, ...flags);
    const path = `${this.folder}/data/admin.token`;
    this.token = await this.#namespace?.run(`cat ${path}`) ?? Deno.readTextFileSync(path).trim();
  }

  /** Starts another member that may vote, with its data in `folder/NAME`. */
  async addVoter(name: string, ...flags: string[]): Promise<void> {
    const [token = ""] = /muster-1-\S+/.exec(await this.muster("token create --voter")) ?? [];
    this.cluster.prefixes.set(name, this.cluster.prefixes.get("ada")!);
    const place = ["--host", "127.0.0.1", "--data", `${this.folder}/${name}`];
    await this.cluster.start(name, this.node, "--deploys", "--token", token, ...place, ...flags);
  }

  get #access(): string[] {
    return ["--clusterip", this.node.address, "--token", this.token];
  }

  async muster(words: string, input = ""): Promise<string> {
    const args = [...words.split(" "), ...this.#access];
    const { code, out, err } = await startProgram(args, { input }).done;
    assertEquals(code, 0, `${words}: ${out}\n${err}`);
    return out;
  }

  /** Runs a script with `muster exec`. `app` may be followed by flags. */
  async shell(app: string, script: string): Promise<string> {
    const args = ["exec", ...app.split(" "), ...this.#access, "--", "sh", "-c", script];
    const { code, out, err } = await runProgram(await installedMain(), ...args);
    assertEquals(code, 0, `${script}: ${out}\n${err}`);
    return out;
  }

  write(path: string, text: string): void {
    Deno.mkdirSync(`${this.folder}/${path}`.replace(/[^/]*$/, ""), { recursive: true });
    Deno.writeTextFileSync(`${this.folder}/${path}`, text);
  }

  async deploy(name: string, file: object): Promise<string> {
    this.write(`${name}/services.json`, JSON.stringify({ name, ...file }));
    return await this.muster(`deploy ${this.folder}/${name}`);
  }

  /** Waits for a pattern in a command's output, and returns its first group. */
  async shown(words: string, pattern: RegExp): Promise<string> {
    let out = "";
    await secondsUntil(`${pattern}`, async () => pattern.test(out = await this.muster(words)), 40)
      .catch((cause) => Promise.reject(new Error(out, { cause })));
    return pattern.exec(out)![1]!;
  }

  async pid(): Promise<number> {
    return Number(await this.shown("ps --json", /"pid":(\d+)/));
  }
}
