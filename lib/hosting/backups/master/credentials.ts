import { CLUSTER_OWNER } from "../../secrets/mod.ts";
import type { BackupRecord, BackupSettings } from "../backups_table.ts";
import { type RepositoryAccess, shownAddress } from "../protocol/mod.ts";
import { type BackupsDependencies, write } from "./session.ts";

/** The credentials get a new name first, so that a crash leaves the old settings or the new. */
export async function storeRepository(
  dependencies: BackupsDependencies,
  access: RepositoryAccess,
  settings: Omit<BackupSettings, "repository" | "secret">,
  fields: Partial<BackupRecord>,
): Promise<void> {
  const secret = `REPOSITORY_${dependencies.node.ports.ids.next().replaceAll("-", "")}`;
  await deleteUnusedCredentials(dependencies);
  await dependencies.secrets.writer.set(CLUSTER_OWNER, { [secret]: JSON.stringify(access) });
  const repository = shownAddress(access.repository);
  await write(dependencies, { ...fields, settings: { ...settings, repository, secret } });
  await deleteUnusedCredentials(dependencies);
}

/** Deletes the credentials that the settings do not name. */
export async function deleteUnusedCredentials(
  { table, secrets, over }: BackupsDependencies,
): Promise<void> {
  const { settings } = (await table.read()).record;
  await secrets.refresh();
  for (const { name } of secrets.own()) {
    over.throwIfAborted();
    if (name !== settings?.secret) await secrets.writer.delete(CLUSTER_OWNER, name);
  }
}
