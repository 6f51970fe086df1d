/** Reads what a replicated PostgreSQL service mounts: its init scripts and its `config_file`. */
import { posix } from "node:path";
import { isWithin } from "../../../base/core/mod.ts";
import type { Report } from "../model/mod.ts";
import type { InitScript } from "./conversion.ts";
import type { Draft } from "./drafts.ts";
import { INIT_SCRIPTS } from "./limits.ts";
import type { Mount } from "./mounted_files.ts";

/** A mounted file. It has a `path` in the project, or its `text`, or both. */
interface MountedFile {
  readonly target: string;
  readonly path?: string | undefined;
  readonly text?: string | undefined;
}

const INIT_DIRECTORY = "/docker-entrypoint-initdb.d";
const CONFIG_FILE_ARGUMENT = /^(-c ?|--)?config[_-]file=/;
/** A line of `postgresql.conf`. Its value is quoted or bare. */
const CONFIG_LINE = /^\s*([\w.]+)(?:\s*=\s*|\s+)(?:'((?:[^'\\]|''|\\')*)'|([^\s'#]+))\s*(?:#.*)?$/;
/** The files that PostgreSQL or `initdb` reads without being told to. */
const IMPLIED_CONFIG = /\/(postgresql(\.auto)?|pg_hba|pg_ident)\.conf(\.sample)?$/;
const IMAGE_DIRECTORY = /^\/(var\/lib|usr\/(local\/)?share)\/postgresql\//;

/** The text of the file that is mounted at `target`, if it is known. */
export function mountedText({ mounts }: Draft, target: string): string | undefined {
  return mounts.flatMap(filesOf).findLast((file) => file.target === target)?.text;
}

/** The scripts that the image would run on an empty volume. It ignores any other file there. */
export function initScriptsOf(
  { mounts, service }: Draft,
  variables: Readonly<Record<string, string>>,
  report: Report,
): InitScript[] {
  const files = mounts.flatMap(filesOf).filter(({ target }) => isWithin(target, INIT_DIRECTORY));
  const remedy = `deploy ${service.name} once without replicated, and then move its data`;
  if (files.length > INIT_SCRIPTS) {
    report("refused", "volumes", `${INIT_DIRECTORY} has over ${INIT_SCRIPTS} files: ${remedy}`);
  }
  const scripts = new Map<string, InitScript>();
  for (const { target, path, text } of files) {
    const { dir, base: name } = posix.parse(target);
    if (dir !== INIT_DIRECTORY || !/^[^.].*\.(sh|sql(\.(gz|xz|zst))?)$/.test(name)) continue;
    const source = path !== undefined ? { path } : text !== undefined && { text };
    if (source && /\.sql(\.gz)?$/.test(name)) scripts.set(name, { name, ...source });
    else {
      const what = name.endsWith(".sh") ? "is a shell script" : "cannot be read";
      const rule = "the server runs only .sql and .sql.gz files";
      report("refused", "volumes", `${name} ${what}, and ${rule}: rewrite it, or ${remedy}`);
    }
  }
  return inShellOrder([...scripts.keys()], variables).flatMap((name) => scripts.get(name) ?? []);
}

/** The image's shell sorts by its locale. The default ignores case and punctuation at first. */
function inShellOrder(names: string[], variables: Readonly<Record<string, string>>): string[] {
  const locale = variables["LC_ALL"] || variables["LC_COLLATE"] || variables["LANG"] || "en_US";
  const byCodePoint = names.toSorted();
  if (/^(C|POSIX)\b/.test(locale)) return byCodePoint;
  return byCodePoint.sort(new Intl.Collator("en", { ignorePunctuation: true }).compare);
}

/** The service's command, with its `config_file`'s settings first, since flags override those. */
export function commandWithConfig(draft: Draft, report: Report): readonly string[] {
  const { command } = draft.service;
  const at = command.findIndex((word) => CONFIG_FILE_ARGUMENT.test(word));
  const path = command[at]?.replace(CONFIG_FILE_ARGUMENT, "");
  reportOtherMounts(draft, path, report);
  if (path === undefined) return command;
  const text = mountedText(draft, path);
  if (text === undefined) {
    report("refused", "command", "its config_file is not a mounted text file, so it is unknown");
  }
  const rest = command[at - 1] === "-c" ? command.toSpliced(at - 1, 2) : command.toSpliced(at, 1);
  const firstFlag = command.findIndex((word) => word.startsWith("-"));
  return rest.toSpliced(firstFlag, 0, ...flagsInConfig(path, text ?? "", report));
}

function flagsInConfig(path: string, text: string, report: Report): string[] {
  return text.split(/\r?\n/).flatMap((line, index) => {
    if (/^\s*(#|$)/.test(line)) return [];
    const [, name, quoted = "", bare] = CONFIG_LINE.exec(line) ?? [];
    if (name !== undefined && !/^include(_dir|_if_exists)?$/i.test(name)) {
      return ["-c", `${name}=${bare ?? quoted.replaceAll(/''|\\'/g, "'")}`];
    }
    report("refused", path, `line ${index + 1} is not NAME = VALUE, or includes another file`);
    return [];
  });
}

function reportOtherMounts(
  { mounts, service }: Draft,
  configFile: string | undefined,
  report: Report,
): void {
  const read = [INIT_DIRECTORY, configFile ?? [], ...service.environment.values()].flat();
  for (const { target } of mounts) {
    if (read.includes(target) || isWithin(target, INIT_DIRECTORY)) continue;
    if (configFile !== undefined && isWithin(configFile, target)) continue;
    if (IMPLIED_CONFIG.test(target) && IMAGE_DIRECTORY.test(target)) {
      const remedy = "put settings in command, as -c NAME=VALUE";
      report("refused", "volumes", `the server writes its own ${target}: ${remedy}`);
    } else report("note", "volumes", `the server does not get ${target}`);
  }
}

function filesOf(mount: Mount): MountedFile[] {
  const { target } = mount;
  if (mount.type === "external") return [{ target }];
  if (mount.type === "secret") return [{ target, text: mount.content }];
  const { kind, relative, text, files = {} } = mount.local;
  if (kind === "file") return [{ target, path: relative, text }];
  return Object.entries(files).map(([name, text]) => (
    { target: posix.join(target, name), path: `${relative}/${name}`, text: text ?? undefined }
  ));
}
