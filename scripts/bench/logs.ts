/**
 * Searches of 100 MB of stored logs on each of three members, beside `grep -F` over the same files.
 * The nodes and the command run as installed, and the command's start is included.
 *
 * @module
 */
import { LOG_FILE_BYTES } from "../../lib/hosting/logs/mod.ts";
import { formatLine } from "../../lib/hosting/logs/store/line_format.ts";
import { installedCommand, installedMain } from "../package/installed.ts";
import { type Member, start, underWrites } from "./deploy.ts";
import { median } from "./statistics.ts";
import { layOut, whole } from "./table.ts";

const MEMBERS = ["ada", "bob", "cy"];
/** One line in 100,000 has them. Each line has the first letter of the second several times. */
const RARE = ["NoMethodError", "timed out"];
/** The last is in one line in 89, so that sending and printing count too. */
const NEEDLES = [...RARE, "in 88ms"];
const RARE_LINES = 100_000;

/** What was measured. Times are medians. */
export interface LogsResult {
  readonly searches: readonly { needle: string; lines: number; musterMs: number; grepMs: number }[];
  /** The most that a member's resident memory grew during all searches. */
  readonly grownBytes: number;
  /** The slowest of one client's key writes meanwhile, one every 10 ms. */
  readonly slowestWriteMs: number;
  /** For the last 100 lines of 100 MB on each member. */
  readonly largeTailMs: number;
  /** The same of 1 MB. */
  readonly smallTailMs: number;
}

/** Repeats each command `rounds` times, in turn with its counterpart. */
export async function measureLogs(rounds: number): Promise<LogsResult> {
  await using stack = new AsyncDisposableStack();
  const top = Deno.makeTempDirSync({ prefix: "muster-logs-" });
  stack.defer(() => Deno.remove(top, { recursive: true }));
  const muster = installedCommand(await installedMain());
  const members: Member[] = [];
  for (const name of MEMBERS) {
    writeLog(`${top}/${name}/logs/large`, 100e6);
    writeLog(`${top}/${name}/logs/small`, 1e6);
  }
  await timed(["sync"], 0);
  for (const name of MEMBERS) {
    members.push(await start(stack, top, name, members[0]?.address, muster));
  }
  const logs = [...muster, "logs", "--clusterip", members[0]?.address as string];
  const directories = MEMBERS.map((name) => `${top}/${name}/logs/large`);
  const matches = new Map<string, number>();
  for (const needle of NEEDLES) {
    const args = ["-rF", needle, ...directories];
    matches.set(needle, linesIn((await new Deno.Command("grep", { args }).output()).stdout));
  }
  const search = (needle: string) =>
    timed([...logs, "large", "--grep", needle], matches.get(needle) as number);
  const tail = (app: string) => timed([...logs, app, "--lines", "100"], 100);
  const inTurn = async (...commands: (() => Promise<number>)[]) => {
    const samples = commands.map((): number[] => []);
    for (let round = 0; round < rounds; round++) {
      for (const [at, command] of commands.entries()) samples[at]?.push(await command());
    }
    return samples.map(median) as [number, number];
  };
  const { grownBytes, slowestWriteMs } = await underWrites(members, async () => {
    await inTurn(...NEEDLES.map((needle) => () => search(needle)));
    return 0;
  });
  const searches = [];
  for (const needle of NEEDLES) {
    const grep = () =>
      timed(["grep", "-rF", needle, ...directories], matches.get(needle) as number);
    const [musterMs, grepMs] = await inTurn(() => search(needle), grep);
    searches.push({ needle, lines: matches.get(needle) as number, musterMs, grepMs });
  }
  const [largeTailMs, smallTailMs] = await inTurn(() => tail("large"), () => tail("small"));
  return { searches, grownBytes, slowestWriteMs, largeTailMs, smallTailMs };
}

/** The results as text. */
export function logsTable(result: LogsResult): string {
  return layOut([
    ["search of 3 x 100 MB", "lines", "muster ms", "grep -F ms", "ratio"],
    ...result.searches.map(({ needle, lines, musterMs, grepMs }) => [
      needle,
      whole(lines),
      whole(musterMs),
      whole(grepMs),
      (musterMs / grepMs).toFixed(1),
    ]),
  ]) + `\nlargest growth of a member: ${whole(result.grownBytes / 1e6)} MB` +
    `\nslowest key write: ${whole(result.slowestWriteMs)} ms` +
    `\nlast 100 lines: ${whole(result.largeTailMs)} ms of 100 MB, ` +
    `${whole(result.smallTailMs)} ms of 1 MB`;
}

/** Writes a web application's log, a line every 10 ms until now. */
function writeLog(directory: string, bytes: number): void {
  Deno.mkdirSync(directory, { recursive: true });
  let [at, lines, rare] = [Date.now() - bytes / 10, 0, 0];
  for (let position = 0; position < bytes;) {
    const path = `${directory}/${String(position).padStart(16, "0")}-${at}.log`;
    let file = "";
    while (file.length < Math.min(LOG_FILE_BYTES, bytes - position)) {
      const isRare = ++lines % RARE_LINES === 0;
      const text = isRare
        ? `${RARE.join(": ")} in request ${++rare}`
        : `Started GET "/projects/${lines % 977}/issues/${lines}" for 10.0.${lines % 251}.7, ` +
          `completed 200 OK in ${lines % 89}ms`;
      const line = { source: "web", worker: 1 + lines % 4, text };
      file += formatLine(new Date(at += 10).toISOString(), line, text);
    }
    Deno.writeTextFileSync(path, file);
    position += file.length;
  }
}

function linesIn(output: Uint8Array): number {
  return output.filter((byte) => byte === 0x0a).length;
}

/** Runs a command that must print so many lines, and returns its milliseconds. */
async function timed([command = "", ...args]: readonly string[], lines: number): Promise<number> {
  const startedAt = performance.now();
  const { success, stdout } = await new Deno.Command(command, { args, stderr: "inherit" }).output();
  const ms = performance.now() - startedAt;
  const printed = linesIn(stdout);
  if (success && printed === lines) return ms;
  throw new Error(`${args.join(" ")} printed ${printed} lines, not ${lines}`);
}
