/**
 * Runs a test as an unprivileged node with a pool of user ids, under `no_new_privs` and in a
 * network of its own. The test's file is started again for that, and gives up root once it has
 * loaded its modules.
 */
import { assert, assertEquals } from "@std/assert";
import process from "node:process";
import type {
  CommandOptions,
  ImageRoot,
  Isolation,
  ProcessHandler,
  ProgramEnd,
  ProgramStart,
  RunningCommand,
  RunningProcess,
} from "../../../../lib/base/core/mod.ts";
import { SystemProcesses } from "../../../../lib/base/io/processes/mod.ts";
import "../../../../lib/base/io/processes/pause/mod.ts";
import "../../../../lib/base/io/processes/sandbox.ts";
import { createTun, NEEDS_OWN_TUN } from "../../../hosting/apps/images/own_tun.ts";
import { eventually } from "../../../support/eventually.ts";
import { inFolder } from "../../../support/in_folder.ts";
import { outputOf } from "../../../support/output_of.ts";
import { NEEDS_USER_POOL, NOBODY, UserPool } from "../../../support/user_pool.ts";

const PATIENCE_MS = 60_000;
/** A user with a supplementary group. */
export const WWW = { uid: 33, gid: 33, groups: [50] };

const BASE_LAYER = `mkdir -p layers/base/bin layers/base/etc; mkdir -m 777 volume; cd layers/base
cp /bin/busybox bin
bin/busybox --install bin
printf '%s\\n' root:x:0:0::/root:/bin/sh www:x:33:33::/var/www:/bin/sh >etc/passwd
printf '%s\\n' root:x:0: www:x:33: staff:x:50:www >etc/group`;

/** How a sandbox differs from one with real users that starts as root, with `/volume`. */
export interface SandboxOptions {
  readonly image?: Partial<ImageRoot>;
  readonly isolation?: Partial<Isolation>;
  readonly start?: Partial<ProgramStart>;
}

/** A command and its output. */
interface WatchedCommand extends RunningCommand {
  text(): string;
  prints(part: string): Promise<unknown>;
}

/** A process and its output. */
export class Watched {
  readonly lines: string[] = [];
  readonly process: RunningProcess;
  readonly ended: Promise<ProgramEnd>;

  constructor(start: (handler: ProcessHandler) => RunningProcess) {
    const { promise, resolve } = Promise.withResolvers<ProgramEnd>();
    const line = (text: string) => void this.lines.push(text);
    this.ended = promise;
    this.process = start({ line, errorLine: line, tooLong() {}, writable() {}, ended: resolve });
  }

  async printed(line: string): Promise<void> {
    await eventually(line, () => this.lines.includes(line), [], PATIENCE_MS)
      .catch((cause) => Promise.reject(new Error(this.lines.join("\n"), { cause })));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.process.kill("KILL");
    await this.ended;
  }
}

/** A node whose image is BusyBox. */
export class ImageNode {
  readonly processes = new SystemProcesses();

  constructor(readonly folder: string, readonly pool: string) {}

  isolate(): Promise<unknown> {
    const options = { visible: [], hidden: [], userPool: this.pool };
    return this.processes.isolate(`${this.folder}/data`, options);
  }

  /** Runs a script in the node's directory, as the pool's root. */
  inPool(script: string): Promise<string> {
    const enter = ["nsenter", `--user=${this.pool}`, "--preserve-credentials"];
    return outputOf([...enter, "sh", "-ec", script], this.folder);
  }

  startOf(script: string, { image, isolation, start }: SandboxOptions = {}): ProgramStart {
    const volume = `${this.folder}/volume`;
    const layers = { directory: `${this.folder}/layers`, names: ["base"] };
    return {
      command: ["sh", "-c", script],
      isDaemon: true,
      stopTimeoutMs: PATIENCE_MS,
      isolation: {
        release: volume,
        home: volume,
        volumes: [],
        mounts: [{ from: volume, to: "/volume" }],
        hasImageUsers: true,
        image: { layers, user: { uid: 0, gid: 0 }, env: {}, cwd: "/", ...image },
        ...isolation,
      },
      ...start,
    };
  }

  spawn(script: string, options?: SandboxOptions): Watched {
    return new Watched((handler) => this.processes.spawn(this.startOf(script, options), handler));
  }

  /** The lines of a script that must succeed, with each run of blanks as one space. */
  async lines(script: string, options?: SandboxOptions): Promise<string[]> {
    const { lines, ended } = this.spawn(`exec 2>&1\n${script}`, options);
    assertEquals((await ended).code, 0, lines.join("\n"));
    return lines.map((line) => line.replaceAll(/\s+/g, " ").trim());
  }

  async command(
    script: string,
    options?: SandboxOptions,
    more?: CommandOptions,
  ): Promise<WatchedCommand> {
    let text = "";
    const command = await this.processes.startCommand(this.startOf(script, options), {
      bytes: (_, bytes) => Promise.resolve(void (text += new TextDecoder().decode(bytes))),
    }, more);
    const prints = (part: string) =>
      eventually(part, () => text.includes(part), [], PATIENCE_MS)
        .catch((cause) => Promise.reject(new Error(text, { cause })));
    return { ...command, text: () => text, prints };
  }
}

/**
 * Declares such a test in the file `module`.
 *
 * @param outside runs as root beside it. By default it waits until `body` has succeeded.
 */
export async function testAsNode(
  module: ImportMeta,
  name: string,
  body: (node: ImageNode) => Promise<void>,
  outside: (node: Deno.ChildProcess, folder: string) => Promise<void> = succeeds,
): Promise<void> {
  const [wanted, folder = "", pool = ""] = Deno.env.get("MUSTER_TEST_NODE")?.split("\n") ?? [];
  if (wanted === name) return await becomeNode(new ImageNode(folder, pool), body);
  if (wanted !== undefined) return;
  const ignore = NEEDS_USER_POOL.ignore || NEEDS_OWN_TUN.ignore;
  Deno.test(name, { ignore }, () =>
    inFolder(async (folder) => {
      await using pool = await UserPool.create({ owner: NOBODY });
      Deno.chownSync(folder, NOBODY, NOBODY);
      // The node inherits open directories, which no sandbox may get.
      const script = `${createTun()}; ip link set lo up; exec 5</ 12</
        exec setpriv --clear-groups --no-new-privs "$@"`;
      const deno = [Deno.execPath(), "run", "-Aq", "--no-check", String(module.filename)];
      const node = new Deno.Command("unshare", {
        args: ["--mount", "--net", "bash", "-ec", script, "sh", ...deno],
        env: { MUSTER_TEST_NODE: [name, folder, pool.path].join("\n") },
        stdin: "null",
      }).spawn();
      try {
        await outside(node, folder);
      } finally {
        await node[Symbol.asyncDispose]();
      }
      const layers = `${folder}/data/muster.isolation/roots`;
      await eventually("the removal of all layers", () => [...Deno.readDirSync(layers)].length < 1);
    }));
}

async function succeeds(node: Deno.ChildProcess): Promise<void> {
  assert((await node.status).success, "the node has printed its error above");
}

async function becomeNode(node: ImageNode, body: (node: ImageNode) => Promise<void>) {
  Deno.chdir(node.folder);
  process.setgid?.(NOBODY);
  process.setuid?.(NOBODY);
  assertEquals(Deno.uid(), NOBODY);
  await node.inPool(BASE_LAYER);
  await node.isolate();
  await node.processes.enableImages("users");
  await body(node);
}
