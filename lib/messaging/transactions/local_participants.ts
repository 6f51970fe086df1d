/** Lets a handler in the node's own process take part in transactions, as a worker can. */
import type { Json } from "../../base/core/mod.ts";
import type { NodeContext } from "../../base/part/mod.ts";
import {
  checkParticipantHooks,
  type HandleOptions,
  type ParticipantChannel,
  type ParticipantPool,
  type Rpc,
  runHandler,
  type ServiceHandler,
} from "../../base/rpc/mod.ts";
import { type LazyRoles, warnOfRecovery } from "./lazy_roles.ts";
import { BRANCH_SERVICE } from "./protocol/mod.ts";
import type { ResourceKeeper } from "./resource_keeper.ts";

interface Dependencies {
  readonly node: NodeContext;
  readonly registry: Rpc["registry"];
  readonly roles: LazyRoles;
  /** This node's databases, by resource name. */
  readonly keepers: () => ReadonlyMap<string, ResourceKeeper>;
  readonly stopped: AbortSignal;
}

/**
 * Registers a handler. If it is `transactional`, it becomes a participant, and the branches (its
 * shares of transactions) that it had prepared before a restart are recovered in the background.
 *
 * @returns a function that withdraws the handler.
 */
export function offerHandler(
  { node, registry, roles, keepers, stopped }: Dependencies,
  service: string,
  handler: ServiceHandler,
  options: HandleOptions,
): () => void {
  const { concurrency, queue, schema, cache, subscribe, transactional } = options;
  const commonOptions = { concurrency, queue, schema, cache, subscribe };
  if (!transactional) return registry.handle(service, handler, commonOptions);
  if (transactional !== true) checkParticipantHooks(transactional);
  const loading = roles.load().then(({ code }) =>
    new code.Participant(
      node.ports.clock,
      transactional,
      (resource) => keepers().get(resource)?.resource.connect(),
    )
  );
  const call: ParticipantChannel["call"] = async (body, context, fate) => {
    // A control call asks the participant to prepare, commit or abort, and runs no handler.
    const isControl = context.service === BRANCH_SERVICE;
    // From here on the handler may run, so the caller cannot assume that a retry is safe.
    if (!isControl) fate.isUnstarted = false;
    const participant = await loading;
    if (isControl) return await participant.control(body);
    const run = () => runHandler(handler, body, context);
    return await participant.run(context, run) as Json;
  };
  const participants: ParticipantPool = {
    services: [service],
    isLocal: true,
    reserve: async (context) => ({
      call,
      concurrency: concurrency ?? Infinity,
      hasOnePhase: true,
      release: await registry.occupy(service, context),
    }),
  };
  const withdraw = registry.handle(service, handler, { ...commonOptions, participants });
  loading.then((participant) => stopped.aborted ? [] : participant.recover()).then(
    (branchIds) => registry.transactions?.recover({ call }, [service], branchIds),
    (error) => warnOfRecovery(node, service, error),
  );
  return withdraw;
}
