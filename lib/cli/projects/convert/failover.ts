/**
 * Expands `failover: true` into the options that a user could have written for each service, so
 * that every check of those applies. The choice does not depend on the number of hosts.
 */
import { defaultVolumesOf } from "../../../hosting/apps/config/mod.ts";
import { type ComposeService, objectOf, reporter } from "../model/mod.ts";
import type { ComposeProject } from "../read/mod.ts";
import type { Conversion, ConvertOptions } from "./conversion.ts";
import { hasDataInServer } from "./servers.ts";
import { fieldOf } from "./values.ts";

/**
 * Makes each PostgreSQL service `replicated`, and gives any other application with volumes a
 * `standby` copy of them, unless the file chooses. `convert` is tried to see if replication works.
 */
export function withFailover(
  written: ComposeProject,
  options: ConvertOptions,
  convert: (project: ComposeProject, options: ConvertOptions) => Conversion,
): ComposeProject {
  const { applications, services } = convert(written, options);
  const findings = [...written.findings];
  let project = written;
  for (const { name: app, file, services: names } of applications) {
    const own = written.services.filter(({ name }) => names.includes(name));
    if (own.some((service) => hasChosen(service) || !mayRunOnVoter(service, options))) continue;
    const live = fieldOf(options.liveFiles ?? {}, app);
    // Once a server has the data, an edit that it cannot take must be refused.
    const isRedirected = !live && fieldOf(options.programsWithData ?? {}, app) !== undefined;
    const isMoved = isRedirected || hasDataInServer(app, options);
    if (!isMoved && defaultVolumesOf(file).length === 0) continue;
    const database = services.find(({ application, isPostgres, volumes }) =>
      application === app &&
      (isMoved || (isPostgres && volumes.some(({ kind }) => kind !== "image")))
    );
    const candidate = own.find(({ name }) => name === database?.name);
    if (candidate !== undefined && candidate.options.replicated !== false) {
      const replicated = withOptions(project, candidate, { replicated: true });
      // An init script is an obstacle only without data. If the first deploy has chosen a standby
      // for that reason, the second must not move the database.
      const asked = live?.["standby"] ? { ...options, programsWithData: {} } : options;
      const trial = isMoved ? [] : convert(replicated, asked).findings;
      const obstacle = trial.find(({ kind }) => kind === "refused");
      if (obstacle === undefined) {
        project = replicated;
        continue;
      }
      const text = `it cannot be replicated, so it gets a standby: ${obstacle.text}`;
      reporter(findings, candidate.name)("fact", obstacle.setting, text);
    }
    const first = own[0] as ComposeService;
    const applicationFields = { ...first.options.applicationFields, standby: true };
    project = withOptions(project, first, { applicationFields });
  }
  return { ...project, findings };
}

function hasChosen({ options }: ComposeService): boolean {
  return options.replicated === true || options.applicationFields.standby !== undefined;
}

/** Only a member that may vote can have a standby or a copy of a database. */
function mayRunOnVoter({ options }: ComposeService, { hosts = [] }: ConvertOptions): boolean {
  const wanted = Object.entries(objectOf(options.programFields.on));
  return hosts.length === 0 ||
    hosts.some(({ isTrusted, tags }) =>
      isTrusted && wanted.every(([key, value]) => tags[key] === value)
    );
}

function withOptions(
  project: ComposeProject,
  service: ComposeService,
  added: Partial<ComposeService["options"]>,
): ComposeProject {
  const changed = { ...service, options: { ...service.options, ...added } };
  return {
    ...project,
    services: project.services.map((each) => each === service ? changed : each),
  };
}
