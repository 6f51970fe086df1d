/**
 * Sandboxes in a fence. As a program, it is a node that pauses a writer for `Deno.args[1]` ms, or
 * with `worker` runs one.
 */
import type {
  CommandOptions,
  Isolation,
  ProgramEnd,
  ProgramStart,
  RunningCommand,
} from "../../../../lib/base/core/mod.ts";
import { SystemProcesses } from "../../../../lib/base/io/processes/mod.ts";
import { eventually } from "../../../support/eventually.ts";

export const HOUR_MS = 3_600_000;
export const WRITER = "while :; do echo >>log; sleep 0.01; done";

interface FencedCommand extends RunningCommand {
  text(): string;
  type(keys: string): Promise<void>;
  prints(part: string): Promise<unknown>;
}

export class FencedMachine {
  readonly processes = new SystemProcesses();
  readonly lease = {
    leftMs: HOUR_MS,
    onRenewed: {
      subscribe: (renewed: () => void) => {
        this.#renewed = renewed;
        return () => {};
      },
    },
  };
  #renewed = () => {};
  readonly #ends: Promise<unknown>[] = [];
  readonly fence = this.processes.openFence("app", this.lease);
  readonly isolation;

  constructor(readonly folder: string) {
    const release = `${folder}/app`;
    this.isolation = { release, home: release, volumes: [], fence: "app" };
    Deno.mkdirSync(release, { recursive: true });
    Deno.writeTextFileSync(`${release}/log`, "", { append: true });
  }

  get written(): number {
    return Deno.statSync(`${this.isolation.release}/log`).size;
  }

  async writes(): Promise<void> {
    const before = this.written;
    await eventually("a write", () => this.written > before);
  }

  isolate(): Promise<unknown> {
    return this.processes.isolate(`${this.folder}/data`, { visible: [], hidden: [] });
  }

  renew(leftMs: number): void {
    this.lease.leftMs = leftMs;
    this.#renewed();
  }

  has(name: string): boolean {
    return Deno.readDirSync(this.isolation.release).some((entry) => entry.name === name);
  }

  /** Starts a worker that holds `lock`. Its stop signal makes it create `saved`, but not exit. */
  spawnWorker(ended: (how: ProgramEnd) => void, isolation: Isolation = this.isolation): number {
    const script = `exec 9>lock 2>&-; flock 9; trap ': >saved' USR1; : >started; ${WRITER}`;
    const start = { command: ["sh", "-c", script], isolation, isDaemon: true };
    const handler = { line() {}, errorLine() {}, tooLong() {}, writable() {}, ended };
    const options = { ...start, stopSignal: "SIGUSR1", stopTimeoutMs: HOUR_MS } as const;
    return this.processes.spawn(options, handler).pid;
  }

  async start(
    script: string,
    options: CommandOptions = {},
    more: Partial<ProgramStart> = {},
  ): Promise<FencedCommand> {
    let text = "";
    const { isolation } = this;
    const start = { command: ["sh", "-c", script], isolation, stopTimeoutMs: HOUR_MS, ...more };
    const command = await this.processes.startCommand(start, {
      bytes(_, bytes) {
        text += new TextDecoder().decode(bytes);
        return Promise.resolve();
      },
    }, options);
    this.#ends.push(command.ended);
    return {
      ...command,
      text: () => text,
      type: (keys: string) => command.write(new TextEncoder().encode(keys)),
      prints: (part: string) => eventually(`the output ${part}`, () => text.includes(part)),
    };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.fence[Symbol.dispose]();
    await Promise.all(this.#ends);
  }
}

if (import.meta.main) {
  const machine = new FencedMachine(Deno.args[0]!);
  await machine.isolate();
  if (Deno.args[1] === "worker") await new Promise((ended) => machine.spawnWorker(ended));
  await machine.start(`exec 9>lock; flock 9; setsid env -i sh -c '${WRITER}'`);
  await machine.writes();
  // A busy machine may need a longer limit.
  let limitMs = Number(Deno.args[1]);
  while (!await machine.fence.pause(limitMs).catch(() => false)) limitMs *= 2;
  console.log("paused");
  Deno.kill(Deno.pid, "SIGSTOP");
}
