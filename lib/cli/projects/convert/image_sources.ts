/** Converts `image` and `build`, and refuses images that cannot run in a sandbox. */
import { relative, resolve, sep } from "node:path";
import type { JsonObject } from "../../../base/core/mod.ts";
import { parseReference } from "../../../hosting/apps/config/mod.ts";
import { isCredential } from "./secret_values.ts";
import { ownWordsOf, type Service, type Stack } from "./services.ts";
import { entriesOf, objectOf, stringOf, stringsOf, valueAt, withoutEmpty } from "./values.ts";

/** Where a service's image comes from. */
export interface ServiceImage {
  /** The application's `image`. */
  readonly field: string | JsonObject;
  /** The reference, or the Dockerfile's path. */
  readonly label: string;
  /** Equal for services with the same image. It may contain secrets. */
  readonly identity: string;
  /** The values of the build arguments that `field` omits. */
  readonly buildVariables: Record<string, string>;
}

const INIT_SYSTEM = /^(\/init|(\/usr)?\/sbin\/init|.*\/systemd)$/;
/** Images that usually start with s6-overlay. Only the image's own settings can tell for sure. */
const S6_IMAGE = /(^|\/)((linuxserver|hotio)\/|(home-assistant|nginx-proxy-manager)([:@]|$))/;

/** A service's image. One that another service builds is built for this one too. */
export function imageOf(service: Service, stack: Stack): ServiceImage {
  const reference = stringOf(service.settings["image"]);
  const identity = fullReference(reference);
  const builder = service.settings["build"]
    ? service
    : [...stack.services, ...stack.absent].find((each) => tagsOf(each, stack).includes(identity));
  if (builder !== undefined) return builtImage(builder, stack);
  return { field: reference, label: reference, identity, buildVariables: {} };
}

/** The references under which Docker would store a service's build. */
function tagsOf({ name, settings }: Service, { project }: Stack): string[] {
  if (!settings["build"]) return [];
  const own = stringOf(settings["image"]) || `${project.name}-${name}`;
  return [own, ...stringsOf(valueAt(settings, "build.tags"))].map(fullReference);
}

function builtImage({ settings, fromVariables, report }: Service, stack: Stack): ServiceImage {
  const build = objectOf(settings["build"]);
  const given = stringOf(build["context"]);
  const isRemote = /:\/\/|^git@|^github\.com\//.test(given);
  if (isRemote) report("refused", "build.context", "it is a URL: clone it into the project");
  // A URL may contain a token.
  const directory = isRemote ? "." : given;
  const context = pathInProject(stack, directory);
  const dockerfile = pathInProject(stack, directory, stringOf(build["dockerfile"]) || "Dockerfile");
  const args = entriesOf(build["args"]).filter(([, value]) => value !== null)
    .map(([name, value]) => [name, stringOf(value)] as const);
  const hidden = args.filter(([, value]) => value !== "").filter(([name, value]) =>
    fromVariables.buildArgs?.includes(name) || (stack.canStoreSecrets && isCredential(name, value))
  );
  const field = withoutEmpty({
    dockerfile,
    context: context === "." ? undefined : context,
    target: build["target"],
    args: Object.fromEntries([...args, ...hidden.map(([name]) => [name, null])]),
  });
  const identity = JSON.stringify([field, hidden]);
  return { field, label: dockerfile, identity, buildVariables: Object.fromEntries(hidden) };
}

/** A local path relative to the project's directory, with forward slashes. */
export function pathInProject({ project: { directory } }: Stack, ...parts: string[]): string {
  return relative(directory, resolve(directory, ...parts)).replaceAll(sep, "/") || ".";
}

function fullReference(reference: string): string {
  try {
    return parseReference(reference).full;
  } catch {
    // The application's validation reports it.
    return reference;
  }
}

/** Refuses a service whose first process would exit at once. */
export function checkFirstProcess(service: Service): void {
  const { settings, config, report } = service;
  const own = ownWordsOf(service);
  const words = settings["entrypoint"]
    ? own
    : [...config?.entrypoint ?? [], ...own.length > 0 ? own : config?.cmd ?? []];
  const text = "starts with s6-overlay or systemd, which must be process 1";
  if (config && INIT_SYSTEM.test(words[0] ?? "") && !settings["entrypoint"]) {
    report("refused", "image", `it ${text}: use another image, or set entrypoint to the program`);
  }
  if (!config && S6_IMAGE.test(stringOf(settings["image"])) && !settings["entrypoint"]) {
    report("note", "image", `it probably ${text}, and then cannot run here`);
  }
  if ((settings["tty"] || settings["stdin_open"]) && /^(\/bin\/)?(ba)?sh$/.test(words.join(" "))) {
    report("refused", "command", "a shell without input exits at once: run sleep infinity");
  }
}
