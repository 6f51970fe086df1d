import { readdirSync, readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { TOP } from "./bundle.ts";

const ROOT = fileURLToPath(TOP);

/**
 * The licenses of the npm packages in a bundle. The bundler starts the code of each file with its
 * path in Deno's cache, so call this before `withoutCachePaths`.
 */
export function bundledLicenses(directory: string): string {
  const packages = readdirSync(directory).filter((name) => name.endsWith(".js")).flatMap((name) =>
    readFileSync(join(directory, name), "utf8")
      .match(/(?<=^\/\/ ).*?\/npm\/.+?\/\d+\.\d+\.\d+(?:[-_][\w.]+)?(?=\/)/gm) ?? []
  );
  if (packages.length === 0) throw new Error("Cannot find the npm packages in the bundle");
  return [...new Set(packages)].map((path) => {
    const read = (file: string) => readFileSync(resolve(ROOT, path, file), "utf8");
    const { name, version, license } = JSON.parse(read("package.json"));
    const texts = readdirSync(resolve(ROOT, path)).sort()
      .filter((file) => /^(?:(?:un)?licen[cs]e|notice|copying)\b/i.test(file)).map(read);
    return [`== ${name} ${version} (${license})\n`, ...texts].join("\n");
  }).sort().join("\n");
}
