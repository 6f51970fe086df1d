import {
  type Clock,
  isMetadataInBounds,
  isNonEmptyString,
  type Millis,
  type NodeId,
  SERVICE_NAME_CHARACTERS,
  SERVICES_IN_RECORD,
  SERVICES_PER_NODE,
  SERVICES_TAG,
  type Timer,
} from "../../base/core/mod.ts";
import { reply, singleService, unchecked } from "../../base/core/shapes/mod.ts";
import type { Member, MemberRecord } from "./swim/mod.ts";

/** The service that returns all of a member's service names. */
export const SERVICES_SERVICE = singleService("muster.services", { from: "member" }, {
  request: unchecked<null>(),
  reply: reply<readonly string[]>(),
});

/** Milliseconds for which changes to a long list are collected, to be gossiped as one. */
const COLLECT_MS: Millis = 50;
/** Milliseconds between attempts to fetch a list: doubled each time, up to the longest. */
const FIRST_RETRY_MS: Millis = 250;
const LONGEST_RETRY_MS: Millis = 10_000;

type Tags = Readonly<Record<string, string>>;

/** What service lists need from the membership. */
export interface ListHost {
  record(id: NodeId): Readonly<MemberRecord> | undefined;
  /** Calls `muster.services` on a member. */
  fetch(id: NodeId): Promise<unknown>;
  /** Updates this node's record through `describe`. */
  announce(): void;
  /** A member's list has changed, although its record has not. */
  changed(id: NodeId): void;
}

/** The oldest services that fit in a record beside these tags. */
export function servicesInRecord(
  tags: Readonly<Record<string, string>>,
  services: readonly string[],
): string[] {
  const fitting = services.slice(0, SERVICES_IN_RECORD);
  while (fitting.length > 0 && !isMetadataInBounds(tags, fitting)) fitting.pop();
  return fitting;
}

/**
 * Service names that do not fit in a member's record. The record keeps the oldest, which others can
 * call at once, and a tag that changes with the list. Others then fetch the whole list.
 */
export class ServiceLists {
  /** The services of this node. */
  own: readonly string[] = [];
  readonly #self: NodeId;
  readonly #clock: Clock;
  readonly #host: ListHost;
  /** `version` is the tag from before the fetch, so `services` is at least that new. */
  readonly #fetched = new Map<NodeId, { version: string; services: readonly string[] }>();
  /** The fetches in flight, each with its timer while it waits for a retry. */
  readonly #fetching = new Map<NodeId, Timer | undefined>();
  #changes = 0;
  #version = "";
  #collecting: Timer | undefined;
  #isStopped = false;

  constructor(self: NodeId, clock: Clock, host: ListHost) {
    this.#self = self;
    this.#clock = clock;
    this.#host = host;
  }

  /** Sets this node's services. */
  offer(services: readonly string[]): void {
    this.own = services;
    // A digest could return to an earlier value unseen, after a fetch had got the list in between.
    this.#version = `${Math.floor(this.#clock.wallTime()).toString(36)}.${++this.#changes}`;
    const record = this.#host.record(this.#self);
    const staysLong = record?.tags[SERVICES_TAG] !== undefined &&
      services.length > record.services.length;
    if (!staysLong) return this.#host.announce();
    this.#collecting ??= this.#clock.setTimer(COLLECT_MS, () => {
      this.#collecting = undefined;
      this.#host.announce();
    });
  }

  /** The tags and services of this node's record. */
  describe(given: Tags): { tags: Record<string, string>; services: string[] } {
    const { [SERVICES_TAG]: _version, ...tags } = given;
    const services = servicesInRecord(tags, this.own);
    if (services.length === this.own.length) return { tags, services };
    const tagged = { ...tags, [SERVICES_TAG]: this.#version };
    return { tags: tagged, services: servicesInRecord(tagged, services) };
  }

  /** A member with all its known services. */
  complete(member: Member): Member {
    if (member.tags[SERVICES_TAG] === undefined) return member;
    const services = member.isSelf ? this.own : this.#fetched.get(member.id)?.services;
    return services === undefined ? member : { ...member, services };
  }

  /** Fetches a member's list if its record shows a newer one. */
  review(id: NodeId, retryMs: Millis = FIRST_RETRY_MS): void {
    const record = this.#host.record(id);
    const version = record?.tags[SERVICES_TAG];
    if (version === undefined) return void this.#fetched.delete(id);
    const isDue = id !== this.#self && record?.state === "alive" && !this.#isStopped &&
      this.#fetched.get(id)?.version !== version;
    if (isDue && !this.#fetching.has(id)) void this.#fetch(id, version, retryMs);
  }

  stop(): void {
    this.#isStopped = true;
    this.#collecting?.cancel();
    for (const timer of this.#fetching.values()) timer?.cancel();
  }

  async #fetch(id: NodeId, version: string, retryMs: Millis): Promise<void> {
    this.#fetching.set(id, undefined);
    const services = await this.#host.fetch(id).catch(() => null);
    if (this.#isStopped) return;
    const next = (): void => {
      this.#fetching.delete(id);
      this.review(id, Math.min(2 * retryMs, LONGEST_RETRY_MS));
    };
    if (!isServiceList(services)) {
      return void this.#fetching.set(id, this.#clock.setTimer(retryMs, next));
    }
    this.#fetched.set(id, { version, services });
    next();
    this.#host.changed(id);
  }
}

function isServiceList(value: unknown): value is string[] {
  return Array.isArray(value) && value.length <= SERVICES_PER_NODE &&
    value.every((name) => isNonEmptyString(name, SERVICE_NAME_CHARACTERS));
}
