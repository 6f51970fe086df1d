import type {
  EtcdEvent,
  EtcdHeader,
  EtcdWatchCreateRequest,
  EtcdWatchRequest,
  EtcdWatchResponse,
} from "../../../../lib/base/etcd_protocol/mod.ts";
import type { FalseKeys } from "./false_keys.ts";
import { isWithin, textOf } from "./key_text.ts";

/** How much etcd tells in one message. */
export interface WatchLimits {
  /** Revisions of the past. Behind them `header.revision` is ahead of what was told. */
  readonly revisions: number;
  /** Bytes of events, where the watch may be told in fragments. */
  readonly bytes: number;
}

interface Watch extends EtcdWatchCreateRequest {
  readonly id: number;
  /** All before this revision was told. */
  next: number;
}

/** One stream of watches, as etcd serves it. */
export class FalseWatches {
  /** Whether the token has run out by which the stream was opened. */
  isTokenOld = false;
  readonly #keys: FalseKeys;
  readonly #limits: WatchLimits;
  readonly #header: () => EtcdHeader;
  readonly #tell: (response: EtcdWatchResponse) => void;
  readonly #watches = new Map<number, Watch>();
  #drawn = 0;

  constructor(
    keys: FalseKeys,
    limits: WatchLimits,
    header: () => EtcdHeader,
    tell: (response: EtcdWatchResponse) => void,
  ) {
    this.#keys = keys;
    this.#limits = limits;
    this.#header = header;
    this.#tell = tell;
  }

  receive(request: EtcdWatchRequest): void {
    if ("createRequest" in request) this.#create(request.createRequest);
    else if (this.#watches.delete(request.cancelRequest.watchId)) {
      this.#say(request.cancelRequest.watchId, { canceled: true });
    }
  }

  /** Tells what happened since. */
  catchUp(): void {
    for (const watch of this.#watches.values()) this.#catchUp(watch);
  }

  /** Says to each watch that asked for it how far it is. */
  notifyProgress(): void {
    for (const { id, progressNotify } of this.#watches.values()) {
      if (progressNotify) this.#say(id, {});
    }
  }

  #create(request: EtcdWatchCreateRequest): void {
    if (this.isTokenOld) {
      const cancelReason =
        "rpc error: code = Unauthenticated desc = etcdserver: invalid auth token";
      return this.#say(-1, { created: true, canceled: true, cancelReason });
    }
    if (request.watchId !== undefined && this.#watches.has(request.watchId)) {
      const cancelReason = "mvcc: duplicate watch ID provided on the WatchStream";
      return this.#say(-1, { created: true, canceled: true, cancelReason });
    }
    while (this.#watches.has(this.#drawn)) this.#drawn++;
    // A number of 0 means that there is none.
    const id = request.watchId || this.#drawn++;
    const next = request.startRevision || this.#keys.revision + 1;
    const key = request.key.length === 0 ? Uint8Array.of(0) : request.key;
    const watch = { ...request, key, id, next };
    this.#watches.set(id, watch);
    this.#say(id, { created: true });
    this.#catchUp(watch);
  }

  #catchUp(watch: Watch): void {
    const { compactRevision, revision } = this.#keys;
    if (watch.next < compactRevision) {
      this.#watches.delete(watch.id);
      return this.#say(watch.id, { canceled: true, compactRevision });
    }
    const events = this.#keys.events.filter(({ kv }) =>
      kv.modRevision >= watch.next && isWithin(watch, textOf(kv.key))
    );
    watch.next = Math.max(watch.next, revision + 1);
    for (const batch of byRevisions(events, this.#limits.revisions)) {
      const fragments = watch.fragment ? byBytes(batch, this.#limits.bytes) : [batch];
      fragments.forEach((each, index) =>
        this.#say(watch.id, { events: each, fragment: index < fragments.length - 1 })
      );
    }
  }

  #say(watchId: number, what: Partial<EtcdWatchResponse>): void {
    this.#tell({
      header: this.#header(),
      watchId,
      created: false,
      canceled: false,
      compactRevision: 0,
      cancelReason: "",
      fragment: false,
      events: [],
      ...what,
    });
  }
}

/** Parts with so many revisions each; none is in two of them. */
function byRevisions(events: readonly EtcdEvent[], revisions: number): EtcdEvent[][] {
  const parts = Map.groupBy(events, ({ kv }) => kv.modRevision);
  const whole = [...parts.values()];
  return Array.from(
    { length: Math.ceil(whole.length / revisions) },
    (_, index) => whole.slice(index * revisions, (index + 1) * revisions).flat(),
  );
}

/** Parts of so many bytes; an event that is larger has one to itself. */
function byBytes(events: readonly EtcdEvent[], limit: number): EtcdEvent[][] {
  const parts: EtcdEvent[][] = [];
  let room = 0;
  for (const event of events) {
    const bytes = event.kv.key.length + event.kv.value.length;
    if (bytes > room) {
      parts.push([]);
      room = limit;
    }
    parts.at(-1)?.push(event);
    room -= bytes;
  }
  return parts;
}
