import { assert, assertEquals, assertMatch } from "@std/assert";
import { setImmediate } from "node:timers/promises";
import { FRAME_BYTES, randomBelow, SeededRandom } from "../../../lib/base/core/mod.ts";
import {
  APP_LOG_LEAST_BYTES,
  LOG_RETRY_MS,
  LOG_SPARE_BYTES,
  type LogFilter,
  type LogRetention,
  type StoredLine,
} from "../../../lib/hosting/logs/mod.ts";
import { type LoggingNode, MemberLogs } from "../../../lib/hosting/logs/store/mod.ts";
import { MemoryFileSystem } from "../apps/files/memory_file_system.ts";
import { ManualClock } from "../../support/manual_clock.ts";

const HOUR_MS = 3_600_000;

/** One member's logs, on a disk in memory. */
class Member {
  readonly clock = Object.assign(new ManualClock(), { time: 1_769_850_000_000 });
  readonly disk = new MemoryFileSystem(this.clock);
  readonly warnings: unknown[] = [];
  logs!: MemberLogs;

  /** Starts the node, or restarts it. */
  async start(retention: Partial<LogRetention> = {}): Promise<this> {
    await this.logs?.stop();
    const events = { listen: () => () => {}, emit: (event: unknown) => this.warnings.push(event) };
    const node = { events, ports: { clock: this.clock } } as unknown as LoggingNode;
    this.logs = new MemberLogs(
      node,
      { files: this.disk, data: this.disk.resolve("/d") },
      retention,
    );
    await this.logs.load();
    return this;
  }

  async pass(ms = LOG_RETRY_MS): Promise<void> {
    this.clock.advance(this.clock.time + ms);
    await setImmediate();
  }

  say(text: string, app = "shop"): void {
    this.logs.add({ app, source: "web", text });
  }

  /** Prints numbered lines of 8 kB. */
  flood(count: number): void {
    for (let line = 0; line < count; line++) this.say(`${line}`.padEnd(8_000));
  }

  get paths(): string[] {
    return [...this.disk.inodes.keys()].filter((path) => path.startsWith("/d/logs/shop/"));
  }

  /** All matches, oldest first. Both directions must give the same. */
  async search(filter: Partial<LogFilter> = {}, lines = 1_000): Promise<string[]> {
    const request = { app: "shop", ...filter, lines };
    const { end } = await this.logs.read(request);
    const found = { after: [] as StoredLine[], before: [] as StoredLine[] };
    for (const [cursor, from, to] of [["after", 0, end], ["before", end, 0]] as const) {
      for (let at = from; at !== to;) {
        const page = await this.logs.read({ ...request, [cursor]: at });
        assert(page.next !== at);
        found[cursor].push(...page.lines);
        at = page.next;
      }
    }
    assertEquals(found.before.map(({ seq }) => seq).reverse(), found.after.map(({ seq }) => seq));
    return found.after.map(({ text }) => text);
  }
}

Deno.test("a search equals a filter of all lines, across restarts, torn files and full disks", async () => {
  const words = ["web", "Error", "error", "É", "é", "\\", "n", "\n", "\t", ".*", "2026", "😀", ""];
  for (let seed = 1; seed <= 6; seed++) {
    const random = new SeededRandom(seed);
    const pick = <T>(...choices: T[]) => choices[randomBelow(random, choices.length)] as T;
    const member = await new Member().start();
    const written = [];
    for (let count = 0; count < 300; count++) {
      const text = pick(...words) + pick(...words) + "x".repeat(pick(0, 1, 8_000));
      const line = {
        source: pick("web", "cobweb"),
        worker: pick(0, 1),
        run: pick("1", "11"),
        text,
      };
      member.logs.add({ app: "shop", ...line });
      written.push({ ...line, at: member.clock.time });
      const event = randomBelow(random, 100);
      if (event < 10) await member.pass(pick(1, 60, 1_000, HOUR_MS, -500));
      else if (event < 13) member.disk.freeBytes = pick(0, Infinity);
      else if (event === 13) {
        member.disk.freeBytes = Infinity;
        await member.logs.stop();
        const last = member.paths.at(-1)!;
        member.disk.put(last, member.disk.text(last) + pick("", "2026-01-31T09", "\0".repeat(1e5)));
        await member.start();
      }
    }
    for (let count = 0; count < 15; count++) {
      const maybe = <T>(value: T) => pick(value, undefined, undefined);
      const filter = {
        ...{ grep: pick(...words) + pick("", "", "n"), ignoreCase: maybe(true) },
        ...{ since: maybe(pick(...written).at), until: maybe(pick(...written).at) },
        ...{ program: maybe("web"), worker: maybe(0), run: maybe("1") },
      };
      const fold = (text: string) => filter.ignoreCase ? text.toLowerCase() : text;
      const expected = written.filter(({ text, at, source, worker, run }) =>
        at >= (filter.since ?? at) && at <= (filter.until ?? at) && run === (filter.run ?? run) &&
        source === (filter.program ?? source) && worker === (filter.worker ?? worker) &&
        fold(text).includes(fold(filter.grep))
      ).map(({ text }) => text);
      const found = await member.search(filter, pick(3, 1_000));
      assertEquals(found, expected, `seed ${seed}: ${JSON.stringify(filter)}`);
    }
  }
});

Deno.test("a log is bounded by size and age, and displaces no other application's", async () => {
  const member = await new Member().start({ bytes: APP_LOG_LEAST_BYTES, ageMs: HOUR_MS });
  member.say("quiet", "blog");
  member.say("first");
  const { end } = await member.logs.read({ app: "shop" });
  member.flood(300);
  await member.pass();
  await member.pass();
  const bytes = member.paths.reduce((sum, path) => sum + member.disk.info(path)!.size, 0);
  assert(bytes <= APP_LOG_LEAST_BYTES && bytes > APP_LOG_LEAST_BYTES * 3 / 4, `${bytes}`);
  assertEquals(Number((await member.search()).at(-1)), 299);
  assertEquals(await member.search({ app: "blog" }), ["quiet"]);
  const overtaken = await member.logs.read({ app: "shop", after: end });
  assertMatch(overtaken.lines[0]!.text, /lines are missing/);
  await member.pass(2 * HOUR_MS);
  assertEquals([await member.disk.list("/d/logs"), member.clock.due], [[], []]);
});

Deno.test("on a full, failing or hanging disk, each line is kept or counted", async () => {
  for (const fault of ["full", "failing", "slow"]) {
    const member = await new Member().start();
    const { disk } = member;
    const write = disk.writeAt.bind(disk);
    const repaired = Promise.withResolvers<void>();
    if (fault === "full") disk.freeBytes = LOG_SPARE_BYTES - 1;
    else if (fault === "failing") disk.writeAt = () => Promise.reject(new Error("It is failing"));
    else disk.writeAt = (...args) => repaired.promise.then(() => write(...args));
    member.say("first");
    await member.pass();
    member.flood(600);
    await member.pass();
    const inMemory = await member.search();
    assertEquals([member.paths, member.warnings.length], [[], fault === "slow" ? 0 : 1]);
    const [note = ""] = await member.search({ grep: "absent" });
    assertMatch(note, new RegExp(`lines were dropped: .*${fault}`));
    assertEquals([parseInt(note) + inMemory.length - 1, Number(inMemory.at(-1))], [601, 599]);

    Object.assign(disk, { freeBytes: Infinity, writeAt: write });
    repaired.resolve();
    await member.pass();
    assertEquals(await (await member.start()).search(), inMemory);
  }
});

Deno.test("a log goes on after its files were deleted or emptied", async () => {
  for (const isDeleted of [true, false]) {
    const member = await new Member().start();
    member.say("old");
    await member.pass();
    if (isDeleted) await member.disk.remove("/d/logs");
    else member.disk.put(member.paths[0]!, "");
    member.say("new");
    await member.pass();
    assertEquals([await member.search(), member.warnings], [["new"], []]);
    // A write at the old position would leave a hole in front of the line.
    assertEquals(member.paths.length, isDeleted ? 1 : 2);
  }
});

Deno.test("a page fits a frame, and the last lines take one read however long the log", async () => {
  const member = await new Member().start();
  for (let line = 0; line < 5_000; line++) member.say("\0".repeat(100));
  await member.start();
  const page = await member.logs.read({ app: "shop", after: 0 });
  assert(JSON.stringify(page).length < FRAME_BYTES);
  const read = member.disk.readAt.bind(member.disk);
  const reads: number[] = [];
  member.disk.readAt = (path, at, into) => (reads.push(into.length), read(path, at, into));
  const { lines } = await member.logs.read({ app: "shop", before: page.end, lines: 100 });
  assertEquals([lines.length, reads], [100, [65_536]]);
});
