/** Pools of user ids for tests, as `muster machine` pins one on a server. */
import { assertEquals } from "@std/assert";
import { NEEDS_BUBBLEWRAP } from "./bubblewrap.ts";

/** Options for a test that makes a {@linkcode UserPool}: only root can map a range of ids. */
export const NEEDS_USER_POOL = {
  ignore: NEEDS_BUBBLEWRAP.ignore || Deno.uid() !== 0 ||
    !/^\s*0\s+0\s+4294967295\s*$/.test(Deno.readTextFileSync("/proc/self/uid_map")),
};

/** The user and group of an unprivileged node, as in `tests/hosting/apps/host.ts`. */
export const NOBODY = 65_534;

/** Whose pool it is, and which of the host's ids it has. */
export interface UserPoolOptions {
  /** The node's user and group id. Default: 0, for a node in the test's own process. */
  readonly owner?: number;
  /** The host's id for the pool's id 1. */
  readonly first?: number;
}

/** A pool that changes nothing on the machine, and ends with this process. */
export class UserPool implements AsyncDisposable {
  /** For `--user-pool` or `IsolationOptions.userPool`. */
  readonly path: string;
  /** The words that run a command as the pool's node, under `no_new_privs`. */
  readonly asOwner: readonly string[];
  readonly #holder: Deno.ChildProcess;
  readonly #owner: number;
  readonly #first: number;

  private constructor({ owner = 0, first = 1_000_000 }: UserPoolOptions) {
    this.#owner = owner;
    this.#first = first;
    const account = [`--reuid=${owner}`, `--regid=${owner}`, "--clear-groups", "--no-new-privs"];
    this.asOwner = ["setpriv", ...account];
    this.#holder = new Deno.Command("setpriv", {
      args: [...account, "unshare", "--user", "sh", "-c", "echo ready; exec cat >/dev/null"],
      stdin: "piped",
      stdout: "piped",
    }).spawn();
    this.path = `/proc/${this.#holder.pid}/ns/user`;
  }

  static async create(options: UserPoolOptions = {}): Promise<UserPool> {
    const pool = new UserPool(options);
    assertEquals(await pool.#holder.stdout.text(), "ready\n");
    const map = `0 ${pool.#owner} 1\n1 ${pool.#first} 65535\n`;
    for (const file of ["uid_map", "gid_map"]) {
      Deno.writeTextFileSync(`/proc/${pool.#holder.pid}/${file}`, map);
    }
    return pool;
  }

  /** The id that the host sees for a user or group of an image. */
  hostId(id: number): number {
    return id === 0 ? this.#owner : this.#first + id - 1;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#holder.stdin.close();
    await this.#holder.status;
  }
}
