import type { EtcdWatchResponse } from "../../../base/etcd_protocol/mod.ts";
import {
  type History,
  KeySpace,
  type Selector,
  type Version,
  versionOf,
} from "../../../cluster/state/store/mod.ts";
import type { KeyNames, KeyRange } from "./key_names.ts";
import { WATCH_BUFFER_BYTES } from "./limits.ts";
import { keyEventOf } from "./values.ts";

/** Events per reply, unless one revision has more, as with the embedded backend. */
const EVENTS_AT_ONCE = 1_024;

/**
 * Buffers one etcd watch's events until they are taken: each once, in order and in complete
 * revisions, across reconnections.
 *
 * Invariant: it holds exactly the changes from `position` up to but excluding `nextRevision`.
 */
export class WatchFeed {
  readonly selector: Selector;
  /** The selector as an etcd range. */
  readonly range: { readonly key: Uint8Array; readonly rangeEnd?: Uint8Array };
  /** The revision to resume etcd's watch from: all earlier changes were received. */
  nextRevision: number;
  /** etcd's lowest revision, if `nextRevision` was compacted. */
  compacted: number | undefined;
  readonly #names: KeyNames;
  /** The reader's next revision, and how many of its events the reader already has. */
  #position: { revision: number; skip: number };
  #versions: Version[] = [];
  #bytes = 0;
  /** The events so far of a fragmented response. */
  #fragments: Version[] = [];

  /** @param skip how many events of revision `from` the reader already has. */
  constructor(names: KeyNames, selector: Selector, from: number, skip = 0) {
    this.#names = names;
    this.selector = selector;
    this.range = selector.key === undefined
      ? names.under(selector.prefix) satisfies KeyRange
      : { key: names.key(selector.key) };
    this.nextRevision = from;
    this.#position = { revision: from, skip };
  }

  /** Where the reader's next poll resumes. */
  get position(): Readonly<{ revision: number; skip: number }> {
    return this.#position;
  }

  /** Whether there are events or an error to report. */
  get isReady(): boolean {
    return this.#versions.length > 0 || this.compacted !== undefined;
  }

  /** Whether the watch should pause until its reader catches up. */
  get isFull(): boolean {
    return this.#bytes > WATCH_BUFFER_BYTES;
  }

  /** Discards partial data when the watch restarts on a new stream. */
  restart(): void {
    this.#fragments = [];
  }

  /** Processes a response of this watch. */
  hear({ events, fragment, compactRevision, created, header }: EtcdWatchResponse): void {
    if (compactRevision > 0) {
      this.compacted = compactRevision;
      return;
    }
    for (const event of events) {
      const version = versionOf(keyEventOf(this.#names, event));
      // After a reconnection, another endpoint may repeat events.
      if (version.event.revision >= this.nextRevision) this.#fragments.push(version);
    }
    if (fragment) return;
    const last = this.#fragments.at(-1);
    if (last !== undefined) {
      for (const version of this.#fragments) {
        this.#versions.push(version);
        this.#bytes += version.bytes;
      }
      this.#fragments = [];
      this.nextRevision = last.event.revision + 1;
    } else if (events.length === 0 && !created && header.revision >= this.nextRevision) {
      // A progress notification: nothing changed up to that revision.
      this.nextRevision = header.revision + 1;
    }
  }

  /** Removes and returns as many events as fit one reply. */
  take(): History {
    const { revision, skip } = this.#position;
    if (this.#versions.length === 0) {
      // If a revision was partly delivered, the rest may still be on its way.
      if (skip === 0) this.#position = { revision: this.nextRevision, skip: 0 };
      const { revision: nextRevision } = this.#position;
      return { events: [], nextRevision, skip };
    }
    const space = new KeySpace();
    space.isEncoding = false;
    space.fill(this.nextRevision - 1, revision, [], this.#versions);
    const history = space.history({ prefix: "" }, revision, EVENTS_AT_ONCE, skip);
    this.#position = { revision: history.nextRevision, skip: history.skip };
    this.#versions = this.#versions.filter(({ event }) => event.revision >= history.nextRevision);
    this.#bytes = this.#versions.reduce((sum, { bytes }) => sum + bytes, 0);
    return history;
  }
}
