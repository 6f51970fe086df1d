/** Finds live passwords that anybody can guess, because `env` has a variable's name for them. */
import { credentialsIn } from "../../../base/core/mod.ts";
import { REFUSES_REFERENCES } from "../../../base/previous_release/mod.ts";
import { unexpandedVariables } from "../../../hosting/workers/configuration/mod.ts";
import { compareVersions } from "./checks.ts";
import type { Cluster } from "./cluster.ts";

/** A reference that is a whole value, or a URL's password. Elsewhere it may be a port's variable. */
const AS_PASSWORD = /^\$(\w+|\{.*\})$|:\$(\w+|\{[^}]*\})@/;

/** What to fix before the first of the members, which run `versions`, is upgraded. */
export async function passwordProblems(
  cluster: Cluster,
  versions: readonly string[],
): Promise<string[]> {
  if (versions.some((version) => compareVersions(version, REFUSES_REFERENCES) >= 0)) return [];
  return [...await cluster.variables()].flatMap(([app, { env: shared, programs }]) => {
    const names = programs.flatMap(({ env: own, secrets }) => {
      // A reference to a secret is replaced by `substitute`, or perhaps by the program itself.
      const credentials = Object.entries(credentialsIn({ ...shared, ...own }));
      const env = Object.fromEntries(credentials.filter(([, value]) => AS_PASSWORD.test(value)));
      const program = { command: [], env, substitute: secrets };
      return unexpandedVariables({ programs: { program } }).map(({ name }) => name);
    });
    if (names.length === 0) return [];
    return `${app} runs with a variable's name instead of its value in ` +
      `${[...new Set(names)].join(", ")}: first store the value with muster secret set, move it ` +
      'from "env" to "secrets", and deploy; or pass --force if that text is meant';
  });
}
