import { assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import { ClusterError, SeededRandom } from "../../../lib/base/core/mod.ts";
import { timetableOf } from "../../../lib/messaging/queues/timetable.ts";
import { LocalCluster } from "../../support/local_cluster.ts";

const [MINUTE, DAY] = [60_000, 86_400_000];

async function runsOf(cron: string, timeZone: string, from: number, to: number): Promise<string[]> {
  const timetable = await timetableOf({ queue: "q", cron, timeZone }, 0);
  const runs: string[] = [];
  for (let at = timetable(from); at !== null && at <= to; at = timetable(at)) runs.push(textOf(at));
  return runs;
}

function textOf(at: number): string {
  return new Date(at).toISOString().slice(5, 16);
}

Deno.test("a list of times runs once each when daylight saving starts and ends", async () => {
  const on = (day: string) =>
    runsOf("30 2,14 * * *", "Europe/Berlin", Date.parse(day), Date.parse(day) + DAY);
  assertEquals(await on("2027-03-28"), ["03-28T01:00", "03-28T12:30"]);
  assertEquals(await on("2027-10-31"), ["10-31T00:30", "10-31T13:30"]);
});

Deno.test("cron agrees with a minute-by-minute model around clock changes", async () => {
  const random = new SeededRandom(36);
  const pick = <T>(items: readonly T[]): T => items[Math.floor(random.next() * items.length)]!;
  const upTo = (end: number, step = 1) => Array.from({ length: end / step }, (_, n) => n * step);
  const minutes = { "0": [0], "30": [30], "15,45": [15, 45], "*/20": upTo(60, 20), "59": [59] };
  const hours = {
    ...{ "*": upTo(24), "0-23": upTo(24), "*/2": upTo(24, 2), "0": [0], "2": [2], "23": [23] },
    ...{ "1-3": [1, 2, 3], "2,14": [2, 14], "0,1,23": [0, 1, 23] },
  };
  const weekdays = { "*": upTo(7), "SUN": [0], "SAT": [6], "1-5": [1, 2, 3, 4, 5] };
  const zones = ["Europe/Berlin", "America/New_York", "Australia/Lord_Howe", "America/Santiago"];
  zones.push("America/Havana", "Pacific/Chatham", "Antarctica/Troll", "Africa/Casablanca");
  // Samoa skipped 30 December 2011.
  const starts = [...zones.map((zone) => `2027-01-01[${zone}]`), "2011-09-01[Pacific/Apia]"];
  for (const start of starts) {
    let change = Temporal.ZonedDateTime.from(start);
    for (let changes = 0; changes < 2; changes++) {
      change = change.getTimeZoneTransition("next")!;
      const clock = upTo(4 * DAY, MINUTE).map((ms) => {
        const { epochMilliseconds: at, offsetNanoseconds } = change.add({
          milliseconds: ms - 2 * DAY,
        });
        return { at, wall: at + offsetNanoseconds / 1e6 };
      });
      for (let round = 0; round < 12; round++) {
        const fields = [minutes, hours, weekdays].map((each) => pick(Object.entries(each)));
        const [minute, hour, weekday] = fields.map(([, values]) => values as number[]);
        const matches = (time: Date) =>
          minute!.includes(time.getUTCMinutes()) && hour!.includes(time.getUTCHours()) &&
          weekday!.includes(time.getUTCDay());
        let reached = clock[0]!.wall;
        const expected = clock.slice(1).filter(({ wall }) => {
          if (hour!.length === 24) return matches(new Date(wall));
          let isDue = false;
          while (reached < wall) isDue = matches(new Date(reached += MINUTE)) || isDue;
          return isDue;
        }).map(({ at }) => at);
        const cron = `${fields[0]![0]} ${fields[1]![0]} * * ${fields[2]![0]}`;
        const timeZone = change.timeZoneId;
        const runs = await runsOf(cron, timeZone, clock[0]!.at, clock.at(-1)!.at);
        assertEquals(runs, expected.map(textOf), `${cron} at ${change}`);
        // A new master may ask at any moment, also inside the repeated hour.
        const timetable = await timetableOf({ queue: "q", cron, timeZone }, 0);
        for (const ms of [-1, 0, ...upTo(8).map(() => (random.next() - 0.5) * DAY / 6)]) {
          const after = change.epochMilliseconds + Math.round(ms);
          const next = expected.find((at) => at > after);
          if (next !== undefined) assertEquals(timetable(after), next, `${cron} after ${after}`);
        }
      }
    }
  }
});

Deno.test("other cron dialects are read correctly or refused by name", async () => {
  await using cluster = new LocalCluster();
  const node = await cluster.found();
  await node.queue("q").create();
  const set = (cron: string) => node.schedule("s").set({ queue: "q", cron });
  // The first two runs after Friday, 1 January 2100.
  const read = {
    "0 0/12 * * *": "01-01T12:00 01-02T00:00",
    "5/40,7 3 2/20 JAN/3 *": "01-02T03:05 01-02T03:07",
    "0 0/5 14 * * ?": "01-01T14:00 01-01T14:05",
    "0 15 10 ? * MON-FRI": "01-01T10:15 01-04T10:15",
    "0 15 10 ? * FRI#3 2100/2": "01-15T10:15 02-19T10:15",
    "0 15 10 ? * FRIL": "01-29T10:15 02-26T10:15",
    "0 15 10 L * ?": "01-31T10:15 02-28T10:15",
    "0 0 9 2W,LW * ?": "01-01T09:00 01-29T09:00",
    "0 0 9 * * 1": "01-04T09:00 01-11T09:00",
    "0 0 9 ? * 0": "01-03T09:00 01-10T09:00",
    "0 9 ? * 7": "01-03T09:00 01-10T09:00",
    "0 9 2 * THU": "01-02T09:00 01-07T09:00",
    "0 0 9 1-7 * +MON": "01-04T09:00 02-01T09:00",
    // The dialects agree on these, or only one reading is plausible.
    "0 0 9 2,15 * THU": "01-02T09:00 01-07T09:00",
    "0 0 9 ? * 1-5": "01-01T09:00 01-04T09:00",
    "0 0 9 ? * 1-7": "01-01T09:00 01-02T09:00",
    "0 9 */1 * */1": "01-01T09:00 01-02T09:00",
    "0 9 1 ? *": "01-01T09:00 02-01T09:00",
    "0 0 9 * * ? ?": "01-01T09:00 01-02T09:00",
    "@weekly": "01-03T00:00 01-10T00:00",
  };
  const from = Date.parse("2100-01-01");
  for (const [cron, expected] of Object.entries(read)) {
    const runs = await runsOf((await set(cron)).cron!, "UTC", from, from + 60 * DAY);
    assertEquals(runs.slice(0, 2).join(" "), expected, cron);
  }
  assertEquals((await set("0 0/12 * * *")).cron, "0 0-23/12 * * *");
  const refused = {
    "0 0 12 ? * 2": "Quartz",
    "0 15 10 ? * 6L": "Quartz",
    "0 15 10 ? * 6#3 2100": "Quartz",
    "0 0 12 ? * L": "Quartz",
    "0 15 10 L-2 * ?": "Quartz",
    "0 12 * * ? *": "AWS",
    "0 18 ? * MON-FRI *": "AWS",
    "0 12 1 1 * 2100": "AWS",
    "cron(0 12 * * ? *)": "AWS",
    "rate(5 minutes)": "--every",
    "0 0 9 1-7 * MON": "Spring",
    "0 0 9 15-21 * FRI": "Spring",
    "0 9 */2 * MON": "Vixie",
    "0 9 */1 * MON": "Vixie",
    "0 9 * * 1/2": "weekdays",
    "H/15 * * * *": "Jenkins",
    "0 H(0-7) * * THU": "Jenkins",
    "0~30 * * * *": "OpenBSD",
    "? ? * * *": '"?"',
    "CRON_TZ=Asia/Tokyo 0 6 * * *": "--tz Asia/Tokyo",
    "TZ=UTC @daily": "--tz UTC",
    "@every 1h30m": "--every",
    "@reboot": "@reboot is not supported",
    "*-*-* 03:00:00": "systemd",
    "0 3 * *": "five fields",
    "0 24/2 * * *": "24",
    "0 0 30 2 *": "never occurs",
  };
  for (const [cron, words] of Object.entries(refused)) {
    const { code, message } = await assertRejects(() => set(cron), ClusterError, undefined, cron);
    assertEquals(code, "BAD_REQUEST");
    assertStringIncludes(message, words);
  }
});

Deno.test("an ambiguous expression that is already stored keeps its meaning", async () => {
  await using cluster = new LocalCluster();
  const node = await cluster.found();
  await node.queue("q").create();
  const options = { queue: "q", cron: "0 0 12 ? * 2" };
  // Members refuse the expression, but the master stores what they pass on.
  const request = { op: "schedule-set", name: "s", options };
  await node.call("muster.queue-master", { request }, { node: node.id });
  const { next } = await node.schedule("s").show();
  assertEquals(new Date(next!).getUTCDay(), 2);
});
