import {
  askEach,
  type AskedMember,
  type SilentMember,
  type SurveyAccess,
} from "../../../messaging/client/surveys/mod.ts";
import {
  ACCESS_CODES,
  type Clock,
  ClusterError,
  findMember,
  isLive,
  RESERVED_TAG_PREFIX,
  sleep,
} from "../../../base/core/mod.ts";
import { type MemberView, readMembersView } from "../../../base/wire/mod.ts";
import { LOG_GATHER_MS, LOG_MEMBERS_MS, LOG_PAGE_LINES, LOG_POLL_MS } from "../limits.ts";
import { type LogFilter, LOGS_SERVICE } from "../protocol/mod.ts";
import { askPage, type FoundLine, pagesOf } from "./member_log.ts";

/** Where a {@linkcode LogSearch} looks, and who hears of members that fail. */
export interface SearchOptions {
  /** The only member to ask. */
  readonly node?: string | undefined;
  /** Members that have just failed to answer, and are not waited for again. */
  readonly silent?: readonly SilentMember[];
  /** Ends the search. */
  readonly signal?: AbortSignal;
  /** Called when a member stops answering, while lines are being followed. */
  readonly onSilent?: (silent: SilentMember) => void;
}

/** One application's log on one member. */
interface Source {
  readonly app: string;
  readonly member: AskedMember;
  /** The position after its lines at the start of the search, or after those followed since. */
  end: number;
  isKnown: boolean;
}

/** One search of an application's log, or of several, on all members. */
export class LogSearch {
  readonly #access: SurveyAccess;
  readonly #clock: Clock;
  readonly #filter: LogFilter;
  readonly #options: SearchOptions;
  /** By `keyOf`. */
  readonly #sources = new Map<string, Source>();
  /** By member name. */
  readonly #silent = new Map<string, SilentMember>();
  /** The applications that `follow` reads. */
  #apps: readonly string[];

  private constructor(
    access: SurveyAccess,
    clock: Clock,
    filter: LogFilter,
    options: SearchOptions,
  ) {
    this.#access = access;
    this.#clock = clock;
    this.#filter = filter;
    this.#options = options;
    this.#apps = [filter.app];
  }

  /**
   * Asks each member where its log ends, so that a search ends however much is written meanwhile.
   *
   * @throws {ClusterError} `BAD_REQUEST`, `UNKNOWN_MEMBER`, or the refusal of the caller's token.
   */
  static async open(
    access: SurveyAccess,
    clock: Clock,
    filter: LogFilter,
    options: SearchOptions = {},
  ): Promise<LogSearch> {
    const search = new LogSearch(access, clock, LOGS_SERVICE.parse(filter), options);
    const members = await search.#members();
    const { answers, silent } = await askEach(access, members, async (member, timeoutMs) => {
      if (!isLive(member.state)) {
        throw new ClusterError("UNREACHABLE", `Its state is "${member.state}"`);
      }
      const failed = options.silent?.find((each) => each.member.id === member.id);
      if (failed !== undefined) throw failed.error;
      return await askPage(access, member, { app: filter.app }, timeoutMs);
    });
    // One member's refusal must not hide the others' lines.
    const refusal = silent.find(({ error }) =>
      [...ACCESS_CODES].some((code) => code === error.code)
    );
    if (refusal !== undefined && answers.length === 0) throw refusal.error;
    for (const { member, answer: { end, isKnown } } of answers) {
      search.#sources.set(keyOf(filter.app, member), { app: filter.app, member, end, isKnown });
    }
    for (const each of silent) search.#silent.set(each.member.name, each);
    return search;
  }

  /** Adds the logs of another search, which has the same filter but for its application. */
  include(other: LogSearch): void {
    this.#apps = [...this.#apps, ...other.#apps];
    for (const [key, source] of other.#sources) this.#sources.set(key, source);
    for (const [name, silent] of other.#silent) this.#silent.set(name, silent);
  }

  /** Changes which applications are followed. A new one is read from when `follow` began. */
  followApps(apps: readonly string[]): void {
    this.#apps = apps;
  }

  /** The members that have a log of the application. */
  get members(): AskedMember[] {
    const known = [...this.#sources.values()].filter(({ isKnown }) => isKnown);
    return [...new Map(known.map(({ member }) => [member.name, member])).values()];
  }

  /** The members whose lines are missing, wholly or in part. */
  get silent(): SilentMember[] {
    return [...this.#silent.values()];
  }

  /** All matching lines, oldest first, in batches. */
  all(): AsyncGenerator<FoundLine[]> {
    return this.#merged(this.#filter, true);
  }

  /** The newest `count` matching lines before the newest `skip`, oldest first. */
  async last(count: number, skip = 0): Promise<FoundLine[]> {
    const lines: FoundLine[] = [];
    if (count === 0) return lines;
    for await (const batch of this.#merged(this.#filter, false, count + skip)) {
      for (const line of batch) if (skip-- <= 0) lines.push(line);
    }
    return lines.reverse();
  }

  /** Whether the application, or its program, has any line, whatever the other filters. */
  async hasLog(): Promise<boolean> {
    const { app, program } = this.#filter;
    if (program === undefined) return this.members.length > 0;
    return !(await this.#merged({ app, program }, false, 1).next()).done;
  }

  /** The lines written since the search began, until `signal` aborts. Members may come and go. */
  async *follow(signal: AbortSignal): AsyncGenerator<FoundLine[]> {
    const startedAt = Math.floor(this.#clock.wallTime());
    const since = Math.max(this.#filter.since ?? 0, startedAt);
    const late = new Set<string>();
    const asking = new Set<string>();
    let arrived: FoundLine[] = [];
    let followed: string[] = [];
    let isBehind = false;
    let woken = new AbortController();
    const ask = async (source: Source) => {
      const { app, member, end: after } = source;
      const key = keyOf(app, member);
      const request = { ...this.#filter, app, ...late.has(key) && { since }, after };
      asking.add(key);
      try {
        // A member that was silent answers at once, to show that it is back.
        const waitMs = this.#silent.has(member.name) ? 0 : LOG_POLL_MS;
        const timeoutMs = waitMs + this.#access.timeoutMs;
        const page = await askPage(this.#access, member, { ...request, waitMs }, timeoutMs, signal);
        this.#silent.delete(member.name);
        source.end = page.next;
        isBehind ||= page.next > after && page.next < page.end;
        arrived.push(...page.lines);
        source.isKnown ||= page.isKnown;
        // A member that stores no logs does not wait.
        if (!page.isKnown) await sleep(this.#clock, LOG_MEMBERS_MS, signal);
      } catch (thrown) {
        this.#fail(member, ClusterError.from(thrown), this.#options.onSilent);
        await sleep(this.#clock, LOG_MEMBERS_MS, signal);
      }
      asking.delete(key);
      woken.abort();
    };
    for (let lookAt = this.#clock.now(); !signal.aborted;) {
      if (this.#clock.now() >= lookAt) {
        followed = await this.#refreshSources(late);
        lookAt = this.#clock.now() + LOG_MEMBERS_MS;
      }
      woken = new AbortController();
      if (arrived.length === 0) {
        for (const key of followed) {
          if (!asking.has(key)) void ask(this.#sources.get(key) as Source);
        }
        await sleep(this.#clock, LOG_MEMBERS_MS, woken.signal, signal);
        if (!isBehind) await sleep(this.#clock, LOG_GATHER_MS, signal);
      }
      const lines = arrived.sort((a, b) => a.at - b.at);
      [arrived, isBehind] = [[], false];
      if (lines.length > 0) yield lines;
    }
  }

  /** Returns the keys of the sources to follow, and adds those of new ones to `late`. */
  async #refreshSources(late: Set<string>): Promise<string[]> {
    const keys: string[] = [];
    for (const { id, name } of await this.#members()) {
      const member = { id, name };
      for (const app of this.#apps) {
        const key = keyOf(app, member);
        const source = this.#sources.get(key);
        keys.push(key);
        if (source === undefined) late.add(key);
        if (source?.member.id === id) continue;
        this.#sources.set(key, { app, end: 0, isKnown: false, ...source, member });
      }
    }
    return keys;
  }

  /** A member that accepts deploys counts until it is removed, since its disk may hold lines. */
  async #members(): Promise<MemberView[]> {
    const { members } = readMembersView(await this.#access.ask({ type: "members" }));
    if (this.#options.node !== undefined) return [findMember(members, this.#options.node)];
    const living = members.filter(({ state }) => isLive(state));
    const down = members.filter((member) =>
      !isLive(member.state) && deploys(member) && !member.removed &&
      !living.some(({ name }) => name === member.name)
    );
    return [...living, ...down];
  }

  /** Merges the members' pages by time, holding one page of each. */
  async *#merged(
    filter: LogFilter,
    isForward: boolean,
    most = Infinity,
  ): AsyncGenerator<FoundLine[]> {
    const { signal } = this.#options;
    const heads = [...this.#sources.values()].filter(({ isKnown }) => isKnown).map(
      ({ app, member, end }) => {
        const ask = (cursor: object) => {
          const request = { ...filter, app, ...cursor, lines: Math.min(most, LOG_PAGE_LINES) };
          return askPage(this.#access, member, request, this.#access.timeoutMs, signal);
        };
        const pages = pagesOf(this.#clock, ask, end, isForward);
        return { member, pages, page: [] as readonly FoundLine[], index: 0 };
      },
    );
    type Head = typeof heads[number];
    const refill = async (head: Head) => {
      const next = await head.pages.next().catch((error) => this.#fail(head.member, error));
      [head.page, head.index] = [next?.value ?? [], 0];
    };
    const timeOf = ({ page, index }: Head) => page[index]?.at as number;
    await Promise.all(heads.map(refill));
    for (let batch: FoundLine[] = [], left = most; left > 0;) {
      let first: Head | undefined;
      for (const head of heads) {
        if (head.page.length === 0) continue;
        // Backwards, ties go the other way, so that both directions give one order.
        if (first === undefined || timeOf(head) < timeOf(first) === isForward) first = head;
      }
      if (first === undefined) return;
      batch.push(first.page[first.index++] as FoundLine);
      if (--left > 0 && first.index < first.page.length) continue;
      yield batch;
      batch = [];
      if (left > 0) await refill(first);
    }
  }

  #fail(member: AskedMember, thrown: unknown, tell?: SearchOptions["onSilent"]): undefined {
    if (this.#options.signal?.aborted || this.#silent.has(member.name)) return;
    const silent = { member, error: ClusterError.from(thrown) };
    this.#silent.set(member.name, silent);
    tell?.(silent);
  }
}

/** A member that restarts may get a new ID, but keeps its name and its logs. */
function keyOf(app: string, { name }: AskedMember): string {
  return `${app} ${name}`;
}

function deploys({ tags }: MemberView): boolean {
  return `${RESERVED_TAG_PREFIX}deploys` in tags;
}
