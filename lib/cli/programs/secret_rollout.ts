/** Sends requests about secrets, and follows the rollout that restarts the programs using them. */
import { ClusterError, type Json, retry } from "../../base/core/mod.ts";
import { Doubt } from "../../cluster/state/access/mod.ts";
import {
  SECRET_REQUEST_MS,
  SECRETS_SERVICE,
  type SecretsReply,
  type SecretsRequest,
  type SecretsSet,
} from "../../hosting/secrets/mod.ts";
import { askSecured } from "../access/security_request.ts";
import { ELECTION_CODES } from "../access/through_election.ts";
import { targetOf } from "../access/with_client.ts";
import { timeoutOf } from "../arguments/flag_values.ts";
import type { ParsedArguments } from "../arguments/flags.ts";
import type { CommandContext } from "../context.ts";
import { ELECTION_RETRY_MS, ROLL_UNSEEN_MS } from "../limits.ts";
import { sanitize } from "../terminal/mod.ts";
import { briefView, warningLine } from "./app_warnings.ts";
import { keptOverrides } from "./overrides.ts";

/** Errors after which the master, or the next one, can still report on a rollout. */
const TRANSIENT_CODES: ReadonlySet<string> = new Set([...ELECTION_CODES, "NO_CLUSTER", "TIMEOUT"]);

/**
 * Waits for the rollout that a change of secrets has started, if any.
 *
 * @param set the master's reply to the change.
 * @param outcome ends the message "APP now runs …", such as "with the new value".
 * @returns the fields to add to the `--json` output.
 */
export async function rollSecrets(
  args: ParsedArguments,
  context: CommandContext,
  app: string,
  set: SecretsSet,
  outcome: string,
): Promise<object> {
  const say = (line: string) => {
    if (!args.isOn("json")) context.output.out(sanitize(line));
  };
  // `set.rolling` names the secrets whose new values are being rolled out.
  const view = set.rolling.length > 0 ? await briefView(args, context, app) : undefined;
  // A held application was restored from a backup, and does not start until `muster resume`.
  if (view?.isHeld) {
    say(`${app} is held, and will start ${outcome}`);
    return { isRolledOut: false };
  }
  if (set.rolling.length > 0) say(`replacing the programs that use ${set.rolling.join(", ")}`);
  const warnings = view?.warnings ?? [];
  warnings.map(warningLine).forEach(say);
  const shouldWait = set.rolling.length > 0 && !args.isOn("detach");
  // `behind` names the members that have missed the rollout.
  const { behind = [] } = shouldWait ? await awaitRollout(args, context, app, set) : set;
  // An override is a `muster stop` or `muster scale` that is still in effect after the rollout.
  const { overrides = [], lines = [] } = shouldWait ? await keptOverrides(args, context, app) : {};
  lines.forEach(say);
  if (behind.length > 0 && !args.isOn("detach")) {
    throw new ClusterError(
      "UNAVAILABLE",
      `The change is live, but ${behind.join(", ")} may still run with the previous value. Keep ` +
        `that valid until muster releases ${app} shows every member as current`,
      { details: { behind } },
    );
  }
  if (shouldWait) say(`${app} now runs ${outcome}`);
  return {
    isRolledOut: shouldWait,
    ...overrides.length > 0 && { overrides },
    ...warnings.length > 0 && { warnings },
  };
}

/** Follows a rollout, also across a failover. */
async function awaitRollout(
  args: ParsedArguments,
  context: CommandContext,
  app: string,
  set: SecretsSet,
): Promise<Pick<SecretsSet, "behind">> {
  const { clock } = context.ports();
  const versions = Object.fromEntries(
    Object.entries(set.versions).filter(([name]) => set.rolling.includes(name)),
  );
  const deadline = clock.now() + (timeoutOf(args) ?? Infinity);
  const shouldRetry = (error: unknown) => TRANSIENT_CODES.has(ClusterError.from(error).code);
  const poll = () =>
    askSecrets(args, context, { op: "rolled", app, versions }, deadline - clock.now());
  try {
    while (true) {
      const giveUpAt = Math.min(deadline, clock.now() + ROLL_UNSEEN_MS);
      const reply = await retry(clock, poll, { pauseMs: ELECTION_RETRY_MS, giveUpAt, shouldRetry });
      if (reply.isLive) return reply;
    }
  } catch (thrown) {
    const { code, message, details = {} } = ClusterError.from(thrown);
    // Drop `outcome: "unknown"`, or the printed error would add that the operation may have taken
    // effect. The change is known to be stored.
    const { outcome: _outcome, ...shown } = details;
    const what = shouldRetry(thrown)
      ? "The change is stored, but the result of its rollout is unknown (see muster secret list)"
      : `The change is stored but not live; ${app} keeps the previous value, also after a restart`;
    throw ClusterError.from({ code, message: `${what}: ${message}`, details: shown });
  }
}

/** Sends a request to the secrets service. For `doubt`, see `askSecured`. */
export function askSecrets<Op extends SecretsRequest["op"]>(
  args: ParsedArguments,
  context: CommandContext,
  request: SecretsRequest & { op: Op },
  withinMs = timeoutOf(args) ?? Infinity,
  doubt = new Doubt(),
): Promise<SecretsReply<Op>> {
  const send = (service: string, body: Json) =>
    askSecured(targetOf(args, context), {
      service,
      body,
      lack: "it cannot store secrets",
      isRepeatable: request.op !== "delete",
      wholeMs: Math.max(1, Math.min(withinMs, SECRET_REQUEST_MS)),
    }, doubt);
  return SECRETS_SERVICE.call<Op>(request, send).catch((error) => {
    throw request.op === "set" ? doubt.explain(error) : error;
  });
}
