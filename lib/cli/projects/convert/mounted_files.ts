/** Converts what a service only reads: the project's files, `configs` and `secrets`. */
import { posix } from "node:path";
import { isWithin, type JsonObject } from "../../../base/core/mod.ts";
import type { LocalPath } from "../read/mod.ts";
import { usableAccess } from "./file_access.ts";
import { pathInProject } from "./image_sources.ts";
import { secretNameFor } from "./secret_values.ts";
import type { Service, Stack } from "./stack.ts";
import { fieldOf } from "./values.ts";

/**
 * Something that is read-only at `target`. A secret `isImplied` if the Compose file does not name
 * it, but mounts the directory around it. An `external` secret is one that the user sets. `access`
 * is an owner and mode, which take effect only for a secret.
 */
export type Mount =
  & { readonly access?: JsonObject }
  & (
    | { readonly type: "upload"; readonly target: string; readonly local: LocalPath }
    | {
      readonly type: "secret";
      readonly target: string;
      readonly content: string;
      readonly isImplied?: true;
    }
    | { readonly type: "external"; readonly target: string; readonly secret: string }
  );

/** The files that a deploy never uploads. */
const ENV_FILE = /(^|\/)\.env[^/]*$|\.env$/;
const TEMPLATE = /example|sample|template|dist/;

/** The usual names of Compose files. */
export const COMPOSE_FILE: RegExp = /^(docker-)?compose[^/]*\.ya?ml$/;

/** What is at a local path. */
export function localPathOf({ project }: Stack, source: string): LocalPath {
  return fieldOf(project.paths, source) ?? { kind: "absent" };
}

/** A local path as the user would write it. */
export function shownPath(stack: Stack, source: string): string {
  const path = pathInProject(stack, source);
  if (isWithin(path, "..")) return isWithin(path, "../..") ? posix.join(source, ".") : path;
  return path === "." ? path : `./${path}`;
}

/** Converts a service's `secrets` or `configs`. */
export function declaredMounts(
  service: Service,
  setting: "secrets" | "configs",
  stack: Stack,
): Mount[] {
  return service[setting].flatMap(
    ({ name, target, content, isExternal, file, access }): Mount[] => {
      if (content !== undefined) return [{ type: "secret", target, content, access }];
      if (isExternal) {
        const secret = secretNameFor(name);
        const text = `${name} is external: muster secret set must store ${secret}`;
        service.report("note", setting, text);
        return [{ type: "external", target, secret, access }];
      }
      if (file) {
        return pathMounts(service, { setting, source: file, target }, stack).map((mount) => {
          if (mount.target !== target || mount.type === "upload") return mount;
          const usable = usableAccess(service, { target, access }, stack);
          if (usable === access) return { ...mount, access };
          const text = usable === undefined
            ? `${name} loses its uid, gid and mode, since its user could not read it`
            : `${name} belongs to its user, who may not be in root's group`;
          service.report("fact", setting, text);
          return { ...mount, ...usable && { access: usable } };
        });
      }
      service.report("refused", setting, `${name} has no value`);
      return [];
    },
  );
}

/** Mounts a local file or directory. A file with secrets becomes a secret, and is not uploaded. */
export function pathMounts(
  service: Service,
  { setting, source, target }: Record<"setting" | "source" | "target", string>,
  stack: Stack,
): Mount[] {
  const local = localPathOf(stack, source);
  const { kind, text } = local;
  const isSecret = setting === "secrets" || (kind === "file" && holdsSecrets(local, stack));
  if (isSecret && text !== undefined) return [{ type: "secret", target, content: text }];
  const fault = mountFault(local, isSecret);
  if (fault !== undefined) {
    service.report("refused", setting, `${shownPath(stack, source)} ${fault}`);
    return [];
  }
  return [{ type: "upload", target, local }, ...coveringMounts(service, local, target, stack)];
}

function mountFault({ kind, relative }: LocalPath, isSecret: boolean): string | undefined {
  if (relative === undefined && !isSecret) return "is outside the project: copy it there";
  if (kind === "absent") return "does not exist: create the file";
  if (kind === "unreadable") return "cannot be read";
  if (kind === "other") return "is a socket or device";
  return isSecret ? "must be a short text file to be stored as a secret" : undefined;
}

function holdsSecrets({ relative = "", text = "" }: LocalPath, stack: Stack): boolean {
  return ENV_FILE.test(relative) || secretFilesOf(stack).has(relative) ||
    (stack.canStoreSecrets && text.includes("PRIVATE KEY-----"));
}

/**
 * Mounts a secret over each file of an uploaded directory that has secrets. What a mount covers is
 * not uploaded.
 */
export function coveringMounts(
  { report }: Service,
  { relative = ".", files = {} }: LocalPath,
  target: string,
  stack: Stack,
): Mount[] {
  const covered = new Map<string, string>();
  for (const [path, text] of Object.entries(files)) {
    // The Compose file is blanked: it may have credentials, and the program has no use for it.
    if (COMPOSE_FILE.test(path) && relative === "." && stack.canStoreSecrets) {
      covered.set(path, "\n");
    }
    if (path === ".env" && text) covered.set(path, text);
  }
  for (const [file, known] of secretFilesOf(stack)) {
    if (relative === "." ? isWithin(file, "..") : !file.startsWith(`${relative}/`)) continue;
    const path = relative === "." ? file : file.slice(relative.length + 1);
    const text = known ?? fieldOf(files, path);
    if (typeof text === "string") covered.set(path, text);
    else if (!ENV_FILE.test(path)) {
      report("refused", "volumes", `./${file} has secrets: move it out of the mounted directory`);
    }
  }
  const lost = Object.keys(files)
    .filter((path) => ENV_FILE.test(path) && !covered.has(path) && !TEMPLATE.test(path));
  if (lost.length > 0) {
    const text = `${target} lacks ${lost.join(", ")}, unless you mount each by itself`;
    report("note", "volumes", text);
  }
  return [...covered].map(([path, content]) => (
    { type: "secret", target: posix.join(target, path), content, isImplied: true }
  ));
}

/** Each `env_file` and secret's file by its path in the project, with its text if that is known. */
function secretFilesOf(stack: Stack): Map<string, string | undefined> {
  const { envFiles, secretFiles } = stack.project;
  return new Map([...envFiles, ...secretFiles].map((file) => {
    const { relative = pathInProject(stack, file), text } = localPathOf(stack, file);
    return [relative, text];
  }));
}
