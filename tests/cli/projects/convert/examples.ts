/** Builds projects in the form that Docker's parser gives them, and checks their conversions. */
import { assertEquals, assertMatch } from "@std/assert";
import type { JsonObject } from "../../../../lib/base/core/mod.ts";
import {
  type Conversion,
  type ConvertOptions,
  convertProject,
  type ExistingVolume,
  reportLines,
} from "../../../../lib/cli/projects/convert/mod.ts";
import { objectOf, parseModel, type VariableUse } from "../../../../lib/cli/projects/model/mod.ts";
import type { ComposeProject, LocalPath } from "../../../../lib/cli/projects/read/mod.ts";
import type { ImageConfig } from "../../../../lib/hosting/apps/protocol/mod.ts";

const DIRECTORY = "/srv/projects/shop";
const PLAIN_IMAGE: ImageConfig = {
  entrypoint: [],
  cmd: ["serve"],
  env: {},
  workingDir: "/",
  user: "",
  stopSignal: "",
  ports: [],
  volumes: [],
  hasHealthcheck: false,
};

/** The project `shop`. A service's image is `app`, unless it names another. */
export interface Example
  extends
    Pick<ConvertOptions, "choices" | "hosts" | "undeployed" | "liveFiles" | "programsWithData"> {
  services: Record<string, JsonObject>;
  /** `x-muster`. */
  options?: unknown;
  /** Other top-level keys. */
  top?: JsonObject;
  /** By their path in the project. `data` is absent, unless it is listed. */
  paths?: Record<string, LocalPath>;
  envFiles?: string[];
  variables?: Record<string, VariableUse>;
  images?: Record<string, Partial<ImageConfig>>;
  existingVolumes?: ExistingVolume[];
  canStoreSecrets?: boolean;
}

/** An example, and what must come of it. */
export interface Row extends Example {
  name: string;
  /** Values by a path like `web.listen` in a program, or `shop-web.env` in an application. */
  fields?: JsonObject;
  /** Matches the report's refusals. Without it, there must be none. */
  refused?: RegExp;
  /** Matches its other lines. */
  noted?: RegExp;
}

/** The absolute path of a file in the project. */
export function local(path: string): string {
  return path.startsWith("/") ? path : `${DIRECTORY}/${path}`;
}

/** An entry of `volumes` for a local path. */
export function bind(source: string, target: string, more: JsonObject = {}): JsonObject {
  return { type: "bind", source: local(source), target, ...more };
}

/** An entry of `volumes` for a volume. */
export function volume(source: string, target: string): JsonObject {
  return { type: "volume", source, target };
}

/** Converts an example. Without `hosts` or `choices`, its services already run with one user. */
export function convert(example: Example): Conversion {
  const { existingVolumes = [], canStoreSecrets = true, hosts = [], undeployed = [] } = example;
  const released = { hasImageUsers: false, imageChecks: {} };
  const names = example.hosts ? [] : Object.keys(example.services);
  const { choices = Object.fromEntries(names.map((name) => [`shop-${name}`, released])) } = example;
  const images = withDefaults(PLAIN_IMAGE, example.images);
  const options = { images, existingVolumes, canStoreSecrets, choices, hosts, undeployed };
  const { liveFiles = {}, programsWithData = {} } = example;
  return convertProject(projectOf(example), {
    ...options,
    liveFiles,
    programsWithData,
  });
}

/** An example as Docker's parser would read it. */
export function projectOf(example: Example): ComposeProject {
  const services = withDefaults<JsonObject>({ image: "app" }, example.services);
  const paths = Object.entries({ data: { kind: "absent" }, ...example.paths })
    .map((
      [relative, path],
    ) => [local(relative), { ...!relative.startsWith("..") && { relative }, ...path }]);
  return {
    ...parseModel({
      json: { name: "shop", services, "x-muster": example.options, ...example.top },
      fromVariables: new Map(Object.entries(example.variables ?? {})),
      misplacedOptions: [],
      disabledServices: [],
    }),
    directory: DIRECTORY,
    envFiles: example.envFiles?.map(local) ?? [],
    paths: Object.fromEntries(paths),
  };
}

/** All of a conversion that is printed or becomes part of a release. */
export function visibleText({ applications, ...rest }: Conversion): string {
  return JSON.stringify([applications.map(({ file }) => file), rest]);
}

/** Registers a test for each row. In `fields`, `#` stands for the digest in a secret's name. */
export function testRows(rows: readonly Row[]): void {
  for (const row of rows) {
    Deno.test(row.name, () => {
      const { applications, findings } = convert(row);
      const report = (isRefused: boolean) =>
        reportLines(findings.filter(({ kind }) => isRefused === (kind === "refused"))).join("\n");
      assertMatch(report(true), row.refused ?? /^$/);
      assertMatch(report(false), row.noted ?? /^/);
      const parts = applications.flatMap(({ name, file, secrets, needs, buildVariables }) => [
        { [name]: { ...file, stored: secrets, needs, buildVariables } },
        file["programs"],
      ]);
      const text = JSON.stringify(Object.assign({}, ...parts)).replaceAll(/_[\dA-F]{8}\b/g, "#");
      for (const [path, expected] of Object.entries(row.fields ?? {})) {
        assertEquals(valueAt(JSON.parse(text), path), expected, path);
      }
    });
  }
}

/** The value at a dotted path, like `web.listen`. */
export function valueAt(value: unknown, path: string): unknown {
  return path.split(".").reduce((parent, key) => objectOf(parent)[key], value) ?? undefined;
}

function withDefaults<T>(defaults: T, given: Record<string, Partial<T>> = {}): Record<string, T> {
  return Object.fromEntries(
    Object.entries(given).map(([name, value]) => [name, { ...defaults, ...value }]),
  );
}
