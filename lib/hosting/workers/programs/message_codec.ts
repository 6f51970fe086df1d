import {
  type Capability,
  type Carrier,
  type Clock,
  CLUSTER_VERSION,
  ClusterError,
  encodeJson,
  isInteger,
  isJsonObject,
  isNonEmptyString,
  type Json,
  type JsonObject,
  messageOf,
  parseCapabilities,
  SERVICE_NAME_CHARACTERS,
  SERVICES_PER_NODE,
  type Timer,
  tryParseObject,
} from "../../../base/core/mod.ts";
import { ANNOUNCED_CAPABILITIES } from "../../../base/previous_release/mod.ts";
import type { CallNumber } from "../supervision/mod.ts";
import {
  ABOUT_CHARACTERS,
  CALLS_PER_WORKER,
  LINE_DEPTH,
  PHASE_MAX_MS,
  STRAY_REPLY_MS,
} from "../limits.ts";
import { envelopeOf } from "./envelope.ts";
import { type Codec, type Listener, valueFaultIn, type WorkerCall } from "./codec.ts";
import type { WorkerCalls } from "./worker_calls.ts";
import { CALLER_MESSAGES, HANDLER_MESSAGES, type Pipe } from "../../../base/streams/mod.ts";
import {
  checkServiceName,
  Forward,
  isSystemService,
  metaOf,
  WHOLE_BODY,
} from "../../../base/rpc/mod.ts";
import { carriedLine, errorMessage, isNestedDeeper } from "../../../base/wire/mod.ts";

/** The version of the protocol between a node and its workers. */
const PROTOCOL = 1;
/** The accepted levels of a `log` message. */
const LEVELS: ReadonlySet<unknown> = new Set(["debug", "info", "warning", "error"]);

/** How the libraries begin a message: if it agrees with what was parsed, no field was repeated. */
const USUAL_BEGINNING = /^\{"type": ?"(\w+)", ?"id": ?(\d+)/;

/** Leaves the bodies encoded that a node usually only passes on. */
const CARRIER: Carrier = {
  carries: (type) => ["reply", "call", "chunk", "input"].includes(type),
  carried: ({ type, service }) =>
    CARRIER.carries(type) && !(typeof service === "string" && isSystemService(service))
      ? WHOLE_BODY
      : undefined,
};

/** The fields of the `hello` that a worker gets when it starts. */
export interface Greeting {
  readonly program: string;
  readonly services: readonly string[];
  /** Its slot number. */
  readonly worker: number;
  /** Its limit of concurrent calls. */
  readonly concurrency: number;
  readonly node: { readonly id: string; readonly name: string; readonly address: string };
  /** Its group, with the fencing token. */
  readonly group?: { readonly name: string; readonly token: number };
}

/**
 * The worker protocol: JSON lines, as on a client connection. Both sides ignore unknown fields and
 * types.
 */
export class MessageCodec implements Codec {
  capabilities: readonly Capability[] = [];
  /** The streams that the worker serves. */
  readonly #pipes = new Map<unknown, Pipe>();
  /** The plain names by which the worker knows the variants that it serves. */
  readonly #plainNames = new Map<string, string>();
  readonly #greeting: Greeting;
  readonly #write: (line: string) => void;
  readonly #listener: Listener;
  readonly #own: WorkerCalls;
  readonly #clock: Clock;
  /** Unanswered calls, with a timer if the reply seems to have been garbled. */
  readonly #open = new Map<CallNumber, Timer | undefined>();
  #wantsStop = false;

  /** `write` sends a line to the worker. `own` handles the calls that the worker makes. */
  constructor(
    greeting: Greeting,
    write: (line: string) => void,
    listener: Listener,
    own: WorkerCalls,
    clock: Clock,
  ) {
    this.#clock = clock;
    this.#greeting = greeting;
    this.#write = write;
    this.#listener = listener;
    this.#own = own;
  }

  begin(): void {
    const hello = {
      type: "hello",
      protocol: PROTOCOL,
      version: CLUSTER_VERSION,
      capabilities: ANNOUNCED_CAPABILITIES,
    };
    this.#write(JSON.stringify({ ...hello, ...this.#greeting }));
  }

  nameOf(service: string): string {
    return this.#plainNames.get(service) ?? service;
  }

  call(call: CallNumber, { body, pipe, ...rest }: WorkerCall, ahead?: true): void {
    this.#open.set(call, undefined);
    rest.service = this.nameOf(rest.service);
    const about = JSON.stringify({ type: "call", id: call, stream: pipe && true, ahead, ...rest });
    this.#write(`${about.slice(0, -1)},"body":${body}}`);
    if (pipe === undefined) return;
    this.#pipes.set(call, pipe);
    pipe.onClose(() => this.#pipes.delete(call));
    pipe.attachHandler(call, { send: (message) => this.#write(encodeJson(message)) });
  }

  cancel(call: CallNumber, reason: "cancelled" | "timeout"): void {
    this.#own.abandon(call);
    this.#write(JSON.stringify({ type: "cancel", id: call, reason }));
  }

  recall(): void {
    this.#write('{"type":"recall"}');
  }

  pause(round: number): void {
    this.#write(`{"type":"pause","id":${round}}`);
  }

  resume(): void {
    this.#write('{"type":"resume"}');
  }

  ping(): void {
    this.#write('{"type":"ping"}');
  }

  drain(): void {
    this.#write('{"type":"drain"}');
  }

  stop(): boolean {
    if (!this.#wantsStop || this.#open.size > 0) return false;
    this.#write('{"type":"stop"}');
    return true;
  }

  line(text: string, isMalformed = false): void {
    const carried = isMalformed ? undefined : carriedLine(text, CARRIER);
    const message = carried ?? messageIn(text);
    if (message === undefined) return this.#unreadable(text, undefined);
    const { id, type } = message;
    const isAnswer = type === "reply" || type === "error";
    if (isAnswer && !isInteger(id)) return this.#unreadable(text, 'its "id" is not an integer');
    if (carried === undefined && this.#isMisaddressed(text, message)) {
      return this.#unreadable(text, 'it repeats "type" or "id"');
    }
    if (isAnswer) this.#close(id as CallNumber);
    const fault = carried === undefined ? faultIn(text, isMalformed) : undefined;
    if (fault !== undefined && isAnswer) {
      const reason = `The worker's ${type} was refused: ${fault}`;
      return this.#listener.failed(id as CallNumber, new ClusterError("HANDLER_FAILED", reason));
    }
    switch (type) {
      case "reply":
        if (message["forward"] !== undefined) return this.#forward(id as CallNumber, message);
        return this.#listener.answered(id as CallNumber, (message["body"] ?? null) as Json);
      case "error":
        return this.#listener.failed(id as CallNumber, errorOf(message));
      case "ready":
        return this.#ready(message);
      case "log":
        // Log the raw line, because reformatting could change its numbers.
        if (fault !== undefined) this.#listener.log(text);
        else this.#log(message);
        break;
      case "call": {
        this.#own.call(message, fault);
        const nested = this.#own.pipeOf(id);
        if (nested !== undefined) this.#pipes.get(message["parent"])?.adopt(nested);
        break;
      }
      case "returned":
        this.#returned(message);
        break;
      case "advertise":
      case "withdraw":
        this.#advertise(message, type === "advertise");
        break;
      case "report":
      case "adopt":
      case "paused":
        this.#listener.tickets?.receive(message);
        break;
      case "drain":
        this.#listener.quits?.();
        break;
      case "cancel":
        this.#own.cancel(message);
        break;
      default:
        this.#pipeOf(type, id)?.receive(fault === undefined ? message : { refused: fault }, false);
    }
    this.#listener.heard();
  }

  #returned({ ids }: JsonObject): void {
    if (!Array.isArray(ids)) return;
    const calls = ids.filter((id) => this.#open.has(id) && !this.#pipes.has(id));
    for (const call of calls) this.#close(call);
    this.#listener.returned?.(calls);
  }

  #advertise({ id, services }: JsonObject, isAdded: boolean): void {
    if (!isInteger(id)) return;
    try {
      if (!Array.isArray(services) || services.length > SERVICES_PER_NODE) {
        throw new TypeError(`"services" must be an array of at most ${SERVICES_PER_NODE} names`);
      }
      const names = services.flatMap((name) => {
        checkServiceName(name);
        const variants = [...this.#plainNames].filter(([, plain]) => plain === name);
        return variants.length > 0 ? variants.map(([variant]) => variant) : [name];
      });
      this.#listener.advertises?.(names, isAdded);
      this.#write(JSON.stringify({ type: "reply", id, body: null }));
    } catch (error) {
      const refusal = error instanceof ClusterError
        ? error
        : new ClusterError("BAD_REQUEST", messageOf(error));
      this.#write(JSON.stringify(errorMessage(refusal, { id })));
    }
  }

  #pipeOf(type: unknown, id: unknown): Pipe | undefined {
    if (HANDLER_MESSAGES.includes(type as string)) return this.#pipes.get(id);
    return CALLER_MESSAGES.includes(type as string) ? this.#own.pipeOf(id) : undefined;
  }

  #forward(id: CallNumber, reply: JsonObject): void {
    try {
      const forward = new Forward(reply["forward"], reply["body"], undefined, metaOf(reply));
      this.#listener.answered(id, forward as unknown as Json);
    } catch (error) {
      this.#listener.failed(id, ClusterError.from(error));
    }
  }

  ended(): void {
    for (const call of this.#open.keys()) this.#close(call);
    this.#own.end();
  }

  /** A parser keeps the last of two fields, so a reply could go to another call, or to none. */
  #isMisaddressed(text: string, { type, id }: JsonObject): boolean {
    const usual = USUAL_BEGINNING.exec(text);
    if (id === undefined || (usual?.[1] === type && Number(usual?.[2]) === id)) return false;
    const first = envelopeOf(text);
    return (first.type === "reply" || first.type === "error") &&
      this.#open.has(first.id as CallNumber) && (first.type !== type || first.id !== id);
  }

  #close(call: CallNumber): void {
    this.#open.get(call)?.cancel();
    this.#open.delete(call);
    if (this.#pipes.size > 0) this.#pipes.delete(call);
  }

  /**
   * Fails the call or stream that a line was meant for. Otherwise its caller would wait in vain,
   * and the worker's slot would stay taken.
   *
   * @param fault what is wrong with it; `undefined`: it is not JSON.
   */
  #unreadable(text: string, fault: string | undefined): void {
    const { type, id } = envelopeOf(text);
    if (type === "chunk" || type === "input") {
      this.#pipeOf(type, id)?.receive(
        { refused: fault ?? syntaxFaultOf(this.#masked(text)) },
        false,
      );
    }
    // An "error" without an id may well be a logger's.
    if (type !== "reply" && (type !== "error" || id === undefined)) {
      return this.#listener.strayLine(text);
    }
    const what = `${type} is ${fault === undefined ? "not JSON" : "invalid"}`;
    const quoting = fault ?? syntaxFaultOf(this.#masked(text));
    const reason = `The worker's ${what}: ${quoting}`;
    const fail = (call: CallNumber): void => {
      this.#close(call);
      this.#listener.log(reason, "error");
      this.#listener.failed(call, new ClusterError("HANDLER_FAILED", reason));
    };
    const isWhole = text.startsWith("{");
    if (isWhole && id !== undefined) return fail(id);
    this.#listener.strayLine(text);
    if (isWhole && this.#open.size > 1) {
      return this.#listener.faulty(`its ${what}`, undefined, quoting);
    }
    const call = id ?? (this.#open.size === 1 ? this.#open.keys().next().value : undefined);
    if (call === undefined || !this.#open.has(call) || this.#open.get(call) !== undefined) return;
    // It may only be a debugging print, with the real reply behind it.
    this.#open.set(call, this.#clock.setTimer(STRAY_REPLY_MS, () => fail(call)));
  }

  /**
   * Maps announced names to variants, so that a handler `greet` can run unchanged as `greet@v2`.
   */
  #asVariants(announced: unknown): unknown {
    const { services: offered } = this.#greeting;
    if (!Array.isArray(announced)) return announced;
    for (const service of offered) {
      const plain = service.replace(/@[^@]+$/, "");
      if (announced.includes(plain) && !offered.includes(plain) && !announced.includes(service)) {
        this.#plainNames.set(service, plain);
      }
    }
    if (this.#plainNames.size === 0) return announced;
    return offered.filter((service) =>
      this.#plainNames.has(service) || announced.includes(service)
    );
  }

  #ready(message: JsonObject): void {
    const { services: offered, concurrency: most } = this.#greeting;
    const { concurrency, ping, finishMs, direct } = message;
    const services = this.#asVariants(message["services"]);
    const isKnown = services === undefined || Array.isArray(services) &&
        services.every((service) => offered.includes(service as string));
    if (!isKnown) {
      const reason = `it announced ${JSON.stringify(services)}, but its program offers ${
        offered.join(", ")
      }`;
      return this.#listener.faulty(reason);
    }
    if (concurrency !== undefined && !isInteger(concurrency, 1, Math.min(most, CALLS_PER_WORKER))) {
      const reason = `it requested a concurrency of ${
        JSON.stringify(concurrency)
      }: expected 1 to ${most}`;
      return this.#listener.faulty(reason);
    }
    this.capabilities = parseCapabilities(message["capabilities"]);
    this.#wantsStop = message["stop"] === true;
    this.#listener.ready({
      isPinged: ping === true,
      ...(message["ahead"] === true ? { takesAhead: true } : {}),
      ...(message["pause"] === true ? { canPause: true } : {}),
      ...(isInteger(finishMs, 1, PHASE_MAX_MS) ? { finishMs } : {}),
      ...(message["prepared"] === undefined ? {} : { prepared: message["prepared"] }),
      about: {
        version: textOf(this.#masked(message["version"])),
        description: textOf(this.#masked(message["description"])),
      },
      ...(message["frames"] === true ? { takesFrames: true } : {}),
      ...(message["mailbox"] === true ? { takesMailboxes: true } : {}),
      ...(direct === true || direct === "always" ? { direct } : {}),
      ...(services === undefined ? {} : { services: services as string[] }),
      ...(concurrency === undefined ? {} : { concurrency }),
    });
  }

  #masked(text: unknown): string {
    return typeof text === "string" ? this.#listener.mask?.(text) ?? text : "";
  }

  #log({ level, message, fields, parent }: JsonObject): void {
    const text = typeof message === "string" ? message : JSON.stringify(message ?? null);
    const more = isJsonObject(fields) ? ` ${JSON.stringify(fields)}` : "";
    const trace = this.#own.traceOf(parent);
    this.#listener.log(text + more, LEVELS.has(level) ? level as string : "info", trace);
  }
}

/** A truncated string for display, or `null` if it is empty. */
function textOf(text: string): string | null {
  return text === "" ? null : text.slice(0, ABOUT_CHARACTERS);
}

function faultIn(line: string, isMalformed: boolean): string | undefined {
  return valueFaultIn(line, isMalformed) ??
    (isNestedDeeper(line, LINE_DEPTH)
      ? `It is nested deeper than ${LINE_DEPTH} levels`
      : undefined);
}

function messageIn(line: string): JsonObject | undefined {
  // Skips parsing for most lines that are not messages.
  if (!line.startsWith("{")) return undefined;
  const message = tryParseObject(line);
  return typeof message?.["type"] === "string" ? message : undefined;
}

function syntaxFaultOf(text: string): string {
  try {
    JSON.parse(text);
    return "it is not an object";
  } catch (error) {
    return messageOf(error);
  }
}

/** A worker's error. Its `started` field is ignored, since only a node may set that. */
function errorOf({ code, message, retryable, details }: JsonObject): ClusterError {
  return ClusterError.from({
    code: isNonEmptyString(code, SERVICE_NAME_CHARACTERS) ? code : "HANDLER_FAILED",
    message: typeof message === "string" ? message : "The worker gave no reason",
    retryable,
    details,
  });
}
