import {
  ClusterError,
  copyToSend,
  type Json,
  type Link,
  type LinkHandler,
  type Message,
  type Network,
} from "../../base/core/mod.ts";
import { checkName } from "../../messaging/pubsub/fanout/mod.ts";
import { type ChildJob, inMicrotask } from "../../messaging/queues/client/mod.ts";
import {
  parseQueueRequest,
  QUEUE_SERVICE,
  type QueueRequest,
} from "../../messaging/queues/protocol/mod.ts";
import { isClusterService, PUBLISH_SERVICE } from "../../base/rpc/mod.ts";
import { PROBE_SERVICE } from "../../cluster/state/access/mod.ts";
import { PROTOCOL, welcomeMessage } from "../../base/transport/mod.ts";
import { errorMessage, failureOf, FrameEncoder, numberOf } from "../../base/wire/mod.ts";
import type { FakeCluster, Supplied } from "./api.ts";

/** The member's address. It is never dialled or looked up. */
export const FAKE_ADDRESS = { host: "fake.invalid", port: 1 };

/** A copy of what was supplied under a name, for that body. */
export async function outcomeOf(supplied: Supplied, name: string, body: Json): Promise<Json> {
  const given = supplied[name];
  if (given instanceof Error) throw given;
  const value = typeof given === "function" ? await given(structuredClone(body)) : given;
  return copyToSend(value ?? null) as Json;
}

/** Throws `TOO_LARGE` for a message that a connection would refuse. */
export function checkSize(message: Message, json?: string): void {
  new FrameEncoder().add(message, json);
}

/** The member of a fake cluster: it answers calls with supplied replies, and records them. */
export class FakeMember {
  readonly calls: FakeCluster["calls"] = [];
  readonly events: FakeCluster["events"] = [];
  readonly jobs: ChildJob[] = [];
  /** What was needed and not supplied. It fails the test even if the handler catches the error. */
  readonly missing: string[] = [];
  readonly #replies: Supplied;
  /** Of the member and of its cluster. */
  readonly #id: string;

  constructor(replies: Supplied, id: string) {
    this.#replies = replies;
    this.#id = id;
  }

  /** A network on which every connection leads to this member. */
  network(): Network {
    return {
      listen: () => {
        throw this.#unsupported("listening");
      },
      dial: (_address, _timeout, handler) => {
        inMicrotask(() => handler.connected(this.#link()));
        return { cancel() {} };
      },
    };
  }

  /** Answers a call. */
  async call(service: string, body: Json): Promise<Json> {
    if (service === PROBE_SERVICE) return null;
    if (service === PUBLISH_SERVICE) return this.#publish(body);
    if (service === QUEUE_SERVICE) return this.#enqueue(parseQueueRequest(body));
    if (isClusterService(service)) throw this.#unsupported(service);
    this.calls.push({ service, body });
    if (Object.hasOwn(this.#replies, service)) return await outcomeOf(this.#replies, service, body);
    throw this.#lack("UNKNOWN_SERVICE", `The test supplied no reply for the service "${service}"`);
  }

  #publish(request: Json): Json {
    const { events } = request as { events: { topic: string; body?: Json; bodies?: Json[] }[] };
    for (const { topic } of events) checkName("topic", topic);
    for (const { topic, body = null, bodies = [body] } of events) {
      for (const body of bodies) this.events.push({ topic, body });
    }
    return { deliveries: 0, jobs: 0 };
  }

  #enqueue(request: QueueRequest): Json {
    if (request.op !== "put") throw this.#unsupported(`the queue operation "${request.op}"`);
    const jobs = request.jobs.map((job) => ({
      id: `job-${this.jobs.push({ queue: request.queue, ...job })}`,
      duplicate: false,
    }));
    return { jobs, refused: {} };
  }

  #unsupported(what: string): ClusterError {
    return this.#lack(
      "NOT_SUPPORTED",
      `A fake cluster does not support ${what}: use startCluster()`,
    );
  }

  #lack(code: "UNKNOWN_SERVICE" | "NOT_SUPPORTED", message: string): ClusterError {
    this.missing.push(message);
    return new ClusterError(code, message);
  }

  async #answer(message: Message): Promise<Message | undefined> {
    const { type, service, body = null } = message;
    const id = numberOf(message);
    if (type === "cancel") return undefined;
    if (type === "ping") return { type: "pong" };
    if (type === "members") return { type, ...id, members: [] };
    if (type === "hello") {
      const node = { id: this.#id, name: "fake", address: `${FAKE_ADDRESS.host}:1` };
      return welcomeMessage(PROTOCOL.newest, node.id, node, node.id);
    }
    try {
      if (type !== "call") throw this.#unsupported(`"${type}" requests`);
      if (message["stream"] === true) throw this.#unsupported("streams and subscriptions");
      return { type: "reply", ...id, body: await this.call(service as string, body as Json) };
    } catch (thrown) {
      return errorMessage(failureOf(`Service "${service}"`, thrown), id);
    }
  }

  #link(): Link {
    let handler: LinkHandler | undefined;
    return {
      mode: "frames",
      remote: FAKE_ADDRESS,
      local: FAKE_ADDRESS,
      batch: false,
      isWritable: true,
      attach: (next) => void (handler = next),
      send: (message, json = JSON.stringify(message)) => {
        checkSize(message, json);
        void this.#answer(JSON.parse(json)).then((answer) => answer && handler?.message(answer));
        return true;
      },
      close: (message = "closed") =>
        inMicrotask(() => {
          handler?.closed({ kind: "local", message });
          handler = undefined;
        }),
      drained: inMicrotask,
      flush() {},
      pause() {},
      resume() {},
    };
  }
}
