import { ClusterError, type Json, messageOf, parseEnvFile, retry } from "../../core/mod.ts";
import {
  checkSecretName,
  SECRET_BYTES,
  SECRET_REQUEST_MS,
  SECRETS_SERVICE,
  type SecretsSet,
  type SecretValues,
  type SecretView,
} from "../../secrets/mod.ts";
import { askSecured } from "../access/security_request.ts";
import { withClient } from "../access/with_client.ts";
import { CLIENT_FLAGS, timeoutOf } from "../arguments/flag_values.ts";
import type { Flag, ParsedArguments } from "../arguments/flags.ts";
import { readSecretValue, readWhole } from "../arguments/secret_input.ts";
import type { Command } from "../command.ts";
import type { CommandContext } from "../context.ts";
import { EXIT, UsageError } from "../exit_code.ts";
import { secretLines } from "../output/secret_names.ts";
import { ROLL_RETRY_MS, ROLL_UNSEEN_MS } from "../limits.ts";
import { briefView, warningLine } from "../programs/app_warnings.ts";
import { keptOverrides } from "../programs/overrides.ts";
import { formatAge, formatTable, jsonLine, sanitize } from "../terminal/mod.ts";

/** `muster secret …`: manages the secrets of deployed applications. */
export const secretCommand: Command = {
  name: "secret",
  summary: "set, import, list or delete an application's secrets",
  usage: ["secret set|import|list|delete [ARGUMENTS] [FLAGS]"],
  flags: [],
  details: 'A program gets the secrets that its "secrets" field or the top-level one names, as ' +
    'environment variables; "*" at the top level means all of them. ' +
    "No command shows a value. These commands need a secured cluster and the right deploy:APP.",
  examples: [
    ["muster secret set shop DATABASE_URL", "asks for the value without showing it"],
    ["muster secret import shop .env", "every variable in the file"],
    ["muster secret list shop", "names and versions"],
  ],
  arguments: [0, 0],
  subcommands: {
    set: () => Promise.resolve(setCommand),
    import: () => Promise.resolve(importCommand),
    list: () => Promise.resolve(listCommand),
    delete: () => Promise.resolve(deleteCommand),
  },
  run: () => Promise.resolve(EXIT.usage),
};

const DETACH_FLAG: Flag = { name: "detach", summary: "do not wait for the rollout" };
const ROLLOUT_DETAILS = "Programs that use a changed secret are replaced as in a deploy. If that " +
  "fails, the command exits with 1 and they keep the previous value, also after a restart. It " +
  "also exits with 1, naming the member, if one is unreachable and may still use that value.";
/** Errors after which the master, or the next one, can still report on a rollout. */
const PASSING: ReadonlySet<string> = new Set([
  ...["NO_QUORUM", "NOT_MASTER", "NO_CLUSTER", "TIMEOUT", "UNREACHABLE", "SHUTTING_DOWN"],
]);

const setCommand: Command = {
  name: "secret set",
  summary: "set a secret from stdin or a hidden prompt",
  usage: ["secret set APP NAME [FLAGS]"],
  flags: [DETACH_FLAG, ...CLIENT_FLAGS],
  details: `One trailing line break is dropped. A value can have ${SECRET_BYTES} bytes. ` +
    ROLLOUT_DETAILS,
  examples: [
    ["muster secret set shop DATABASE_URL", "asks for the value without showing it"],
    ["muster secret set shop TLS_KEY < key.pem", "a value of several lines"],
  ],
  // The usual error for a surplus argument would quote it.
  arguments: [2, Infinity],
  async run(args, context) {
    const [app = "", name = "", ...surplus] = args.positionals;
    if (surplus.length > 0 || name.includes("=")) {
      throw new UsageError(
        "A value cannot be an argument, which other users and the shell's history can see: " +
          "type it at the prompt of muster secret set APP NAME, or pipe it in",
      );
    }
    checkName(name, "Invalid name");
    const value = await readSecretValue(context, name, SECRET_BYTES);
    return await setAndRoll(args, context, app, { [name]: value });
  },
};

const importCommand: Command = {
  name: "secret import",
  summary: "set every variable of a .env file as a secret",
  usage: ["secret import APP FILE [FLAGS]"],
  flags: [DETACH_FLAG, ...CLIENT_FLAGS],
  details: "Sets all of them or none, with one rollout. Secrets that the file lacks are kept. " +
    ROLLOUT_DETAILS,
  examples: [
    ["muster secret import shop .env", "unchanged values replace no program"],
    ["gpg -d env.gpg | muster secret import shop -", "read from stdin"],
  ],
  arguments: [2, 2],
  async run(args, context) {
    const [app = "", path = ""] = args.positionals;
    const content = await readWhole(context, path);
    let values: SecretValues;
    try {
      values = parseEnvFile(content);
    } catch (error) {
      throw new UsageError(`Cannot import ${path}: ${messageOf(error)}`);
    }
    const names = Object.keys(values);
    if (names.length === 0) throw new UsageError(`${path} has no variables`);
    for (const name of names) checkName(name, `Cannot import ${name.slice(0, 64)} from ${path}`);
    return await setAndRoll(args, context, app, values);
  },
};

const listCommand: Command = {
  name: "secret list",
  summary: "list secrets and the versions in use, without values",
  usage: ["secret list [APP]"],
  flags: CLIENT_FLAGS,
  examples: [["muster secret list shop", "shows whether the latest version is live"]],
  arguments: [0, 1],
  async run(args, context) {
    const [app] = args.positionals;
    const answer = await askSecrets<{ secrets: SecretView[]; lost?: Json }>(args, context, {
      op: "list",
      app,
    });
    const { output, ports } = context;
    const now = ports().clock.wallTime();
    const rows = answer.secrets.map((secret) =>
      [
        ...[secret.app, secret.name, String(secret.version)],
        ...[formatAge(Math.max(0, now - secret.setAt)), statusOf(secret)],
      ].map(sanitize)
    );
    const header = ["APP", "NAME", "VERSION", "AGE", "STATUS"];
    if (args.isOn("json")) output.out(jsonLine(answer));
    else if (rows.length === 0) output.out(`${app ?? "The cluster"} has no secrets`);
    else output.out(formatTable([header, ...rows], [], { columns: output.columns, wrap: 4 }));
    const lost = secretLines("Not set again since the restore:", answer.lost);
    if (lost.length > 0 && !args.isOn("json")) output.err(lost.join("\n"));
    return EXIT.done;
  },
};

const deleteCommand: Command = {
  name: "secret delete",
  summary: "delete a secret that the live release does not name",
  usage: ["secret delete APP NAME [FLAGS]"],
  flags: [DETACH_FLAG, ...CLIENT_FLAGS],
  details: "A rollback to a release that names it is refused until it is set again. With " +
    '"secrets": "*", the programs are replaced as for a new value, and keep it if that fails.',
  examples: [["muster secret delete shop OLD_API_KEY", "after a deploy without it"]],
  arguments: [2, 2],
  async run(args, context) {
    const [app = "", name = ""] = args.positionals;
    const answer = await askSecrets<Partial<SecretsSet>>(args, context, {
      op: "delete",
      app,
      name,
    });
    const { output } = context;
    if (!args.isOn("json")) output.out(`deleted ${name} of ${app}`);
    const rolled = answer.rolling?.length
      ? await rollSecrets(args, context, app, answer as SecretsSet, `without ${name}`)
      : {};
    if (args.isOn("json")) output.out(jsonLine({ ...answer, ...rolled }));
    return EXIT.done;
  },
};

function statusOf(secret: SecretView): string {
  const { version, liveVersion, isRolling, isExposed, isEmpty, isDeleted, isWanted } = secret;
  const use = isRolling
    ? "rolling out"
    : liveVersion === null
    ? isWanted ? "not rolled out: programs do not get it" : "unused"
    : liveVersion === version
    ? "live"
    : `not rolled out: programs get version ${liveVersion}`;
  return (isDeleted ? "deleted; " : "") + use + (isEmpty ? "; empty" : "") +
    (isExposed ? "; exposed by the stolen CA key: change it" : "");
}

function checkName(name: string, what: string): void {
  try {
    checkSecretName(name);
  } catch (error) {
    throw new UsageError(`${what}. ${messageOf(error)}`);
  }
}

async function setAndRoll(
  args: ParsedArguments,
  context: CommandContext,
  app: string,
  values: SecretValues,
): Promise<number> {
  const { output } = context;
  const set = await askSecrets<SecretsSet>(args, context, { op: "set", app, values });
  const say = (line: string) => args.isOn("json") || output.out(sanitize(line));
  const same = Object.keys(values).filter((name) => !set.changed.includes(name));
  if (set.changed.length > 0) say(`set ${set.changed.join(", ")} for ${app}`);
  const empty = set.changed.filter((name) => values[name] === "");
  if (empty.length > 0) {
    const effect = "so programs get an empty string, and any previous value is lost";
    output.err(`muster: the file has no value for ${empty.join(", ")}, ${effect}`);
  }
  if (same.length > 0) say(`unchanged: ${same.join(", ")}`);
  const outcome = `with the new ${set.rolling.length === 1 ? "value" : "values"}`;
  const rolled = await rollSecrets(args, context, app, set, outcome);
  if (args.isOn("json")) output.out(jsonLine({ app, ...set, ...rolled }));
  return EXIT.done;
}

/** Waits for the rollout of a change, if it has one. Returns the fields that `--json` adds. */
export async function rollSecrets(
  args: ParsedArguments,
  context: CommandContext,
  app: string,
  set: SecretsSet,
  outcome: string,
): Promise<object> {
  const say = (line: string) => args.isOn("json") || context.output.out(sanitize(line));
  const view = set.rolling.length > 0 ? await briefView(args, context, app) : undefined;
  if (view?.isHeld) {
    say(`${app} is held, and will start ${outcome}`);
    return { isRolledOut: false };
  }
  if (set.rolling.length > 0) say(`replacing the programs that use ${set.rolling.join(", ")}`);
  const warnings = view?.warnings ?? [];
  warnings.map(warningLine).forEach(say);
  const waits = set.rolling.length > 0 && !args.isOn("detach");
  const { behind = [] } = waits ? await awaitRollout(args, context, app, set) : set;
  const { overrides = [], lines = [] } = waits ? await keptOverrides(args, context, app) : {};
  lines.forEach(say);
  if (behind.length > 0 && !args.isOn("detach")) {
    throw new ClusterError(
      "UNAVAILABLE",
      `The change is live, but ${behind.join(", ")} may still run with the previous value. Keep ` +
        `that valid until muster releases ${app} shows every member as current`,
      { details: { behind } },
    );
  }
  if (waits) say(`${app} now runs ${outcome}`);
  return {
    isRolledOut: waits,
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
  const versions = Object.fromEntries(set.rolling.map((name) => [name, set.versions[name]]));
  const deadline = clock.now() + (timeoutOf(args) ?? Infinity);
  const mayPass = (error: unknown) => PASSING.has(ClusterError.from(error).code);
  const poll = () =>
    askSecrets<{ isLive: boolean; behind?: string[] }>(
      args,
      context,
      { op: "rolled", app, versions },
      deadline - clock.now(),
    );
  try {
    while (true) {
      const giveUpAt = Math.min(deadline, clock.now() + ROLL_UNSEEN_MS);
      const reply = await retry(clock, poll, { pauseMs: ROLL_RETRY_MS, giveUpAt, mayPass });
      if (reply.isLive) return reply;
    }
  } catch (thrown) {
    const { code, message, details = {} } = ClusterError.from(thrown);
    const { outcome: _outcome, ...shown } = details;
    const what = mayPass(thrown)
      ? "The change is stored, but the result of its rollout is unknown (see muster secret list)"
      : `The change is stored but not live; ${app} keeps the previous value, also after a restart`;
    throw ClusterError.from({ code, message: `${what}: ${message}`, details: shown });
  }
}

/** Sends a request to the secrets service. */
export function askSecrets<Reply>(
  args: ParsedArguments,
  context: CommandContext,
  body: object,
  withinMs = timeoutOf(args) ?? Infinity,
): Promise<Reply> {
  const wholeMs = Math.max(1, Math.min(withinMs, SECRET_REQUEST_MS));
  return withClient(
    args,
    context,
    (access) => askSecured(access, SECRETS_SERVICE, body as Json, "it cannot store secrets"),
    { wholeMs },
  ).catch((error) => {
    if (ClusterError.from(error).code !== "UNKNOWN_SERVICE") throw error;
    throw new ClusterError("NOT_READY", "That member runs a version without secrets: upgrade it");
  }) as Promise<Reply>;
}
