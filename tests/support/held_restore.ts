import { Restore } from "../../lib/cluster/bootstrap/mod.ts";

/** Makes the `muster restore FILE` that `command` runs create a held cluster. */
export async function held<Result>(command: () => Promise<Result>): Promise<Result> {
  const { finish } = Restore.prototype;
  Restore.prototype.finish = function (backup) {
    return finish.call(this, { ...backup, isHeld: true });
  };
  return await command().finally(() => Restore.prototype.finish = finish);
}
