/**
 * The stages that convert a Compose project: gather the facts about each service (its *draft*),
 * *group* the services that share volumes, order the groups, and write one application for each.
 */
import { isWithin } from "../../../base/core/mod.ts";
import { objectOf, withoutRepeats } from "../model/mod.ts";
import type { ComposeProject } from "../read/mod.ts";
import { appendOnlyIn } from "./append_only.ts";
import { checkAccessRules } from "./access_rules.ts";
import { addressesOf, checkAddresses } from "./addresses.ts";
import { applicationOf } from "./applications.ts";
import { withChoices } from "./choices.ts";
import type { Conversion, ConvertedService, ConvertOptions, Protection } from "./conversion.ts";
import { dataStoreOf } from "./data_stores.ts";
import { dependenciesOf, deployOrder } from "./deploy_order.ts";
import { type Draft, draftServices } from "./drafts.ts";
import { withFailover } from "./failover.ts";
import { type Group, groupServices, isPinned, standbyOf, volumesFor } from "./groups.ts";
import { knownImageOf, serverNameOf, serverOf } from "./servers.ts";
import { stackOf } from "./stack.ts";

/**
 * Converts a project to applications. It does no I/O, and reports every problem as a finding.
 * While a service's image is unknown, nothing is refused that its `EXPOSE` or `VOLUME` could
 * settle.
 */
export function convertProject(project: ComposeProject, options: ConvertOptions): Conversion {
  const expanded = project.failover ? withFailover(project, options, convertAsWritten) : project;
  return convertAsWritten(expanded, options);
}

function convertAsWritten(project: ComposeProject, options: ConvertOptions): Conversion {
  const stack = stackOf(project, options);
  const drafts = draftServices(stack);
  checkAddresses(drafts);
  for (const draft of drafts) checkAccessRules(draft, stack);
  const groups = groupServices(drafts, stack);
  const order = [...deployOrder(groups)];
  const applications = order.map(([group, needs]) => ({
    ...applicationOf(withChoices(group, stack), groups, stack),
    needs: [...needs].map(({ name }) => name),
    server: serverOf(group, stack),
  }));
  return {
    project: project.name,
    applications,
    services: order.flatMap(([group]) =>
      group.drafts.map((draft) => summaryOf(draft, group, drafts))
    ),
    leftOut: stack.absent.filter(({ state }) => state === "left-out").map(({ name }) => name),
    findings: withoutRepeats(stack.findings),
  };
}

function summaryOf(
  draft: Draft,
  group: Group,
  drafts: readonly Draft[],
): ConvertedService {
  const volumes = (draft.service.options.replicated ? [] : volumesFor(draft, group))
    .filter((volume) => draft.volumes.some(({ path }) => isWithin(path, volume.path)));
  const isDataStore = dataStoreOf(draft.service) !== undefined;
  return {
    name: draft.service.name,
    application: group.name,
    ...draft.service.options.replicated && { server: serverNameOf(group.name) },
    program: draft.service.name,
    image: draft.image.label,
    runsOnce: draft.runs === "once",
    addresses: addressesOf(draft),
    volumes: volumes.map(({ name, path, kind, source, fields }) => (
      { name, path, kind, source, isSeeded: fields.seed !== undefined }
    )),
    protection: protectionOf(draft, group),
    dependencies: dependenciesOf(draft, drafts),
    savesRarely: draft.snapshots !== undefined && appendOnlyIn(draft, group) === undefined,
    isDataStore,
    isPostgres: isDataStore && knownImageOf(draft.service) !== undefined,
  };
}

function protectionOf({ service }: Draft, group: Group): Protection {
  if (service.options.replicated) return "replicated";
  const standby = standbyOf(group);
  if (!standby || !isPinned(group)) return "none";
  const waits = service.options.site && objectOf(standby)["wait"] !== false;
  return waits ? "waiting standby" : "asynchronous standby";
}
