import { messageOf, parseEnvFile, REGISTRY_LOGIN } from "../../base/core/mod.ts";
import { Doubt } from "../../cluster/state/access/mod.ts";
import {
  checkSecretName,
  SECRET_BYTES,
  type SecretsSet,
  type SecretValues,
  type SecretView,
} from "../../hosting/secrets/mod.ts";
import { CLIENT_FLAGS } from "../arguments/flag_values.ts";
import type { Flag, ParsedArguments } from "../arguments/flags.ts";
import { readSecretValue, readWhole } from "../arguments/secret_input.ts";
import { secretWarnings } from "../arguments/secret_warnings.ts";
import type { Command } from "../command.ts";
import type { CommandContext } from "../context.ts";
import { EXIT, UsageError } from "../exit_code.ts";
import { secretLines } from "../output/secret_names.ts";
import { askSecrets, rollSecrets } from "../programs/secret_rollout.ts";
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
  "fails, the command exits with 1 and the programs keep the previous value, also after a " +
  "restart. If a member is unreachable and may still use the previous value, the command names " +
  "it and also exits with 1.";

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
    if (surplus.length > 0 || app.includes("=") || name.includes("=")) {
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
  details: "Sets all of the file's secrets or none, with one rollout. Secrets that the file " +
    "lacks are kept. " +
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
    const answer = await askSecrets(args, context, { op: "list", ...app !== undefined && { app } });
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
  details: "A rollback to a release that names the secret is refused until the secret is set " +
    'again. With "secrets": "*", the programs are replaced as for a new value. If that fails, ' +
    "they keep the secret.",
  examples: [["muster secret delete shop OLD_API_KEY", "after a deploy without it"]],
  arguments: [2, 2],
  async run(args, context) {
    const [app = "", name = ""] = args.positionals;
    const answer = await askSecrets(args, context, { op: "delete", app, name });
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
  const lag = secret.isStaged ? "waits for a deploy" : "not rolled out";
  const use = isRolling
    ? "rolling out"
    : liveVersion === null
    ? isWanted ? "not rolled out: programs do not get it" : "unused"
    : liveVersion === version
    ? "live"
    : `${lag}: programs get version ${liveVersion}`;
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

async function checkRegistryLogin(value: string | undefined): Promise<void> {
  if (!value) return;
  const { registryLoginFault } = await import("../../hosting/apps/config/mod.ts");
  const fault = registryLoginFault(value);
  if (fault === undefined) return;
  throw new UsageError(`${REGISTRY_LOGIN} must be USER:PASSWORD@REGISTRY: ${fault}`);
}

async function setAndRoll(
  args: ParsedArguments,
  context: CommandContext,
  app: string,
  values: SecretValues,
): Promise<number> {
  const { output } = context;
  await checkRegistryLogin(values[REGISTRY_LOGIN]);
  for (const warning of secretWarnings(values)) output.err(warning);
  const doubt = new Doubt();
  const reply = await askSecrets(args, context, { op: "set", app, values }, undefined, doubt);
  // An earlier attempt may have stored the values that the last one found unchanged.
  const set = doubt.isUnknown ? { ...reply, changed: Object.keys(values) } : reply;
  for (const warning of set.warnings ?? []) output.err(`Warning: ${sanitize(warning)}`);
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
