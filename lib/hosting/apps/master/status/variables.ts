import { programsOf } from "../../config/mod.ts";
import type { ProgramVariables, VariablesView } from "../../protocol/mod.ts";
import { type AppRecord, releaseOf } from "../../records.ts";
import { getsSecret, namedSecrets } from "../../secret_scope.ts";

/** The variables of the live release, and the names of the secrets that each program gets. */
export function variablesView(record: AppRecord): VariablesView {
  const release = releaseOf(record, record.live);
  if (release === undefined) return { release: null, env: {}, programs: [] };
  const { number, application } = release;
  // With `"secrets": "*"`, the file does not name the secrets. `record.live.secrets` does, since
  // the rollout records there which version of each secret it used.
  const names = new Set([...namedSecrets(application), ...Object.keys(record.live?.secrets ?? {})]);
  const programs = programsOf(application).map((program): ProgramVariables => {
    const { name, envFile } = program.plan;
    return {
      program: name,
      env: (application.programs[name]?.["env"] ?? {}) as ProgramVariables["env"],
      ...envFile && { envFile },
      secrets: [...names].filter((secret) => getsSecret(application, program, secret)).sort(),
    };
  });
  return { release: number, env: application.env ?? {}, programs };
}
