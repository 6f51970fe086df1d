import {
  type Capability,
  CLUSTER_VERSION,
  ClusterError,
  type ClusterId,
  composedName,
  type ErrorCode,
  isAddress,
  isId,
  isInteger,
  isJsonObject,
  isNonEmptyString,
  type Message,
  NAME_CHARACTERS,
  type NodeId,
  OLDEST_PEER_VERSION,
  parseCapabilities,
  releaseOfVersion,
} from "../core/mod.ts";
import { ANNOUNCED_CAPABILITIES, unstatedVersion } from "../previous_release/mod.ts";
import { checkQueueStore, type QueueStore, queueStoreIn } from "./queue_store.ts";

/** The protocol versions that this program speaks: from the oldest to the newest. */
export const PROTOCOL: Readonly<{ oldest: number; newest: number }> = { oldest: 1, newest: 1 };

/** The longest credential in a hello. A token's id and secret have 52 characters. */
const TOKEN_CHARACTERS = 64;

/**
 * What a link between members is for: `control` carries small urgent messages (membership,
 * consensus), `data` carries calls and bulk.
 */
export type Channel = "control" | "data";

/** How a node introduces itself to others. */
export interface NodeIdentity {
  /** Its id. */
  id: NodeId;
  /** Its name. */
  name: string;
  /** Where others dial it, as `host:port`. */
  address: string;
}

/** The first message of a connection. */
export interface Hello {
  /** Whether the sender is a node of a cluster (`member`) or another program (`client`). */
  role: "member" | "client";
  /** The newest protocol that the sender speaks. */
  protocol: number;
  /** The oldest protocol that the sender still speaks. */
  oldestProtocol: number;
  /** The cluster version of its release; `undefined` from a client that is not one of ours. */
  version: number | undefined;
  /** A member's cluster, or the one that a client expects; `undefined`: none, or any. */
  cluster: ClusterId | undefined;
  /** The node that sends it; never `undefined` from a member. */
  node: NodeIdentity | undefined;
  /** What the link is for. */
  channel: Channel;
  /** Whether the sender reads arrays of messages. */
  batch: boolean;
  /** The optional features that a client supports. */
  capabilities: readonly Capability[];
  /**
   * Whether the sender is looking for a member that left gracefully. A new node at that address
   * need not rejoin the cluster.
   */
  leftInOrder: boolean;
  /** The `host:port` that a member dialled; `undefined` from clients. */
  dialled: string | undefined;
  /** A client's token id and secret, in a secured cluster. */
  token: string | undefined;
  /** The member's state backend; absent if embedded. */
  engine?: EngineIdentity | undefined;
  /** The database of its queues; absent with the embedded engine. */
  queues?: QueueStore | undefined;
}

/** The answer that opens a link. */
export interface Welcome {
  /** The protocol that both speak. */
  protocol: number;
  /** The cluster of the node that answers; `undefined` while it joins one. */
  cluster: ClusterId | undefined;
  /** The node that answers. */
  node: NodeIdentity;
  /** The id of that node's process; `undefined` if it is malformed. */
  life: string | undefined;
  /** Whether that node reads arrays of messages. */
  batch: boolean;
  /** Its state backend; absent if embedded. */
  engine?: EngineIdentity | undefined;
  /** The database of its queues; absent with the embedded engine. */
  queues?: QueueStore | undefined;
}

/** Builds a hello with this version's protocols and capabilities. */
export function helloMessage(
  hello:
    & Pick<Hello, "role" | "channel">
    & Partial<
      Pick<Hello, "cluster" | "node" | "leftInOrder" | "dialled" | "token" | "engine" | "queues">
    >,
): Message {
  return {
    type: "hello",
    protocol: PROTOCOL.newest,
    oldestProtocol: PROTOCOL.oldest,
    role: hello.role,
    ...(hello.cluster === undefined ? {} : { cluster: hello.cluster }),
    ...(hello.node === undefined ? {} : { node: hello.node }),
    channel: hello.channel,
    batch: true,
    version: CLUSTER_VERSION,
    capabilities: ANNOUNCED_CAPABILITIES,
    ...(hello.leftInOrder === true ? { leftInOrder: true } : {}),
    ...(hello.dialled === undefined ? {} : { dialled: hello.dialled }),
    ...(hello.token === undefined ? {} : { token: hello.token }),
    ...(hello.engine === undefined ? {} : { engine: hello.engine }),
    ...queueStoreIn(hello),
  };
}

/**
 * Reads a hello.
 *
 * @throws {ClusterError} `BAD_MESSAGE`, naming the field that is wrong.
 */
export function parseHello(message: Message): Hello {
  if (message.type !== "hello") {
    throw bad(`The first message must be "hello", not "${message.type}"`);
  }
  const { role, protocol, oldestProtocol = protocol, cluster, node, channel = "data" } = message;
  if (role !== "member" && role !== "client") throw bad('"role" is "member" or "client"');
  if (!isInteger(protocol, 1) || !isInteger(oldestProtocol, 1, protocol)) {
    throw bad('"protocol" must be an integer from 1, and "oldestProtocol" must not exceed it');
  }
  if (cluster !== undefined && !isId(cluster)) throw bad('"cluster" must be a UUID of version 7');
  if (channel !== "control" && channel !== "data") throw bad('"channel" is "control" or "data"');
  if (role === "member" && node === undefined) throw bad('A member must identify itself in "node"');
  const { token } = message;
  if (token !== undefined && (role === "member" || !isNonEmptyString(token, TOKEN_CHARACTERS))) {
    throw bad(
      `"token" is for clients, and must be a string of at most ${TOKEN_CHARACTERS} characters`,
    );
  }
  const { dialled } = message;
  const engine = parseEngine(message["engine"]);
  return {
    role,
    protocol,
    oldestProtocol,
    version: versionOf(message) ?? (role === "member" ? 0 : undefined),
    cluster,
    node: node === undefined ? undefined : parseNodeIdentity(node),
    channel,
    batch: message["batch"] === true,
    capabilities: parseCapabilities(message["capabilities"]),
    leftInOrder: message["leftInOrder"] === true,
    dialled: isAddress(dialled) ? dialled : undefined,
    token,
    ...(engine === undefined ? {} : { engine }),
    ...queueStoreIn(message),
  };
}

/** Writes a welcome. */
export function welcomeMessage(
  protocol: number,
  cluster: ClusterId | undefined,
  node: NodeIdentity,
  life: string,
  engine?: EngineIdentity,
  queues?: QueueStore,
): Message {
  const known = { ...(cluster ? { cluster } : {}), ...(engine ? { engine } : {}) };
  return {
    type: "welcome",
    protocol,
    ...known,
    ...queueStoreIn({ queues }),
    node,
    life,
    batch: true,
    version: CLUSTER_VERSION,
    capabilities: ANNOUNCED_CAPABILITIES,
  };
}

/**
 * Reads the answer to a hello.
 *
 * @throws {ClusterError} what the other side refused with, `PROTOCOL_MISMATCH` if it is too old, or
 * `BAD_MESSAGE`.
 */
export function parseWelcome(message: Message): Welcome {
  if (message.type === "refuse" || message.type === "error") throw ClusterError.from(message);
  const { protocol, cluster, node, life } = message;
  if (message.type !== "welcome" || !isInteger(protocol, 1)) {
    throw bad(`The answer to "hello" must be "welcome" or "refuse", not "${message.type}"`);
  }
  if (cluster !== undefined && !isId(cluster)) throw bad('"cluster" must be a UUID of version 7');
  const engine = parseEngine(message["engine"]);
  const identity = parseNodeIdentity(node);
  if ((versionOf(message) ?? 0) < OLDEST_PEER_VERSION) throw nodeTooOld(identity.name);
  return {
    protocol,
    cluster,
    node: identity,
    life: isId(life) ? life : undefined,
    batch: message["batch"] === true,
    ...(engine === undefined ? {} : { engine }),
    ...queueStoreIn(message),
  };
}

/** What a node compares a hello with. */
export interface HelloContext {
  /** The id of this node. */
  id: NodeId;
  /** The cluster of this node; `undefined` while it joins one. */
  cluster: ClusterId | undefined;
  /** Its state backend; absent if embedded. */
  engine?: EngineIdentity | undefined;
  /** The database of its queues; absent with the embedded engine. */
  queues?: QueueStore | undefined;
  /** Whether an operator removed the node of that id, so that it may not come back. */
  isRemoved(node: NodeId): boolean;
}

/**
 * Decides whether the sender of a hello may open a link. Both ends show the error to users, so its
 * wording is neutral.
 *
 * @returns the newest protocol version that both sides support.
 * @throws {ClusterError} `PROTOCOL_MISMATCH`, `SELF`, `OTHER_CLUSTER`, `ENGINE_MISMATCH` or
 * `REMOVED`.
 */
export function judgeHello(hello: Hello, host: HelloContext): number {
  const protocol = Math.min(hello.protocol, PROTOCOL.newest);
  if (protocol < hello.oldestProtocol || protocol < PROTOCOL.oldest) {
    throw refusal(
      "PROTOCOL_MISMATCH",
      `The contacted node speaks protocol ${PROTOCOL.oldest} to ${PROTOCOL.newest}, the ` +
        `connecting one ${hello.oldestProtocol} to ${hello.protocol}: upgrade the older of the ` +
        "two",
    );
  }
  if (hello.version !== undefined && hello.version < OLDEST_PEER_VERSION) {
    throw hello.node === undefined ? clientTooOld() : nodeTooOld(hello.node.name);
  }
  if (hello.node?.id === host.id) throw refusal("SELF", "This is the same node");
  if (hello.cluster !== undefined && host.cluster !== undefined && hello.cluster !== host.cluster) {
    throw refusal(
      "OTHER_CLUSTER",
      `The contacted node belongs to cluster ${host.cluster}, the connecting one to ` +
        `${hello.cluster}: two clusters never merge`,
      { cluster: host.cluster },
    );
  }
  if (hello.role === "member") {
    checkEngine(host.engine, hello.engine);
    checkQueueStore(host.queues, hello.queues);
  }
  if (hello.node !== undefined && host.isRemoved(hello.node.id)) {
    throw refusal(
      "REMOVED",
      `${hello.node.name} was removed from this cluster; restart it without its old data directory`,
    );
  }
  return protocol;
}

function versionOf({ version, capabilities }: Message): number | undefined {
  return isInteger(version, 1) ? version : unstatedVersion(capabilities);
}

function nodeTooOld(name: string): ClusterError {
  const oldest = releaseOfVersion(OLDEST_PEER_VERSION);
  return refusal(
    "PROTOCOL_MISMATCH",
    `${name} runs a Muster before ${oldest}, which cannot work with ` +
      `${releaseOfVersion(CLUSTER_VERSION)}: upgrade every node to ${oldest} first, one release ` +
      "at a time, or stop them all and start them with the new version",
  );
}

/** A node that asks to be admitted to a secured cluster also connects as a client. */
function clientTooOld(): ClusterError {
  return refusal(
    "PROTOCOL_MISMATCH",
    "This command, library or joining node is from a Muster before " +
      `${releaseOfVersion(OLDEST_PEER_VERSION)}, and the member runs ` +
      `${releaseOfVersion(CLUSTER_VERSION)}: upgrade it to that version`,
  );
}

/**
 * Reads the identity that a node sends.
 *
 * @throws {ClusterError} `BAD_MESSAGE`, naming the field that is wrong.
 */
export function parseNodeIdentity(value: unknown): NodeIdentity {
  if (!isJsonObject(value)) throw bad('"node" must be an object {id, name, address}');
  const { id, name, address } = value;
  if (!isId(id)) throw bad('"node.id" must be a UUID of version 7');
  if (!isNonEmptyString(name, NAME_CHARACTERS)) {
    throw bad(`"node.name" must be 1 to ${NAME_CHARACTERS} characters`);
  }
  if (!isAddress(address)) throw bad('"node.address" must be HOST:PORT');
  return { id, name: composedName(name), address };
}

function bad(message: string): ClusterError {
  return new ClusterError("BAD_MESSAGE", message);
}

function refusal(
  code: ErrorCode,
  message: string,
  details?: Record<string, unknown>,
): ClusterError {
  return new ClusterError(code, message, details === undefined ? {} : { details });
}

/** Characters of the id of a store. */
const ID_CHARACTERS = 600;

/** Identifies an external state backend. */
export interface EngineIdentity {
  /** Its kind, such as `etcd`. */
  readonly kind: string;
  /** Identifies the store and the key prefix. */
  readonly id: string;
}

/** Parses the `engine` field of a handshake; `undefined` means embedded. */
export function parseEngine(value: unknown): EngineIdentity | undefined {
  if (!isJsonObject(value)) return undefined;
  const { kind, id } = value;
  return isNonEmptyString(kind, 64) && isNonEmptyString(id, ID_CHARACTERS)
    ? { kind, id }
    : undefined;
}

/**
 * Throws `ENGINE_MISMATCH` unless a node uses its cluster's state backend, since the cluster would
 * otherwise split. `undefined` means embedded.
 */
export function checkEngine(
  cluster: EngineIdentity | undefined,
  node: EngineIdentity | undefined,
): void {
  if (cluster?.kind === node?.kind && cluster?.id === node?.id) return;
  const what = cluster === undefined
    ? "This cluster uses the embedded state backend: start the node without --state"
    : node === undefined
    ? `This cluster keeps its state in ${cluster.kind}: start the node with the --state of its members`
    : `This cluster keeps its state in another ${cluster.kind}, or below another prefix ` +
      `(${cluster.id}, not ${node.id}): start the node with the --state of its members`;
  throw new ClusterError("ENGINE_MISMATCH", what, {
    details: { cluster: cluster ?? null, node: node ?? null },
  });
}
