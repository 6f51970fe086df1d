import {
  type Clock,
  ClusterError,
  type Json,
  messageOf,
  type Millis,
  type SqlConnection,
  type SqlSession,
} from "../../../base/core/mod.ts";
import {
  CallTracker,
  checkParticipantHooks,
  type EnlistOptions,
  type IsolationLevel,
  type ParticipantHooks,
  type ServedCall,
} from "../../../base/rpc/mod.ts";
import {
  type BranchRequest,
  DATABASES_PER_PARTICIPANT,
  isResourceName,
  type JobCommit,
  TX_TIMEOUT_MAX_MS,
} from "../protocol/mod.ts";
import { adaptConnection, branchOf, checkEnlistOptions, ended, SqlBranch } from "./sql_branch.ts";

/** What a participant holds of one transaction. */
class Branch {
  readonly calls = new CallTracker();
  /** What handlers get from `enlist`, by resource. */
  readonly enlisted = new Map<string, EnlistOptions & { connection: Promise<unknown> }>();
  readonly databases = new Map<string, SqlBranch>();
  /** Settles when the handlers and the vote that have started are over. */
  idle: Promise<unknown> = Promise.resolve();
  isOpen = true;
  /** The time that its transaction had left at the first call. */
  readonly timeoutMs: Millis;

  constructor(timeoutMs: Millis = TX_TIMEOUT_MAX_MS) {
    this.timeoutMs = timeoutMs;
  }

  run<T>(what: string, work: () => T | Promise<T>): Promise<T> {
    const result = this.calls.track(what, work, () => false);
    this.idle = Promise.allSettled([this.idle, result]).then(() => {});
    return result;
  }

  /** Set once a handler has ended a database transaction. */
  get misuse(): Error | undefined {
    return [...this.databases.values()].find(({ misuse }) => misuse)?.misuse;
  }

  disconnect(): void {
    this.isOpen = false;
    for (const database of this.databases.values()) database.release(true);
  }
}

/** Runs handlers in transactions, and prepares and finishes their work when its node asks. */
export class Participant {
  readonly #clock: Clock;
  readonly #hooks: ParticipantHooks | undefined;
  readonly #connect: (resource: string) => Promise<SqlConnection> | undefined;
  readonly #branches = new Map<string, Branch>();

  /** `connect` reaches the node's own resources, for handlers in its process. */
  constructor(
    clock: Clock,
    transactional: true | ParticipantHooks,
    connect: (resource: string) => Promise<SqlConnection> | undefined = () => undefined,
  ) {
    this.#clock = clock;
    this.#connect = connect;
    if (transactional === true) return;
    checkParticipantHooks(transactional);
    this.#hooks = transactional;
  }

  /** The branches that its hooks hold prepared. */
  async recover(): Promise<string[]> {
    return [...await this.#hooks?.recover() ?? []];
  }

  /** Runs a handler for a call that has a `branch`. */
  run(context: ServedCall, handler: () => unknown): Promise<unknown> {
    const id = context.branch as string;
    const branch = this.#branches.get(id) ??
      new Branch(context.branchTimeoutMs);
    this.#branches.set(id, branch);
    context.nestedCalls = branch.calls;
    context.enlist = async (resource: string, ...rest: unknown[]) => {
      const hasConnect = typeof rest[0] === "function" || (rest[0] ?? null) === null;
      const [connect, options = {}] = (hasConnect ? rest : [undefined, ...rest]) as [
        (() => unknown) | undefined,
        EnlistOptions?,
      ];
      checkEnlistOptions(options);
      const { isolation } = options;
      const gid = `${id}_${branch.enlisted.size}`;
      const enlisted = branch.enlisted.get(resource) ?? {
        isolation,
        connection: branch.run(
          resource,
          () => this.#enlist(branch, gid, resource, connect, isolation),
        ),
      };
      branch.enlisted.set(resource, enlisted);
      if (isolation !== undefined && isolation !== enlisted.isolation) {
        throw new TypeError(`"${resource}" is already enlisted with another isolation level`);
      }
      return await enlisted.connection as never;
    };
    return branch.run(context.service, async () => {
      try {
        return await handler();
      } catch (error) {
        // After a misuse, the handler may have seen only that its connection is closed.
        const { misuse } = branch;
        if (misuse === undefined) throw error;
        throw new Error(`${misuse.message}. The handler threw: ${messageOf(error)}`, {
          cause: error,
        });
      }
    });
  }

  /** Serves a request of its node. An error in `prepare` is a vote against the transaction. */
  async control(request: Json): Promise<Json> {
    const asked = request as BranchRequest | JobCommit;
    if (asked.op === "commit-job") return await this.#commitJob(asked);
    const { op, branch: id } = asked;
    const branch = this.#branches.get(id);
    if (op === "prepare") return await this.#prepare(id);
    this.#branches.delete(id);
    // After a plain rollback, a running handler's next statement would commit on its own.
    if (op === "release" || branch?.calls.running !== 0) branch?.disconnect();
    else {
      branch.isOpen = false;
      await Promise.all(Array.from(branch.databases.values(), (each) => each.finish(op)));
    }
    if (op !== "release" && this.#hooks !== undefined) {
      await branch?.idle;
      await this.#hooks[op](id);
    }
    return null;
  }

  /** Its node is gone: work that has not voted is aborted, and the rest is left prepared. */
  end(): void {
    for (const [branch, { isOpen }] of this.#branches) {
      this.control({ op: isOpen ? "abort" : "release", branch }).catch(() => {});
    }
  }

  /** Returns a branch that may commit. It takes no more work. */
  #close(id: string): Branch {
    const branch = this.#branches.get(id);
    if (branch?.isOpen !== true) throw ended();
    const { objection } = branch.calls;
    if (objection !== undefined) throw new ClusterError("TX_ABORTED", objection);
    branch.isOpen = false;
    return branch;
  }

  async #commitJob(request: JobCommit): Promise<boolean> {
    const { branch: id, resource } = request;
    try {
      const { databases } = this.#close(id);
      const database = databases.get(resource);
      if (this.#hooks !== undefined || databases.size > (database ? 1 : 0)) {
        throw new ClusterError(
          "NOT_SUPPORTED",
          `A one-phase job can enlist only "${resource}", and cannot use hooks`,
        );
      }
      await database?.commitJob(request);
      this.#branches.delete(id);
      return database !== undefined;
    } catch (error) {
      await this.control({ op: "abort", branch: id });
      throw error;
    }
  }

  async #prepare(id: string): Promise<Json> {
    const branch = this.#close(id);
    return await branch.run("prepare", async () => {
      const databases = [...branch.databases];
      for (const [, database] of databases) await database.prepare();
      await this.#hooks?.prepare(id);
      const own = this.#hooks === undefined ? [] : [{ gid: id, resource: null }];
      return [...databases.map(([resource, { gid }]) => ({ gid, resource })), ...own];
    });
  }

  async #enlist(
    branch: Branch,
    gid: string,
    resource: string,
    connect: (() => unknown) | undefined,
    isolation: IsolationLevel | undefined,
  ): Promise<unknown> {
    if (!isResourceName(resource)) throw new TypeError("enlist needs the name of a resource");
    if (branch.enlisted.size >= DATABASES_PER_PARTICIPANT) {
      throw new RangeError(`A handler can enlist at most ${DATABASES_PER_PARTICIPANT} resources`);
    }
    const driver = await connect?.();
    const connection = connect ? adaptConnection(driver) : await this.#connect(resource);
    if (connection === undefined) {
      throw new TypeError(
        `This process has no URL for "${resource}": pass a connection, as in ` +
          `enlist("${resource}", () => pool.connect())`,
      );
    }
    if (!branch.isOpen) {
      connection.release(false);
      throw ended();
    }
    if (connect) branchOf.set(driver as object, branch);
    const database = new SqlBranch(this.#clock, gid, connection);
    branch.databases.set(resource, database);
    await database.begin(branch.timeoutMs, isolation);
    return driver ?? {
      query: (text, parameters) =>
        branch.isOpen ? connection.query(text, parameters) : Promise.reject(ended()),
    } satisfies SqlSession;
  }
}
