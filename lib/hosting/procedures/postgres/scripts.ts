/** Runs a command in an application, such as a server's `lib/hosting/postgres/admin.py`. */
import { ClusterError, type Millis } from "../../../base/core/mod.ts";
import { openStream, type Stream, type StreamLimits } from "../../../base/streams/mod.ts";
import {
  base64Pieces,
  EXEC_SERVICE,
  type ExecOutput,
  type ExecRequest,
  type ExecResult,
} from "../../apps/protocol/mod.ts";
import { PYTHON } from "../../postgres/mod.ts";
import type { Session } from "../session.ts";

/** A line that a script prints while it loads data. The last has its `Outcome`. */
export type LoadEvent<Outcome> = Partial<Outcome> & {
  readonly step?: string;
  /** How much the current step has written. */
  readonly bytes?: number;
  readonly warning?: string;
};

/** A command of `admin.py`. */
export interface AdminRequest {
  /** The database server. */
  readonly app: string;
  /** The script's arguments, starting with the command's name. */
  readonly words: readonly string[];
  /** The action for the error message, such as "switch over" in "Cannot switch over: …". */
  readonly purpose: string;
  /** Where it runs. By default on the primary's member, or without a primary on any replica's. */
  readonly member?: string | undefined;
}

/** A command in an application. Disposing of it stops the command. */
export class RemoteScript implements AsyncDisposable {
  /** Takes the script's standard input. */
  readonly stream: Stream<ExecOutput, ExecResult>;
  /** Set once `lines` has seen the script exit. */
  exitCode: number | undefined;
  readonly #purpose: string;
  readonly #outputBytes: number;

  /** `outputBytes` bounds the output of a command that is not ours. */
  constructor(
    { client, signal }: Session,
    request: ExecRequest,
    purpose: string,
    limits: StreamLimits,
    outputBytes: number = Infinity,
  ) {
    const call = { service: EXEC_SERVICE.name, body: request };
    this.stream = openStream(
      { signal, ...limits },
      (options) => client.call({ ...call, ...options }),
    );
    this.#purpose = purpose;
    this.#outputBytes = outputBytes;
  }

  /** Sends all standard input in the background. If the script ends early, `lines` says why. */
  feed(input: Uint8Array): void {
    const send = async () => {
      for (const piece of base64Pieces(input)) await this.stream.send(piece);
      this.stream.end();
    };
    send().catch(() => {});
  }

  /** Yields the lines of stdout as they arrive. If the script fails, throws with its stderr. */
  async *lines(): AsyncGenerator<string, undefined> {
    const decoder = new TextDecoder();
    const errors: Uint8Array<ArrayBuffer>[] = [];
    let unfinished = "";
    let receivedBytes = 0;
    for await (const { out = "", err } of this.stream) {
      receivedBytes += out.length + (err?.length ?? 0);
      if (receivedBytes > this.#outputBytes) {
        throw new ClusterError("FAILED", `Cannot ${this.#purpose}: its output is too long`);
      }
      if (err !== undefined) errors.push(Uint8Array.fromBase64(err));
      const text = decoder.decode(Uint8Array.fromBase64(out), { stream: true });
      const lines = (unfinished + text).split("\n");
      unfinished = lines.pop() ?? "";
      yield* lines;
    }
    const { code, error } = await this.stream.result;
    this.exitCode = code;
    if (code !== 0) {
      const printed = (await new Blob(errors).text()).trim();
      const reason = error ?? (printed || `its script exited with status ${code}`);
      throw new ClusterError("FAILED", `Cannot ${this.#purpose}: ${reason}`);
    }
    if (unfinished !== "") yield unfinished;
  }

  /** Stops the command, unless it has ended. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.stream[Symbol.asyncDispose]();
  }
}

/** A run of `admin.py`. */
export class AdminScript extends RemoteScript {
  readonly #session: Session;

  /** Starts the script. */
  constructor(session: Session, request: AdminRequest, limits: StreamLimits) {
    const { app, words, member, purpose } = request;
    const command = [...PYTHON, "admin.py", ...words];
    super(session, { app, command, ...member && { member } }, purpose, limits);
    this.#session = session;
  }

  /** Like `lines`, for a script that loads data. It also reports the progress. */
  async *events<Outcome>(): AsyncGenerator<LoadEvent<Outcome>, undefined> {
    for await (const line of this.lines()) {
      const event: LoadEvent<Outcome> = JSON.parse(line);
      if (event.bytes !== undefined) this.#session.show({ step: "load", bytes: event.bytes });
      if (event.step !== undefined) this.#session.say(event.step);
      if (event.warning !== undefined) this.#session.warn([event.warning]);
      yield event;
    }
  }
}

/**
 * Runs `admin.py`, and returns stdout. `timeoutMs` limits how long it is silent. Secrets
 * belong in `input`, since a process list shows the arguments.
 */
export async function runAdmin(
  session: Session,
  request: AdminRequest & { readonly timeoutMs: Millis | undefined; readonly input?: Uint8Array },
): Promise<string> {
  await using script = new AdminScript(session, request, { idleMs: request.timeoutMs ?? 0 });
  script.feed(request.input ?? new Uint8Array());
  return (await Array.fromAsync(script.lines())).join("\n").trim();
}
