/**
 * Switches the nodes of isolated hosts on and off, and runs scenarios and commands against them.
 *
 * @module
 */
import { setTimeout as delay } from "node:timers/promises";
import { assert, assertEquals } from "@std/assert";
import { poll } from "../../support/polling.ts";
import type { HostCommand, IsolatedHost } from "./isolated_host.ts";

/** The time limit for any one condition. */
export const WAIT_MS = 120_000;
/** The same for a command. Beside other proofs, the first deploy of Redmine takes minutes. */
const COMMAND_MS = 400_000;

/** Each host's node, and the command that starts it. */
export class HostNodes implements AsyncDisposable {
  readonly #nodes = new Map<IsolatedHost, { command: string; process: HostCommand }>();
  readonly #runs: (readonly [IsolatedHost, HostCommand])[] = [];

  /** What the nodes have printed, also before a restart. */
  get lines(): string[] {
    return this.#runs.flatMap(([{ name }, { lines }]) => lines.map((line) => `${name}: ${line}`));
  }

  /** The command that last started a host's node. */
  commandOf(host: IsolatedHost): string {
    return this.#nodes.get(host)?.command ?? "";
  }

  /** Starts a host's node, by default with the same command as before. */
  async powerOn(
    host: IsolatedHost,
    command: string = this.commandOf(host),
  ): Promise<void> {
    const process = host.start(command);
    this.#nodes.set(host, { command, process });
    this.#runs.push([host, process]);
    await until(`${host.name} is ready`, () => {
      assertEquals(process.code, undefined, `${host.name} has exited`);
      return process.lines.some((line) => /\bready /.test(line));
    });
  }

  /**
   * Starts a secured cluster that accepts deploys, and logs in from the laptop.
   *
   * @param adapt changes a host's command.
   */
  async found(
    laptop: IsolatedHost,
    [first, ...others]: readonly [IsolatedHost, ...IsolatedHost[]],
    adapt: (command: string, host: IsolatedHost) => string,
  ): Promise<void> {
    const start = (host: IsolatedHost, flags: string) => {
      const node = `muster --name ${host.name} --host ${host.address} --data /var/lib/muster`;
      return this.powerOn(host, adapt(`${node} --deploys ${flags}`, host));
    };
    await start(first, "--secure --makeMasterOnError");
    Deno.copyFileSync(`${first.disk}/muster/admin.token`, `${laptop.disk}/home/admin.token`);
    const login = `muster login --clusterip ${first.address} --token @admin.token`;
    await typeOn(laptop, `${login}; muster token create --voter --uses 2 > join.token`);
    for (const host of others) {
      Deno.copyFileSync(`${laptop.disk}/home/join.token`, `${host.disk}/home/join.token`);
      await start(host, `--clusterip ${first.address} --token @join.token`);
    }
    if (others.length >= 2) await untilHealthy(laptop);
  }

  /** Kills these hosts' nodes, with everything that they started. */
  async powerOff(...hosts: IsolatedHost[]): Promise<void> {
    await Promise.all(hosts.map((host) => this.#nodes.get(host)?.process.kill()));
  }

  /** Runs a function and prints its name and duration, or if it fails, the nodes' last lines. */
  async scenario(run: () => Promise<void>, title: string = run.name): Promise<void> {
    const startedAt = performance.now();
    console.log(title);
    await run().catch((error) => {
      for (const [{ name }, { process }] of this.#nodes) {
        for (const line of process.lines.slice(-20)) console.error(`${name}: ${line}`);
      }
      throw error;
    });
    console.log(`  passed in ${((performance.now() - startedAt) / 1_000).toFixed(1)} s`);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.powerOff(...this.#nodes.keys());
  }
}

/** Runs a shell command on a host, checks its exit code, and returns its output. */
export async function typeOn(
  host: IsolatedHost,
  typed: string,
  expectedCode = 0,
  examples?: string,
): Promise<string> {
  const command = host.start(typed, examples);
  const end = performance.now() + COMMAND_MS;
  while (command.code === undefined && performance.now() < end) await delay(100);
  const output = command.lines.join("\n");
  assert(command.code !== undefined, `Timed out: ${typed}\n${output}`);
  assertEquals(command.code, expectedCode, `${typed}\n${output}`);
  return output;
}

/** Waits until any one voter may fail. */
export async function untilHealthy(laptop: IsolatedHost): Promise<void> {
  await typeOn(laptop, `muster health --wait --may-fail 1 --timeout ${WAIT_MS}ms`);
}

/** Polls a condition, and throws if it does not hold within {@link WAIT_MS} + `extraWaitMs`. */
export async function until(
  what: string,
  condition: () => boolean | Promise<boolean>,
  pauseMs = 100,
  extraWaitMs = 0,
): Promise<void> {
  await poll(what, condition, { timeoutMs: WAIT_MS + extraWaitMs, pollMs: pauseMs });
}
