import { CLUSTER_OWNER } from "../../secrets/mod.ts";
import type { BackupRecord, BackupSettings } from "../backups_table.ts";
import { type RepositoryAccess, shownAddress } from "../protocol/mod.ts";
import { type BackupsGround, write } from "./session.ts";

/** The credentials get a new name first, so that a crash leaves the old settings or the new. */
export async function storeRepository(
  ground: BackupsGround,
  access: RepositoryAccess,
  settings: Omit<BackupSettings, "repository" | "secret">,
  fields: Partial<BackupRecord>,
): Promise<void> {
  const secret = `REPOSITORY_${ground.node.ports.ids.next().replaceAll("-", "")}`;
  await deleteUnusedCredentials(ground);
  await ground.secrets.writer.set(CLUSTER_OWNER, { [secret]: JSON.stringify(access) });
  const repository = shownAddress(access.repository);
  await write(ground, { ...fields, settings: { ...settings, repository, secret } });
  await deleteUnusedCredentials(ground);
}

/** Deletes the credentials that the settings do not name. */
export async function deleteUnusedCredentials(
  { table, secrets, over }: BackupsGround,
): Promise<void> {
  const { settings } = (await table.read()).record;
  await secrets.refresh();
  for (const { name } of secrets.own()) {
    over.throwIfAborted();
    if (name !== settings?.secret) await secrets.writer.delete(CLUSTER_OWNER, name);
  }
}
