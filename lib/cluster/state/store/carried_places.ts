import {
  type CarriedPaths,
  EncodedJson,
  type JsonObject,
  plainJson,
} from "../../../base/core/mod.ts";

/** Where a command may keep large values unparsed: a tree of field names, `[]` for any element. */
export type CarriedPlaces = ReadonlyMap<string, CarriedPlaces>;

/** Builds the tree of paths such as `jobs[].body`. Its leaves are empty. */
export function placesOf(paths: CarriedPaths): CarriedPlaces {
  type Branch = Map<string, Branch>;
  const root: Branch = new Map();
  for (const path of paths) {
    let branch = root;
    for (const step of path.replaceAll("[]", ".[]").split(".")) {
      if (!branch.has(step)) branch.set(step, new Map());
      branch = branch.get(step) as Branch;
    }
  }
  return root;
}

/** Parses each `EncodedJson` in a command, except at the `places` where its table accepts one. */
export function plainExcept(value: unknown, places: CarriedPlaces | undefined): unknown {
  if (typeof value !== "object" || value === null || places?.size === 0) return value;
  if (places === undefined || value instanceof EncodedJson) return plainJson(value);
  if (Array.isArray(value)) return value.map((item) => plainExcept(item, places.get("[]")));
  let fields = value as JsonObject;
  for (const name in value) {
    if (typeof fields[name] !== "object") continue;
    const plain = plainExcept(fields[name], name === "[]" ? undefined : places.get(name));
    if (plain !== fields[name]) fields = { ...fields, [name]: plain };
  }
  return fields;
}
