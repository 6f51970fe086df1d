import { TextLineStream } from "@std/streams/text-line-stream";
import { ClusterError, type Json, type JsonObject } from "../../../lib/mod.ts";
import type { Language } from "./language.ts";

/** How the program makes a call; other fields are those of `call` in the protocol. */
export type ClientOptions = Readonly<Record<string, Json>>;

/** A program with a client, which does what it is told: see `programs/`. */
export class ClientProgram implements AsyncDisposable {
  readonly #child: Deno.ChildProcess;
  readonly #input: WritableStreamDefaultWriter<Uint8Array>;
  readonly #waiting = new Map<number, PromiseWithResolvers<Json>>();
  readonly #read: Promise<void>;
  #lastId = 0;

  /** Starts it, with a client of those addresses. */
  constructor(
    { client: [command = "", ...args] = [], cwd, env = {} }: Language,
    addresses: string[],
  ) {
    this.#child = new Deno.Command(command, {
      args: [...args, ...addresses],
      ...(cwd === undefined ? {} : { cwd }),
      env,
      stdin: "piped",
      stdout: "piped",
      stderr: "inherit",
    }).spawn();
    this.#input = this.#child.stdin.getWriter();
    this.#read = this.#receive();
  }

  /** Calls a service. */
  call(service: string, body: Json = null, options: ClientOptions = {}): Promise<Json> {
    return this.do("call", [service, body], options);
  }

  /** Calls a service until `interrupt`. */
  callInterrupted(service: string): Promise<Json> {
    return this.do("call", [service, null], { timeoutMs: 20_000 }, "interrupted");
  }

  /** Gives that call up. */
  interrupt(): void {
    this.#child.kill("SIGINT");
  }

  /** Freezes or resumes the process. */
  signal(signal: "SIGSTOP" | "SIGCONT"): void {
    this.#child.kill(signal);
  }

  /** Calls a service until `cancel`. */
  callCancelled(service: string): Promise<Json> {
    return this.do("call", [service, null], { timeoutMs: 20_000 }, "cancelled");
  }

  /** Gives that call up from within the program, and withdraws what it offers. */
  async cancel(): Promise<void> {
    await this.do("cancel");
  }

  /** Does something else with the client. */
  do(
    what: string,
    given: readonly Json[] = [],
    options: ClientOptions = {},
    until: "answered" | "interrupted" | "cancelled" = "answered",
  ): Promise<Json> {
    const id = ++this.#lastId;
    const answer = Promise.withResolvers<Json>();
    this.#waiting.set(id, answer);
    const wanted = { id, do: what, arguments: given, options, until };
    void this.#input.write(new TextEncoder().encode(`${JSON.stringify(wanted)}\n`));
    return answer.promise;
  }

  /** Ends it in order. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.#input.close();
    await this.#read;
    await this.#child.status;
  }

  async #receive(): Promise<void> {
    const lines = this.#child.stdout.pipeThrough(new TextDecoderStream())
      .pipeThrough(new TextLineStream());
    for await (const line of lines) {
      const { id, result = null, error } = JSON.parse(line) as JsonObject;
      const answer = this.#waiting.get(id as number);
      this.#waiting.delete(id as number);
      if (error === undefined) answer?.resolve(result as Json);
      else answer?.reject(failureOf(error as JsonObject));
    }
    for (const { reject } of this.#waiting.values()) reject(new Error("The program has ended"));
  }
}

/** What a client raised; `started` stands among its details. */
function failureOf({ started, ...error }: JsonObject): ClusterError {
  const details = { ...(error["details"] ?? {}) as JsonObject };
  if (started === false) details["started"] = false;
  return ClusterError.from({ ...error, details });
}
