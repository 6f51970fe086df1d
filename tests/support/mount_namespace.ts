import { assertEquals } from "@std/assert";

/** Options for a test that makes a mount namespace. */
export const NEEDS_MOUNTS = {
  ignore: Deno.build.os !== "linux" ||
    !new Deno.Command("sh", { args: ["-c", "unshare --mount true"] }).outputSync().success,
};

/** Mounts that the rest of the machine does not see, and that end with this process. */
export class MountNamespace implements AsyncDisposable {
  readonly #holder = new Deno.Command("unshare", {
    args: ["--mount", "--propagation", "private", "sh", "-c", "echo ready; exec cat >/dev/null"],
    stdin: "piped",
    stdout: "piped",
  }).spawn();
  /** The words that run a command in it. */
  readonly prefix: readonly string[] = ["nsenter", `--mount=/proc/${this.#holder.pid}/ns/mnt`];

  private constructor() {}

  static async create(): Promise<MountNamespace> {
    const namespace = new MountNamespace();
    assertEquals(await namespace.#holder.stdout.text(), "ready\n");
    return namespace;
  }

  /** Runs a script that must succeed, and returns its output. */
  async run(script: string): Promise<string> {
    const [program = "", ...args] = [...this.prefix, "sh", "-ec", script];
    const { code, stdout, stderr } = await new Deno.Command(program, { args }).output();
    assertEquals(code, 0, `${script}: ${new TextDecoder().decode(stderr)}`);
    return new TextDecoder().decode(stdout).trim();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#holder.stdin.close();
    await this.#holder.status;
  }
}
