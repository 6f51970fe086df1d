import type { DrainView } from "../../../hosting/apps/protocol/mod.ts";
import {
  ClusterError,
  formatAge,
  legibleLine,
  type Millis,
  sleep,
} from "../../../base/core/mod.ts";
import { MASTER_OUTAGE_MS } from "../../../hosting/procedures/mod.ts";
import { CLUSTER_FLAG, JSON_FLAG, TIMEOUT_FLAG, timeoutOf } from "../../arguments/flag_values.ts";
import type { Command } from "../../command.ts";
import type { CommandContext } from "../../context.ts";
import { EXIT } from "../../exit_code.ts";
import { jsonLine } from "../../terminal/mod.ts";
import type { AppClient } from "./app_client.ts";
import { AppSession } from "./app_session.ts";
import { DRAIN_CHECK_MS } from "./limits.ts";

/** `muster drain`: moves applications' programs off a member. */
export const drainCommand: Command = {
  name: "drain",
  summary: "move the programs of applications off a member",
  usage: ["drain NODE [--undo]"],
  flags: [
    { name: "undo", summary: "let the member run programs again" },
    CLUSTER_FLAG,
    JSON_FLAG,
    { ...TIMEOUT_FLAG, summary: "stop waiting after this long; the drain goes on (no limit)" },
  ],
  details: "Each replica stops once its replacement is ready, and a singleton stops before it " +
    "starts elsewhere. Other programs stop if another member runs them. No new cron run starts " +
    "there. The member keeps its vote, and stays drained across restarts until --undo.\n" +
    'An application with "standby" stops briefly, and starts on its standby with all its ' +
    "writes. Its requests wait meanwhile.\n" +
    "What cannot move is named and keeps running; the exit code is then 1.",
  examples: [
    ["muster drain web2", "before maintenance"],
    ["muster drain web2 --undo", "afterwards; replicas and volumes do not move back"],
  ],
  arguments: [1, 1],
  async run(args, context) {
    const node = args.positionals[0] as string;
    await using session = await AppSession.open(args, context);
    const view = args.isOn("undo")
      ? await session.ask({ op: "drain", node, undo: true })
      : await drainMember(session, context, node, (line) => session.say(line), {
        limitMs: timeoutOf(args),
      });
    const { name, isDrained, stuck } = view;
    if (args.isOn("json")) context.output.out(jsonLine(view));
    const except = stuck.length === 0 ? "" : ", except for what cannot move";
    session.say(
      isDrained
        ? `${name} is drained${except}; to end that, run muster drain ${name} --undo`
        : `${name} can run programs again`,
    );
    return stuck.length === 0 ? EXIT.done : EXIT.failed;
  },
};

/** How to drain a member. */
export interface DrainOptions {
  /** How long to wait. The drain goes on afterwards. */
  readonly limitMs?: Millis | undefined;
  /** Whether the member keeps the sites that it cannot forward. */
  readonly keepSites?: boolean;
}

/** Drains a member, and prints its progress until nothing more can move. */
export async function drainMember(
  session: AppClient,
  context: CommandContext,
  node: string,
  print: (line: string) => void,
  { limitMs = Infinity, keepSites = false }: DrainOptions = {},
): Promise<DrainView> {
  const { clock } = context.ports();
  const endAt = clock.now() + limitMs;
  let view = await session.ask({ op: "drain", node, keepSites });
  const { id, name } = view;
  const said = new Map<string, string>();
  while (view.moving.length > 0) {
    if (clock.now() >= endAt) {
      const reason = `Timed out after ${formatAge(limitMs)}; the drain of ${name} goes on`;
      throw new ClusterError("TIMEOUT", reason);
    }
    await sleep(clock, DRAIN_CHECK_MS);
    const timeoutMs = Math.min(MASTER_OUTAGE_MS, limitMs);
    view = await session.ask({ op: "drain-status", node: id }, timeoutMs);
    for (const { program, reason } of view.moving) {
      if (said.get(program) !== reason) print(legibleLine(`${program}: ${reason}`));
      said.set(program, reason);
    }
  }
  if (!view.isDrained) throw new ClusterError("CANCELLED", `The drain of ${name} was undone`);
  for (const { program, reason } of view.stuck) {
    print(legibleLine(`${program} cannot move: ${reason}`));
  }
  return view;
}
