/**
 * Recognizes the releases of `muster postgres`, which deploys a database as an ordinary application
 * whose files are the scripts that run Patroni.
 *
 * A variable in the application's `env` marks such a release, and holds the scripts' revision.
 */
import { VERSION } from "../../../base/core/mod.ts";
import { scriptsRevisionIn } from "../../../base/migrations/releases/mod.ts";
import type { Application } from "./application.ts";

/** The secret from which `muster postgres link` derives each application's password. */
export const LINK_KEY = "POSTGRES_LINK_KEY";

const REVISION_VARIABLE = "POSTGRES_SCRIPTS_REVISION";
/** Raise it with each change of the scripts that existing databases should get. */
const SCRIPTS_REVISION = 4;

/** The variable that marks a release with this version's scripts. */
export const POSTGRES_MARK: Readonly<Record<string, string>> = {
  [REVISION_VARIABLE]: String(SCRIPTS_REVISION),
};

/** The message of such a release. */
export const POSTGRES_MESSAGE: string = `muster postgres ${VERSION}, scripts ${SCRIPTS_REVISION}`;

/** What decides whether a stored release is a database's. */
export interface MarkedRelease {
  /** Its application file. */
  readonly application: Application;
  /** The message of its deploy. */
  readonly message: string;
}

/** Whether an application has the volume and the secret that every database has had. */
export function hasDatabaseLayout({ volumes, secrets }: Application): boolean {
  return volumes?.["data"]?.copies !== undefined && secrets?.includes(LINK_KEY) === true;
}

/** The kind of a release in the master's table. */
export function releaseKindOf(release: MarkedRelease): "application" | "postgres" {
  return scriptsRevisionOf(release) === undefined ? "application" : "postgres";
}

/** The advice for a database whose live release has older scripts than this version. */
export function postgresUpdateNote(live: MarkedRelease): string | undefined {
  const revision = scriptsRevisionOf(live);
  if (revision === undefined || revision >= SCRIPTS_REVISION) return undefined;
  const { name } = live.application;
  return `Its scripts lack the fixes of Muster ${VERSION}: run muster postgres update ${name}`;
}

function scriptsRevisionOf({ application, message }: MarkedRelease): number | undefined {
  if (!hasDatabaseLayout(application)) return undefined;
  const revision = application.env?.[REVISION_VARIABLE];
  return revision === undefined ? scriptsRevisionIn(message) : Number(revision);
}
