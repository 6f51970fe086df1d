import type { EtcdWatchResponse } from "../protocol/mod.ts";
import {
  type History,
  KeySpace,
  type Selector,
  type Version,
  versionOf,
} from "../../state/store/mod.ts";
import type { KeyNames, KeyRange } from "./key_names.ts";
import { WATCH_BUFFER_BYTES } from "./limits.ts";
import { keyEventOf } from "./values.ts";

/** Changes at once, unless one revision has more: as where the state is kept here. */
const EVENTS_AT_ONCE = 1_024;

/**
 * What one watch of etcd has told, until its reader takes it: each change once, in order, whole
 * revisions, whatever streams it came by.
 *
 * Invariant: every change from `position` to before `nextRevision` is in it, and no other.
 */
export class WatchFeed {
  /** Which keys. */
  readonly selector: Selector;
  /** The same, in etcd. */
  readonly range: { readonly key: Uint8Array; readonly rangeEnd?: Uint8Array };
  /** The revision that etcd has to go on from: all changes before it were heard. */
  nextRevision: number;
  /** The lowest revision that etcd still has, where `nextRevision` is older. */
  compacted: number | undefined;
  readonly #names: KeyNames;
  /** Where its reader goes on, and how many changes of that revision it has. */
  #position: { revision: number; skip: number };
  #versions: Version[] = [];
  #bytes = 0;
  /** The beginning of what comes in several messages. */
  #fragments: Version[] = [];

  /** @param skip how many changes of the revision `from` are known already. */
  constructor(names: KeyNames, selector: Selector, from: number, skip = 0) {
    this.#names = names;
    this.selector = selector;
    this.range = selector.key === undefined
      ? names.under(selector.prefix) satisfies KeyRange
      : { key: names.key(selector.key) };
    this.nextRevision = from;
    this.#position = { revision: from, skip };
  }

  /** What a question has to say to go on here. */
  get position(): Readonly<{ revision: number; skip: number }> {
    return this.#position;
  }

  /** Whether there is something to tell. */
  get isReady(): boolean {
    return this.#versions.length > 0 || this.compacted !== undefined;
  }

  /** Whether so much waits here that the rest is better read later. */
  get isFull(): boolean {
    return this.#bytes > WATCH_BUFFER_BYTES;
  }

  /** The watch begins anew at `nextRevision`, over another stream. */
  restart(): void {
    this.#fragments = [];
  }

  /** Takes what etcd says of this watch. */
  hear({ events, fragment, compactRevision, created, header }: EtcdWatchResponse): void {
    if (compactRevision > 0) {
      this.compacted = compactRevision;
      return;
    }
    for (const event of events) {
      const version = versionOf(keyEventOf(this.#names, event));
      // After a stream was lost, another endpoint may begin with what was heard.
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
      // Nothing happened up to there.
      this.nextRevision = header.revision + 1;
    }
  }

  /** Takes changes out: as many as an answer has room for. */
  take(): History {
    const { revision, skip } = this.#position;
    if (this.#versions.length === 0) {
      // Where some changes of a revision are known, the rest of them may be still to come.
      if (skip === 0) this.#position = { revision: this.nextRevision, skip: 0 };
      const { revision: nextRevision } = this.#position;
      return { events: [], nextRevision, skip };
    }
    const space = new KeySpace();
    space.fill(this.nextRevision - 1, revision, [], this.#versions);
    const history = space.history({ prefix: "" }, revision, EVENTS_AT_ONCE, skip);
    this.#position = { revision: history.nextRevision, skip: history.skip };
    this.#versions = this.#versions.filter(({ event }) => event.revision >= history.nextRevision);
    this.#bytes = this.#versions.reduce((sum, { bytes }) => sum + bytes, 0);
    return history;
  }
}
