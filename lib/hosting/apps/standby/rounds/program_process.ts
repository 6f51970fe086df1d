/**
 * Starts and calls the subprocess in `program/`, which copies volumes: its `Reader` on the *holder*
 * (the member with the volumes), or its `Writer` on the standby.
 */
import { ownProgram } from "../../volumes/mod.ts";
import { ROUND_STALL_MS } from "./limits.ts";
import {
  encodeFrame,
  frameSplitter,
  type ProgramEvent,
  type Reader,
  ROUND_PROGRAM,
  type Writer,
} from "./program/mod.ts";
import { failure, type Sandbox, type Script, startScript, withRemedy } from "./shell.ts";

type Reply = { readonly op: "reply"; readonly value?: unknown; readonly error?: string };
type ArgumentsOf<Method> = Method extends (...args: infer All) => unknown ? All : never;
type ResultOf<Method> = Method extends (...args: never) => infer Result ? Awaited<Result> : never;

/** Takes an event. The program's later output waits meanwhile. It must not throw. */
export type EventHandler = (event: ProgramEvent, data: Uint8Array) => Promise<void> | void;

const LACKS_RSYNC = 97;
/** Checks at the start what would otherwise fail in the middle of a move. */
const START = `command -v rsync >/dev/null || exit ${LACKS_RSYNC}; exec "$@"`;
/** A directory that cannot exist, so that Deno keeps its cache in memory. */
const NO_CACHE = "/dev/null/cache";

/** One run of the program. Disposing of it kills it. */
export class ProgramProcess<Served extends Reader | Writer> implements AsyncDisposable {
  readonly #sandbox: Sandbox;
  readonly #script: Promise<Script>;
  readonly #replies: PromiseWithResolvers<unknown>[] = [];
  #ended: Error | undefined;
  /** When the program last sent anything. */
  #heardAt = 0;

  /** `options` is the first argument of the reader's or the writer's constructor. */
  constructor(
    sandbox: Sandbox,
    role: "reader" | "writer",
    options: object,
    onEvent?: EventHandler,
  ) {
    const cache = sandbox.isIsolated === false ? NO_CACHE : undefined;
    const { command, env, mounts } = ownProgram(ROUND_PROGRAM, "the copying of volumes", cache);
    const split = frameSplitter<Reply | ProgramEvent>();
    this.#sandbox = sandbox;
    this.#script = startScript(
      // Responses and paused programs wait for it, so it runs at the node's priority.
      { ...sandbox, priority: "node", env, mounts: [...sandbox.mounts ?? [], ...mounts] },
      [START, ...command, role, JSON.stringify(options)],
      async (bytes) => {
        this.#heardAt = sandbox.ports.clock.now();
        for (const { message, data } of split(bytes)) {
          if (message.op !== "reply") await onEvent?.(message, data);
          else if (message.error === undefined) this.#replies.shift()?.resolve(message.value);
          else this.#replies.shift()?.reject(withRemedy(message.error));
        }
      },
    );
    this.#script.then(({ ended }) => ended).then((outcome) => {
      if (outcome.status !== LACKS_RSYNC) throw failure("copy the files", outcome);
      const side = role === "reader" ? "holder" : "standby";
      const remedy = "run muster machine upgrade, or apt install rsync there";
      throw new Error(`rsync is not installed on the ${side}: ${remedy}`);
    }).catch((error) => this.#end(sandbox.signal.reason ?? error));
  }

  /** Whether it has exited. */
  get hasEnded(): boolean {
    return this.#ended !== undefined;
  }

  /** Calls a method, after all earlier calls. */
  async call<Name extends keyof Served & string>(
    method: Name,
    ...args: ArgumentsOf<Served[Name]>
  ): Promise<ResultOf<Served[Name]>> {
    if (this.#ended) throw this.#ended;
    const { clock } = this.#sandbox.ports;
    const reply = Promise.withResolvers<unknown>();
    this.#replies.push(reply);
    this.notify(method, ...args);
    const check = (): void => {
      if (clock.now() - this.#heardAt < ROUND_STALL_MS) {
        stall = clock.setTimer(ROUND_STALL_MS, check);
      } else this.#end(new Error("a tool hangs: check the disk"));
    };
    let stall = clock.setTimer(ROUND_STALL_MS, check);
    return await reply.promise.finally(() => stall.cancel()) as ResultOf<Served[Name]>;
  }

  /** Calls a method that takes effect at once, and has no reply. */
  notify<Name extends keyof Served & string>(
    method: Name,
    ...args: ArgumentsOf<Served[Name]>
  ): void {
    const data = args.at(-1) instanceof Uint8Array ? args.pop() as Uint8Array : undefined;
    const frame = encodeFrame({ method, args }, data);
    this.#script.then((script) => script.write(frame), () => {});
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#script.then((script) => script[Symbol.asyncDispose](), () => {});
  }

  #end(error: Error): void {
    this.#ended ??= error;
    for (const { reject } of this.#replies.splice(0)) reject(this.#ended);
  }
}
