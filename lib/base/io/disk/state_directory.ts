import { diskMessageOf, type StateDirectory } from "../../core/mod.ts";
import { mayUse } from "../read_file.ts";
import { folderFailure } from "./folder_files.ts";

/**
 * Creates `muster/NAME` in the platform's place for a user's state, private to the user. It never
 * prompts, and does not create a missing home.
 *
 * @throws {ClusterError} `STORE_FAILED` if another user owns it, and so controls what is in it.
 */
export function makeStateDirectory(
  name: string,
  environment: (variable: string) => string | undefined,
): StateDirectory {
  const place = statePlace(environment);
  if (place === undefined) return { obstacle: "this user has no home directory" };
  const root = `${place}/muster`;
  if (!mayUse("read", root) || !mayUse("write", root)) {
    return { obstacle: `the node needs --allow-read and --allow-write for ${root}` };
  }
  const path = `${root}/${name}`;
  try {
    const home = environment("HOME");
    if (home && place.startsWith(`${home}/`) && mayUse("read", home)) Deno.statSync(home);
    Deno.mkdirSync(root, { recursive: true, mode: 0o700 });
  } catch (error) {
    return { obstacle: `cannot create ${root}: ${diskMessageOf(error)}` };
  }
  checkOwner(root);
  try {
    Deno.mkdirSync(path, { recursive: true, mode: 0o700 });
  } catch (error) {
    return { obstacle: `cannot create ${path}: ${diskMessageOf(error)}` };
  }
  // Even without our uid, this detects another user's directory: we could use only an open one.
  checkOwner(path);
  return { path };
}

function statePlace(environment: (variable: string) => string | undefined): string | undefined {
  // A relative path would depend on the working directory, so the XDG specification ignores it.
  const absolute = (variable: string) => environment(variable)?.match(/^(?:[/\\]|\w:).*/s)?.[0];
  const chosen = absolute("XDG_STATE_HOME");
  if (chosen !== undefined) return chosen;
  if (Deno.build.os === "windows") return absolute("LOCALAPPDATA");
  const home = absolute("HOME");
  const below = Deno.build.os === "darwin" ? "Library/Application Support" : ".local/state";
  return home === undefined ? undefined : `${home}/${below}`;
}

function checkOwner(root: string): void {
  if (Deno.build.os === "windows") return;
  const { uid, mode } = Deno.statSync(root);
  const knowsUser = Deno.permissions.querySync({ name: "sys", kind: "uid" }).state === "granted";
  const wayOut = "use --data DIR or --in-memory";
  if (knowsUser && uid !== Deno.uid()) {
    throw folderFailure(root, `it belongs to another user; ${wayOut}`);
  }
  if (((mode ?? 0) & 0o022) !== 0) {
    throw folderFailure(root, `other users can write to it; run chmod 700 on it, or ${wayOut}`);
  }
}
