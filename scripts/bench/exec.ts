/**
 * `muster exec APP -- true` beside `muster members`, on three secured members. The nodes and the
 * command run as installed, and the command's start is included.
 *
 * @module
 */
import { DeployedShop } from "../../tests/prove/support/deployed_shop.ts";
import { median } from "./statistics.ts";
import { layOut, whole } from "./table.ts";

const COMMANDS = [
  "members",
  "exec shop -- true",
  "exec shop --node n1 -- true",
  "exec shop -t -- true",
];

/** The median milliseconds of each command. */
export type ExecTimes = Readonly<Record<string, number>>;

/** Runs the commands in turn, five times in each round. */
export async function measureExec(rounds: number): Promise<ExecTimes> {
  await using shop = await DeployedShop.prepare();
  await shop.deploy({
    parrot: { command: ["cat"], protocol: "plain", minHealthyMs: 0, allow: ["see"] },
    report: { command: ["true"], cron: "@yearly" },
  });
  const samples = new Map(COMMANDS.map((command): [string, number[]] => [command, []]));
  for (let turn = 0; turn < 5 * rounds; turn++) {
    for (const [command, times] of samples) {
      const startedAt = performance.now();
      await shop.muster(...command.split(" "));
      times.push(performance.now() - startedAt);
    }
  }
  return Object.fromEntries([...samples].map(([command, times]) => [command, median(times)]));
}

/** The results as text. */
export function execTable(times: ExecTimes): string {
  const rows = Object.entries(times)
    .map(([command, ms]) => [command, whole(ms), whole(ms - (times["members"] ?? 0))]);
  return layOut([["command", "ms", "more than members"], ...rows]);
}
