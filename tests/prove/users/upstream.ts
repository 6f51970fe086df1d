/**
 * The two parts of popular images that neither Debian nor conda-forge packages. Put them into a
 * directory, and name that in `MUSTER_PROVE_UPSTREAM`. Without it, the proof uses stand-ins.
 *
 * - `docker-entrypoint.sh`, from `17/trixie` of the repository docker-library/postgres.
 * - `s6-overlay-noarch.tar` and `s6-overlay-ARCH.tar`, from a release of version 3, decompressed.
 *
 * @module
 */
const DIRECTORY = Deno.env.get("MUSTER_PROVE_UPSTREAM");

/** Whether the proof runs the real programs. */
export const HAS_UPSTREAM: boolean = DIRECTORY !== undefined;

/** The entrypoint of the official PostgreSQL image. */
export function postgresEntrypoint(): Uint8Array {
  return Deno.readFileSync(`${DIRECTORY}/docker-entrypoint.sh`);
}

/** s6-overlay, as two layers. */
export function s6Overlay(): Uint8Array[] {
  return ["noarch", Deno.build.arch]
    .map((part) => Deno.readFileSync(`${DIRECTORY}/s6-overlay-${part}.tar`));
}
