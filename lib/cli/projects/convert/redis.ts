/**
 * Finds out how a Redis-compatible server saves its data, and how it could start with an
 * append-only file.
 */
import { posix } from "node:path";
import { isWithin, withoutComments } from "../../../base/core/mod.ts";
import { objectOf, stringsOf } from "../model/mod.ts";
import script from "./append_only.sh" with { type: "text" };
import { dataStoreNamed, dataStoreOf, REDIS } from "./data_stores.ts";
import type { SettingText } from "./mentions.ts";
import { ownWordsOf, type Service } from "./stack.ts";
import type { VolumeUse } from "./storage.ts";

/** The words that start a server with an append-only file. Editing a comment restarts nothing. */
const WRAPPER = ["sh", "-ec", withoutComments(script), "append-only"];
const CONFIGURATION_FILE = /[^\s"']+\.conf\b/;
const CHOOSES_SAVING = /--(save|appendonly|snapshot_cron|sentinel)\b|_AOF_ENABLED=/i;
/** The wrapper cannot tell where the data is with these. */
const UNKNOWN_FILES = /--(dbfilename|append(file|dir)name|include)\b|\.conf\b/;
const SERVER = /^(\S*\/)?(redis|valkey|keydb)-server$/;
/** A piece of a shell's word: quoted, substituted, escaped or plain. */
const PIECE = /"(?:[^"\\]|\\.)*"|'[^']*'|\$\([^()]*\)|\\[^]|[^"'\\()`;&|#\n]/.source;
/** The last command of a script, if that is the server. */
const LAST_COMMAND = new RegExp(
  `(?<=(?:^|[;\\n]|&&) *)(?:exec +)?([\\w/]*(?:redis|valkey|keydb)-server(?: (?:${PIECE})*)?)$`,
);

/** How a server without an append-only file saves its data. */
export interface Snapshots {
  /** Whether its settings ask for that. */
  readonly isChosen: boolean;
  /** How it can start with an append-only file instead. */
  readonly appendOnly?: AppendOnlyStart | undefined;
}

/** How a service starts with an append-only file. */
export interface AppendOnlyStart {
  /** The words that precede its entrypoint. */
  readonly wrapper: readonly string[];
  /** The words that follow its entrypoint. */
  readonly command: readonly string[];
}

/** Whether a program's `entrypoint` gives Redis an append-only file. */
export function turnsOnAppendOnly(program: unknown): boolean {
  return stringsOf(objectOf(program)["entrypoint"])[WRAPPER.length - 1] === WRAPPER.at(-1);
}

/**
 * Replaces a mounted Redis configuration in a command with flags. As in the rest of the result, the
 * first of two flags counts.
 */
export function withConfiguration(
  words: readonly string[],
  { workingDir, config }: Service,
  texts: readonly SettingText[],
): readonly string[] {
  const line = words.join(" ");
  const [file] = CONFIGURATION_FILE.exec(line) ?? [];
  if (file === undefined || !/^\S+\.conf\b|(redis|valkey|keydb)-server /.test(line)) return words;
  const path = posix.resolve("/", workingDir || config?.workingDir || "/data", file);
  const text = texts.findLast(({ setting }) => setting === path)?.text;
  if (!text) return words;
  const flags = [...text.matchAll(/^[ \t]*([\w-]+)[ \t]+(.*\S)/gm)].reverse()
    .map(([, name = "", value = ""]) =>
      `--${name.toLowerCase()} ${value.replace(/^"(.+)"$/, "$1")}`
    );
  return [line.replace(file, "").trim(), ...flags].filter(Boolean);
}

/** It is `undefined` unless the service is such a server, and has no append-only file. */
export function snapshotsOf(
  service: Service,
  texts: readonly SettingText[],
  volumes: readonly VolumeUse[],
): Snapshots | undefined {
  const { image, config, environment } = service;
  const own = ownWordsOf(service);
  const command = withConfiguration(own.length > 0 ? own : config?.cmd ?? [], service, texts);
  const store = own[0]?.endsWith(".conf") ? dataStoreNamed(image) : dataStoreOf(service);
  if (store !== REDIS || volumes.length === 0) return undefined;
  const variables = [...environment].map(([name, value]) => `${name}=${value}`);
  const settings = [...command, ...variables].join(" ");
  const hasDefaultLog = image.includes("bitnami") && !/_AOF_ENABLED=(?!yes)/.test(settings);
  if (hasDefaultLog || /appendonly[\s="']+yes/i.test(settings)) return undefined;
  if (CHOOSES_SAVING.test(settings)) return { isChosen: true };
  const given = /--dir[= ]+(\S+)/.exec(settings)?.[1] ?? ".";
  const directory = posix.resolve("/", service.workingDir || config?.workingDir || "/", given);
  const isKept = volumes.some(({ path, isReadOnly }) => !isReadOnly && isWithin(directory, path));
  const isKnown = isKept && /^[\w./-]+$/.test(given) && !UNKNOWN_FILES.test(settings);
  return { isChosen: false, appendOnly: isKnown ? appendOnlyStart(service, given) : undefined };
}

function appendOnlyStart(service: Service, directory: string): AppendOnlyStart | undefined {
  const { config } = service;
  // The wrapper needs a shell, which an image with an entrypoint script has.
  if (!config?.entrypoint.some((word) => word.endsWith(".sh"))) return undefined;
  const entrypoint = service.entrypoint?.filter(Boolean) ?? config.entrypoint;
  const command = ownWordsOf(service).length > 0 ? service.command : config.cmd;
  const start = { wrapper: [...WRAPPER, directory], command };
  const [first = ""] = [...service.entrypoint ? entrypoint : [], ...command];
  if (SERVER.test(first) || /^-|\.conf$/.test(first)) return start;
  // A script passes the wrapper's flags on only if it is told to.
  const text = command.at(-1)?.trimEnd() ?? "";
  const isScript = /^-\w*c$/.test([...entrypoint, ...command].at(-2) ?? "");
  if (!isScript || !LAST_COMMAND.test(text) || /\bcd |\$\{?[\d@*]|--dir/.test(text)) {
    return undefined;
  }
  const extended = text.replace(LAST_COMMAND, "exec $1 $$MUSTER_REDIS_FLAGS");
  return { ...start, command: command.with(-1, extended) };
}
