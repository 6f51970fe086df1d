import { checkOptions, ClusterError, isClusterError, messageOf } from "../../base/core/mod.ts";
import type {
  EventAccess,
  PublishOptions,
  Subscription,
  TopicEvent,
  TopicHandler,
} from "../pubsub/client/mod.ts";
import type { TypedSubscribeOptions } from "./api.ts";
import { declared, type Definition, topicOf } from "./definition.ts";
import { overlay } from "./overlay.ts";
import {
  andThen,
  check,
  checkNow,
  type Eventual,
  parse,
  type Schema,
  type Subject,
} from "./schema.ts";

function schemaOf(contract: Definition, topic: string): Schema {
  return declared("topic", contract.topics, topicOf(contract, topic));
}

function eventOn(topic: string): Subject {
  return { code: "BAD_REQUEST", what: `event on "${topic}"` };
}

/** Validates an event that is about to be published. */
export function checkEvent(contract: Definition, topic: string, body: unknown): Eventual<unknown> {
  return check(schemaOf(contract, topic), body, eventOn(topic));
}

/** The `publish`, `publishAndWait` and `subscribe` of a node or a client. */
export function typedEvents(
  contract: Definition,
  events: EventAccess,
): Record<"publish" | "publishAndWait" | "subscribe", unknown> {
  return {
    publish(topic: string, body?: unknown, options?: PublishOptions): Promise<void> {
      checkNow(schemaOf(contract, topic), body, eventOn(topic));
      return events.publish(topic, body, options);
    },
    publishAndWait: async (topic: string, body?: unknown, options?: PublishOptions) =>
      await andThen(
        checkEvent(contract, topic, body),
        (body) => events.publishAndWait(topic, body, options),
      ),
    subscribe: (
      pattern: string,
      handler?: TopicHandler<unknown> | TypedSubscribeOptions,
      options?: TypedSubscribeOptions,
    ) =>
      typeof handler === "function"
        ? subscribe(contract, events, pattern, handler, options)
        : subscribe(contract, events, pattern, undefined, handler ?? options),
  };
}

async function subscribe(
  contract: Definition,
  events: EventAccess,
  pattern: string,
  handler: TopicHandler<unknown> | undefined,
  given: TypedSubscribeOptions = {},
): Promise<Subscription> {
  checkOptions("subscribe", given, { group: true, onLost: true, onInvalid: true, signal: true });
  const { onInvalid, ...options } = given;
  schemaOf(contract, pattern);
  let skipped = 0;
  const read = async (event: TopicEvent): Promise<TopicEvent<unknown> | undefined> => {
    const { topic, body } = event;
    try {
      return { ...event, body: await parse(schemaOf(contract, topic), body, eventOn(topic)) };
    } catch (cause) {
      // The topic is not declared, or the validator itself has failed.
      const error = isClusterError(cause) ? cause : new ClusterError(
        "BAD_REQUEST",
        `Invalid event on "${topic}": ${messageOf(cause)}`,
        { cause },
      );
      skipped++;
      if (onInvalid !== undefined) await onInvalid(error, event);
      // The 1st, 2nd, 4th, 8th and so on: a bad publisher must not flood the log.
      else if (Number.isInteger(Math.log2(skipped))) {
        console.error(`muster: ${error.message} (${skipped} skipped so far)`);
      }
      return undefined;
    }
  };
  const subscription =
    await (handler === undefined
      ? events.subscribe(pattern, options)
      : events.subscribe(pattern, async (_, given) => {
        const event = await read(given);
        if (event !== undefined) await handler(event.body, event);
      }, options));
  return overlay(subscription, {
    get invalid(): number {
      return skipped;
    },
    async *[Symbol.asyncIterator](): AsyncGenerator<TopicEvent<unknown>, void> {
      for await (const given of subscription) {
        const event = await read(given);
        if (event !== undefined) yield event;
      }
    },
  });
}
