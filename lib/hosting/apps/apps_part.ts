import type { CertificateUsers } from "../certificates/mod.ts";
import {
  ClusterError,
  type IsolationOptions,
  lacksAdmin,
  type Metric,
  needToDeploy,
  type NodeId,
  retry,
} from "../../base/core/mod.ts";
import { type LogRetention, LOGS_SERVICE } from "../logs/mod.ts";
import type { MemberLogs } from "../logs/store/mod.ts";
import { type HostNode, MasterRole, type Part, type SystemServices } from "../../base/part/mod.ts";
import type { ServedCall } from "../../base/rpc/mod.ts";
import type { AppSecrets, SecretUsers } from "../secrets/mod.ts";
import type { AgreedTable } from "../../cluster/state/mod.ts";
import type { Accepting } from "./agent/mod.ts";
import { APP_TABLE, type AppCommand, type AppTable } from "./app_table.ts";
import { certificateUsers } from "./certificate_users.ts";
import { copiedVolume, copyOf, lossObstacle } from "./copies/mod.ts";
import {
  LEASE_SERVICE,
  MOVE_SERVICE,
  PULL_SERVICE,
  STANDBY_SERVICE,
  VOLUMES_SERVICE,
} from "./data_services.ts";
import { STORE_SERVICE, type StoreCall, type StoreReply } from "./patroni_store/mod.ts";
import type { Commands, CommandSource } from "./exec/mod.ts";
import type { AppDependencies } from "./dependencies.ts";
import { DEPLOY_CALL_MS, REMOVAL_CHECK_MS, STREAM_READ_PAUSE_MS } from "./limits.ts";
import type {
  Driver,
  MasterDependencies,
  Operator,
  RedirectRequests,
  VolumeRestores,
} from "./master/mod.ts";
import {
  APPLICATIONS,
  type AppOp,
  type AppReply,
  type AppRequest,
  checkVotersIsolate,
  COMPARE_SERVICE,
  COPY_READ_SERVICE,
  DATABASE_SOFTWARE_SERVICE,
  DATABASE_USAGE_SERVICE,
  DISK_SERVICE,
  EXEC_SERVICE,
  type ExecRequest,
  type ExecResult,
  FILES_FETCH_SERVICE,
  FILES_READ_SERVICE,
  FILES_SERVICE,
  IMAGE_CHECK_SERVICE,
  IMAGES_SERVICE,
  needsOfAppRequest,
  notIsolated,
  PORT_CHECK_SERVICE,
  type ProjectView,
  type TunnelResult,
  type VolumeList,
  withFilesOf,
} from "./protocol/mod.ts";
import { type AppRecord, isAdmitted, type NamedMember } from "./records.ts";
import { secretUsers } from "./secret_users.ts";
import {
  ACCESS_SERVICE,
  COMMAND_SERVICE,
  CONTACT_SERVICE,
  DEPLOYS_TAG,
  ISOLATED_COMMAND_SERVICE,
  MASTER_SERVICE,
  type Relayed,
  SYNC_SERVICE,
} from "./sync.ts";
import type { ProxyPortOptions } from "./peers/mod.ts";

/** Deploys on one node. The code for the master, and for `--deploys`, loads when it is needed. */
export class Apps implements Part {
  /** Its prefix in metrics and logs. */
  readonly name = "apps";
  /** The services for operators, for members' agents, and for files. */
  readonly services: SystemServices = {
    ...APPLICATIONS.offer((request, call) => this.#relay(request, call)),
    ...MASTER_SERVICE.offer((relayed, call) => this.#operate(relayed, call)),
    ...SYNC_SERVICE.offer(async (report, { from, signal }) =>
      await (await this.#driver.begin()).sync(from as NodeId, report, signal)
    ),
    ...ACCESS_SERVICE.offer(({ member, app }) => this.#mayRead(member as NodeId, app)),
    ...STORE_SERVICE.offer((request, call) => this.#serveStore(request, call)),
    ...CONTACT_SERVICE.offer((_, { from }) => this.#accepted().peers.contactFor(from as NodeId)),
    ...PORT_CHECK_SERVICE.offer(async (_, { signal }) => ({
      problems: await this.#accepted().peers.check(signal),
    })),
    ...IMAGE_CHECK_SERVICE.offer(() => this.#checkImages()),
    ...LOGS_SERVICE.offer(async (request, { signal }: ServedCall) => {
      const page = await (this.#accepting?.logs ?? this.#logs)?.read(request, signal);
      return page ?? { lines: [], next: 0, end: 0, isKnown: false };
    }),
    ...DATABASE_USAGE_SERVICE.offer((request) => this.#accepted().databases.serve(request)),
    ...DATABASE_SOFTWARE_SERVICE.offer(({ settings = [] }) =>
      this.#accepted().databases.software(settings)
    ),
    ...DISK_SERVICE.offer((request) => this.#accepted().disk.serve(request)),
    ...EXEC_SERVICE.offer((request, call) => this.#relayCommand(request, call)),
    ...COMMAND_SERVICE.offer((request, call) =>
      (this.#commands ?? this.#accepted().commands).serve(request, call)
    ),
    ...ISOLATED_COMMAND_SERVICE.offer((request, call) => {
      const { isolates, commands } = this.#accepted();
      if (isolates) return commands.serve(request, call);
      throw notIsolated("A token without admin", [this.#node.self.name]);
    }),
    ...VOLUMES_SERVICE.offer((request, call) => this.#accepted().volumes.serve(request, call)),
    ...MOVE_SERVICE.offer((round, call) => this.#accepted().standbys.transfers.serve(round, call)),
    ...LEASE_SERVICE.offer(async (report, { from }) =>
      await (await this.#driver.begin()).standbys.renew(from as NodeId, report)
    ),
    ...STANDBY_SERVICE.offer((request, call) => this.#accepted().standbys.serve(request, call)),
    ...COMPARE_SERVICE.offer((order, call) => this.#accepted().comparisons.compare(order, call)),
    ...COPY_READ_SERVICE.offer((order, call) => this.#accepted().comparisons.read(order, call)),
    ...IMAGES_SERVICE.offer(async (request, call) => {
      const { relayImageRequest } = await import("./images/mod.ts");
      const ask = (plan: AppRequest<"plan">) => this.#readForStream(plan, call);
      return await relayImageRequest(this.#below.rpc.client, ask, request, call);
    }),
    ...PULL_SERVICE.offer((order, call) => this.#accepted().pulls.serve(order, call)),
    ...FILES_SERVICE.offer((request, call) => {
      if (request.op !== "read") return this.#accepted().files.serve(request, call);
      throw new ClusterError("FORBIDDEN", "Files can be read only by members");
    }),
    ...FILES_FETCH_SERVICE.offer(({ app, files, sources }, { signal }) =>
      this.#accepted().files.keepUpload(app, files, { sources: sources as NodeId[], signal })
    ),
    ...FILES_READ_SERVICE.offer((request, call) => this.#accepted().files.serveRead(request, call)),
  };
  /** Tells the secrets part which members need which secret. */
  readonly secretUsers: SecretUsers;
  /** Tells the certificates part which names are served, and where. */
  readonly certificateUsers: CertificateUsers;
  readonly #node: HostNode;
  readonly #tags: Readonly<Record<string, string>>;
  readonly #below: AppDependencies;
  readonly #table: AgreedTable<AppTable, AppCommand>;
  readonly #secrets: () => AppSecrets | undefined;
  #accepting: Accepting | undefined;
  /** Set by `logsInMemory`. */
  #logs: MemberLogs | undefined;
  /** Set by `commandsIn`. */
  #commands: Commands | undefined;
  /** A new master needs no trigger of its own: members that accept deploys report to it at once. */
  readonly #driver: MasterRole<Driver>;

  /** Sets no timer and sends nothing until deploys are used. Only a secured node has `secrets`. */
  constructor(
    node: HostNode,
    tags: Readonly<Record<string, string>>,
    below: AppDependencies,
    secrets: () => AppSecrets | undefined,
  ) {
    this.#node = node;
    this.#tags = tags;
    this.#below = below;
    this.#table = below.state.table(APP_TABLE);
    this.#driver = new MasterRole(below.consensus, async (over) => {
      const { Driver } = await import("./master/mod.ts");
      return new Driver(this.#dependencies, over);
    });
    this.#secrets = secrets;
    this.certificateUsers = certificateUsers(below, () => this.#table.copy.apps.values());
    this.secretUsers = secretUsers(
      below,
      (app) => this.#table.copy.apps.get(app),
      {
        rolled: async (...wanted) => await (await this.#driver.begin()).rolled(...wanted),
        behind: async (...wanted) => await (await this.#driver.begin()).behind(...wanted),
        lost: async () => await (await this.#driver.begin()).lostSecrets(),
        forget: async (...wanted) => await (await this.#driver.begin()).forgetSecret(...wanted),
        admit: async (staging, stage) => {
          const driver = await this.#driver.begin();
          const { admitStaging } = await import("./master/mod.ts");
          return await admitStaging(this.#dependencies, driver, staging, stage);
        },
        checkIsolated: async () =>
          checkVotersIsolate("A token without admin", (await this.#driver.begin()).roster.hosts()),
      },
    );
  }

  /** Returns the part that makes this node run what is deployed. */
  accept(
    retention: Partial<LogRetention> = {},
    isolation?: IsolationOptions,
    proxyPort?: ProxyPortOptions,
    tcpHost?: string,
  ): Part {
    return {
      name: "deploys",
      start: async () => {
        const { acceptDeploys } = await import("./agent/mod.ts");
        this.#accepting = await acceptDeploys(
          this.#node,
          this.#tags,
          this.#below,
          this.#secrets(),
          retention,
          isolation,
          proxyPort,
          tcpHost,
        );
      },
      joined: () => this.#accepting?.joined(),
      drain: () => this.#accepting?.cron.drain(),
      afterPrograms: () => this.#accepting?.standbys.flush(),
      stop: () => this.#accepting?.stop(),
      status: () => this.#accepting?.readiness() ?? { unstarted: [] },
      metrics: (): Iterable<Metric> => this.#accepting?.metrics() ?? [],
    };
  }

  /** Returns the part that keeps applications' logs on a node that accepts no deploys. */
  logsInMemory(): Part {
    return {
      name: "logs",
      start: async () => {
        this.#logs = new (await import("../logs/store/mod.ts")).MemberLogs(this.#node);
      },
      stop: () => this.#logs?.stop(),
    };
  }

  /** Adds a line to the logs of `logsInMemory`. */
  log(line: Parameters<MemberLogs["add"]>[0]): void {
    this.#logs?.add(line);
  }

  /** Returns the part that runs all commands here, on a node that accepts no deploys. */
  commandsIn(source: CommandSource): Part {
    return {
      name: "commands",
      start: async () => {
        const { Commands } = await import("./exec/mod.ts");
        this.#commands = new Commands(this.#node, await this.#below.workers.processes(), source);
      },
      stop: () => this.#commands?.stop(),
    };
  }

  /** The members that are drained, by the local copy. */
  get drained(): NodeId[] {
    return [...this.#table.copy.drains.keys()];
  }

  /** The local copy of the records. */
  get records(): ReadonlyMap<string, AppRecord> {
    return this.#table.copy.apps;
  }

  /** The members that are drained, are approved, or have a volume, by the local copy. */
  get remembered(): NamedMember[] {
    const named = this.records.values().flatMap(({ approved, volumes = {} }) => [
      ...approved,
      ...Object.values(volumes).flatMap(({ holder, copies }) =>
        copies?.placed.map(({ member }) => member) ?? holder ?? []
      ),
    ]);
    return [...this.#table.copy.drains.values(), ...named];
  }

  /** Throws `BAD_REQUEST` if a replicated volume cannot safely lose its copy on the member `id`. */
  async checkRemoval(id: NodeId): Promise<void> {
    const { membership, state: { leaderCalls } } = this.#below;
    const { name = id, tags = {} } = membership.member(id) ?? {};
    const hasCopy = this.records.values().some((each) => copyOf(copiedVolume(each)?.[1], id));
    // If this node has no replica of the state, it has no records, and only the master can tell.
    const mayHaveCopy = this.records.size === 0 && DEPLOYS_TAG in tags;
    if (!hasCopy && !mayHaveCopy) return;
    const operator = { principal: null, seesOutput: false, waitMs: 0 };
    const list = await MASTER_SERVICE.call(
      { ...operator, request: { op: "volumes" } },
      (service, body) => leaderCalls.call(service, body, REMOVAL_CHECK_MS, undefined, true),
    ).catch((error) => hasCopy ? Promise.reject(error) : { volumes: [] });
    for (const volume of (list as VolumeList).volumes) {
      const obstacle = lossObstacle(volume.replication?.copies ?? [], id);
      if (obstacle === undefined) continue;
      const reason = `${name} has a copy of ${volume.app}/${volume.name}, and ${obstacle}`;
      throw new ClusterError("BAD_REQUEST", `${reason}; muster remove --force removes it anyway`);
    }
  }

  /** What this member has for applications; `undefined` without `--deploys`. */
  get accepting(): Accepting | undefined {
    return this.#accepting;
  }

  /** On the master: the records, the members and their volumes, for backups and projects. */
  async onMaster(): Promise<
    { driver: Driver; restores: VolumeRestores; redirects: RedirectRequests }
  > {
    const driver = await this.#driver.begin();
    const { RedirectRequests, VolumeRestores } = await import("./master/mod.ts");
    const restores = new VolumeRestores(this.#dependencies, driver);
    return { driver, restores, redirects: new RedirectRequests(this.#dependencies, driver) };
  }

  /** On the master: serves a request whose rights have been checked. */
  async serve(request: AppRequest, operator: Operator): Promise<AppReply> {
    const driver = await this.#driver.begin();
    const { OperatorRequest } = await import("./master/mod.ts");
    return await new OperatorRequest(this.#dependencies, driver, operator).serve(request);
  }

  /** The master's code is large, so it is preloaded only if a member accepts deploys. */
  preload(): Promise<unknown> | undefined {
    const isUsed = this.#accepting !== undefined ||
      this.#below.membership.members().some(({ tags }) => DEPLOYS_TAG in tags);
    if (!isUsed) return undefined;
    const gateway = this.#accepting && import("./patroni_store/gateway/mod.ts");
    const rounds = this.#accepting?.standbys.loadRounds();
    const disk = this.#accepting?.disk.preload();
    return Promise.all([import("./master/mod.ts"), import("./exec/mod.ts"), gateway, rounds, disk]);
  }

  /** Ends the master's work. */
  stop(): void {
    this.#driver.stop();
  }

  /** Only the master reports placement and programs with `cron`, which belong to no one member. */
  metrics(): Iterable<Metric> {
    return this.#driver.current?.metrics() ?? [];
  }

  /** Whether a program may be down, which is worth a survey. Only the master can tell. */
  lacksInstances(): boolean {
    const assessment = this.#driver.current?.assess();
    return this.records.keys()
      .some((app) => !this.#below.hold.holds(`app:${app}`) && assessment?.lacksInstances(app));
  }

  get #dependencies(): MasterDependencies {
    return { ...this.#below, node: this.#node, table: this.#table, secrets: this.#secrets() };
  }

  async #relay(
    request: AppRequest,
    { principal, rights, deadline, signal }: ServedCall,
  ): Promise<AppReply> {
    const { clock, ids } = this.#node.ports;
    // This member's own retries must not start a second rollout either.
    if (request.op === "deploy" || request.op === "rollback" || request.op === "undeploy") {
      request.requestId ??= ids.next();
    }
    const isRestricted = lacksAdmin(rights) &&
      needsOfAppRequest(request).some(({ action }) => action !== "see");
    const seesOutput = isRestricted || !this.#below.membership.isSecured ||
      rights?.allows({ action: "operate", or: needToDeploy(request) }) === true;
    const waitMs = request.op === "follow" ? request.waitMs ?? 0 : 0;
    const relayed = {
      request,
      principal: principal ?? null,
      seesOutput,
      waitMs,
      ...isRestricted && { isRestricted },
    };
    const timeoutMs = Math.max(1, Math.min(deadline - clock.now(), waitMs + 3 * DEPLOY_CALL_MS));
    const { leaderCalls } = this.#below.state;
    const reply = await MASTER_SERVICE.call(
      relayed,
      (service, body) => leaderCalls.call(service, body, timeoutMs, signal, true),
    );
    if (request.op !== "project" || !this.#below.membership.isSecured) return reply;
    const mayDeploy = (app: string) => rights?.allows(needToDeploy({ app })) === true;
    return withFilesOf(reply as ProjectView, mayDeploy);
  }

  /** Asks the master again after a failover. A client repeats its requests, but not its streams. */
  #readForStream<Op extends AppOp>(
    request: AppRequest & { op: Op },
    call: ServedCall,
  ): Promise<AppReply<Op>> {
    const { clock } = this.#node.ports;
    return retry(clock, () => this.#relay(request, call) as Promise<AppReply<Op>>, {
      pauseMs: STREAM_READ_PAUSE_MS,
      giveUpAt: clock.now() + DEPLOY_CALL_MS,
      signals: [call.signal],
      shouldRetry: (error) => ["NO_QUORUM", "UNREACHABLE"].includes(ClusterError.from(error).code),
    });
  }

  async #operate(
    { request, ...relayed }: Relayed,
    { from, signal }: ServedCall,
  ): Promise<AppReply> {
    // A member that may not vote is not believed about its client's rights.
    const mayVote = this.#below.consensus.electorate.mayVote(from as NodeId);
    const operator = {
      ...relayed,
      seesOutput: relayed.seesOutput && mayVote,
      isViaVoter: mayVote,
      signal,
    };
    return await this.serve(request, operator);
  }

  async #relayCommand(request: ExecRequest, call: ServedCall): Promise<ExecResult | TunnelResult> {
    const { relayCommand } = await import("./exec/mod.ts");
    const show = (app: string) => this.#readForStream({ op: "show", app }, call);
    const asksMaster = this.#commands === undefined;
    return await relayCommand(
      this.#node,
      this.#below,
      asksMaster ? show : undefined,
      request,
      call,
    );
  }

  async #serveStore(request: StoreCall, { from, signal }: ServedCall): Promise<StoreReply> {
    const { stores, roster } = await this.#driver.begin();
    if (stores === undefined) throw new ClusterError("NOT_SUPPORTED", "This cluster has no stores");
    const id = from as NodeId;
    return await stores.serve({ id, isTrusted: roster.isTrusted(id) }, request, signal);
  }

  /**
   * Throws if this member cannot run images. Returns false if it is not meant to: it lacks
   * isolation.
   */
  async #checkImages(): Promise<boolean> {
    if (!this.#accepting?.isolates) return false;
    const processes = await this.#below.workers.processes();
    await processes.enableImages?.("runtime");
    await processes.enableImages?.("image");
    await processes.enableImages?.(this.#accepting.hasUserPool ? "compose" : "names");
    return true;
  }

  #accepted(): Accepting {
    if (this.#accepting !== undefined) return this.#accepting;
    const reason = `${this.#node.self.name} does not accept deploys: start it with --deploys`;
    throw new ClusterError("NOT_SUPPORTED", reason);
  }

  async #mayRead(id: NodeId, app: string): Promise<boolean> {
    const driver = await this.#driver.begin();
    const host = driver.roster.host(id);
    // A project's uploads are read before their applications have records, also by the master,
    // which need not accept deploys.
    if (id === this.#node.id || host?.isTrusted) return true;
    const record = (await driver.read()).get(app);
    return record !== undefined && host !== undefined && isAdmitted(record, host);
  }
}
