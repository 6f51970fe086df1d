/**
 * Detects databases that run outdated scripts. `muster postgres` deploys a database as an ordinary
 * application, whose files are the scripts that run Patroni. It records their revision in the
 * release's deploy message.
 */
import { VERSION } from "../../../base/core/mod.ts";

const PREFIX = "muster postgres";
/** Raise it with each change of the scripts that existing databases should get. */
const SCRIPTS_REVISION = 4;

/** The message of a release with this version's scripts. */
export const POSTGRES_MESSAGE: string = `${PREFIX} ${VERSION}, scripts ${SCRIPTS_REVISION}`;

/** Whether `muster postgres` has deployed the release with this message. */
export function isPostgresRelease(message: string): boolean {
  return message.startsWith(PREFIX);
}

/** The advice for a database whose live release has older scripts than this version. */
export function postgresUpdateNote(app: string, message: string): string | undefined {
  // Muster 0.6.0 wrote no revision in the message. Its scripts are revision 1.
  const revision = Number(/, scripts (\d+)/.exec(message)?.[1] ?? 1);
  if (!isPostgresRelease(message) || revision >= SCRIPTS_REVISION) return undefined;
  return `Its scripts lack the fixes of Muster ${VERSION}: run muster postgres update ${app}`;
}
