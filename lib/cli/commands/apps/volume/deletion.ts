/**
 * Sends the request of `muster volume delete`. The client resends it if the master changes, so this
 * first lists what there is to delete: a repeated request must neither fail because that is already
 * gone, nor delete a newer *previous copy* (files set aside by a restore or move).
 */
import type { AppRequest, VolumeList } from "../../../../hosting/apps/protocol/mod.ts";
import { ClusterError } from "../../../../base/core/mod.ts";
import type { AppClient } from "../app_client.ts";

type Deletion = AppRequest<"delete-volume">;

/** A directory that a deletion can be about. `id` is empty unless it is a previous copy. */
interface Target {
  readonly member: { readonly id: string; readonly name: string };
  readonly id: string;
}

/** Returns the list afterwards, and the previous copies that have appeared since it looked. */
export async function deleteVolume(
  client: AppClient,
  request: Deletion,
): Promise<{ list: VolumeList; spared: Target[] }> {
  const look = () => client.ask({ op: "volumes", app: request.app });
  const before = targetsIn(await look(), request);
  const isAllPrevious = request.previous === true && request.copy === undefined;
  const among = before.map(({ member, id }) => ({ member: member.id, id }));
  const list = await client.ask({ ...request, ...isAllPrevious && { among } }).catch(
    async (error) => {
      const isRefusal = ["BAD_REQUEST", "APP_NOT_FOUND"].includes(ClusterError.from(error).code);
      const after = isRefusal && before.length > 0
        ? await look().catch(() => undefined)
        : undefined;
      if (after !== undefined && isDone(request, before, after)) return after;
      throw error;
    },
  );
  const spared = targetsIn(list, request).filter((each) => isAllPrevious && !isIn(before, each));
  return { list, spared };
}

function targetsIn({ volumes }: VolumeList, { volume, previous, copy, node }: Deletion): Target[] {
  const view = volumes.find(({ name }) => name === volume);
  if (view === undefined) return [];
  const kept = view.previousCopies ?? [];
  if (previous || copy !== undefined) return kept.filter(({ id }) => id === (copy ?? id));
  const copies = view.copies.map(({ member }) => ({ member, id: "" }));
  return node === undefined ? [...copies, ...kept] : copies;
}

/** Whether what the request was about is gone. With `node`, that is what one member had. */
function isDone(request: Deletion, before: readonly Target[], after: VolumeList): boolean {
  const now = targetsIn(after, request);
  const left = before.filter((each) => isIn(now, each) || after.silent.includes(each.member.name));
  if (request.node === undefined) return left.length === 0;
  const isNamed = ({ member }: Target) =>
    member.name === request.node || member.id === request.node;
  return before.some(isNamed) && !left.some(isNamed);
}

function isIn(targets: readonly Target[], { member, id }: Target): boolean {
  return targets.some((each) => each.member.id === member.id && each.id === id);
}
