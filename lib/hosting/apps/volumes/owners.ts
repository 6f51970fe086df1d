/**
 * Checks that a volume suits an application's `users`: `"one"` (all runs as the node's user) or
 * `"image"` (as the image's users). Under `"image"`, a volume made for `"one"` would seem to belong
 * to root. Under `"one"`, a volume made for `"image"` could not be read.
 */
import { type Application, hasImageUsers } from "../config/mod.ts";
import type { Marker } from "./rules.ts";

/** A volume's record, or its marker: the file on disk that identifies it. */
type Owned = Pick<Marker, "hasImageUsers">;

/** The `users` that a volume's files are for. */
export function usersOf(volume: Pick<Marker, "hasImageUsers"> | undefined): "image" | "one" {
  return volume?.hasImageUsers ? "image" : "one";
}

/** What the record and the marker of an application's new volume say about its owners. */
export function ownersFor(application: Application): Owned {
  return hasImageUsers(application) ? { hasImageUsers: true } : {};
}

/** Whether an application's programs can use the files of a volume that is not a `source`. */
export function suitsUsers(volume: Owned | undefined, application: Application): boolean {
  return usersOf(volume) === usersOf(ownersFor(application));
}

/** Says why a volume does not suit an application. It continues "The volume is". */
export function otherUsersText(application: Application): string {
  const [made, needed] = hasImageUsers(application) ? ["one", "image"] : ["image", "one"];
  return `for "users": "${made}", but the release has "${needed}"`;
}

/** The command that makes these volumes suit an application. */
export function convertCommand(application: Application, names: readonly string[]): string {
  const titles = names.map((name) => `${application.name}/${name}`).join(" ");
  return `muster volume convert ${titles} --users ${usersOf(ownersFor(application))}`;
}
