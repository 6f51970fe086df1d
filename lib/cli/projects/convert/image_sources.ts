/** Converts `image` and `build`, and refuses a command that would exit at once. */
import { relative, resolve, sep } from "node:path";
import type { JsonObject } from "../../../base/core/mod.ts";
import { parseReference } from "../../../hosting/apps/config/mod.ts";
import type { Build } from "../model/mod.ts";
import { isCredential } from "./secret_values.ts";
import { ownWordsOf, type Service, type Stack } from "./stack.ts";
import { withoutEmpty } from "./values.ts";

/** Where a service's image comes from. */
export interface ServiceImage {
  /** The application's `image`. */
  readonly field: string | JsonObject;
  /** The reference, or the Dockerfile's path. */
  readonly label: string;
  /** Equal for services with the same image. It may contain secrets. */
  readonly identity: string;
  /** The values of the secret build arguments, which are `null` in `field`. */
  readonly buildVariables: Record<string, string>;
}

/** A service's image. If its `image` is a tag that another service builds, it gets that build. */
export function imageOf(service: Service, stack: Stack): ServiceImage {
  const { image } = service;
  const identity = fullReference(image);
  const builder = service.build
    ? service
    : [...stack.services, ...stack.absent].find((each) => tagsOf(each, stack).includes(identity));
  if (builder?.build) return builtImage(builder, builder.build, stack);
  return { field: image, label: image, identity, buildVariables: {} };
}

/** The references under which Docker would store a service's build. */
function tagsOf({ name, image, build }: Service, { project }: Stack): string[] {
  return build ? [image || `${project.name}-${name}`, ...build.tags].map(fullReference) : [];
}

function builtImage({ fromVariables, report }: Service, build: Build, stack: Stack): ServiceImage {
  const isRemote = /:\/\/|^git@|^github\.com\//.test(build.context);
  if (isRemote) report("refused", "build.context", "it is a URL: clone it into the project");
  // A URL may contain a token.
  const directory = isRemote ? "." : build.context;
  const context = pathInProject(stack, directory);
  const dockerfile = pathInProject(stack, directory, build.dockerfile);
  const hidden = [...build.args].filter(([, value]) => value !== "").filter(([name, value]) =>
    fromVariables.buildArgs?.includes(name) || (stack.canStoreSecrets && isCredential(name, value))
  );
  const field = withoutEmpty({
    dockerfile,
    context: context === "." ? undefined : context,
    target: build.target || undefined,
    args: Object.fromEntries([...build.args, ...hidden.map(([name]) => [name, null])]),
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
  const { entrypoint, isInteractive, config, report } = service;
  const own = ownWordsOf(service);
  const words = entrypoint
    ? own
    : [...config?.entrypoint ?? [], ...own.length > 0 ? own : config?.cmd ?? []];
  if (isInteractive && /^(\/bin\/)?(ba)?sh$/.test(words.join(" "))) {
    report("refused", "command", "a shell without input exits at once: run sleep infinity");
  }
}
