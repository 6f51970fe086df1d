import type { Millis } from "../../../base/core/mod.ts";

/** The time of a wait that has no deadline. */
export const NEVER: Millis = 2 ** 52;

/**
 * The part of a job's index entry for workflows, history, groups and lookup by the producer's id.
 * No job has one before the cluster has passed `WORKFLOWS_GATE`.
 */
export interface Flow {
  /** Whether it has recorded a wait or children. */
  isWorkflow: boolean;
  /** Whether it is a workflow that was cancelled, and has yet to end or has ended since. */
  isCancelled: boolean;
  /** Whether a step or wait has thrown `CANCELLED`, so that the job can no longer be done. */
  isCompensating: boolean;
  /** Whether it was cancelled with `kill`, and so never runs again. Implies `isCancelled`. */
  isKilled: boolean;
  /** Whether it has finished and still has its history. */
  isArchived: boolean;
  /** A hash of its group; 0 without one. A collision makes two groups share turns and limits. */
  group: number;
  /** A hash of the id that its producer gave it; 0 without one. */
  alias: number;
  /** The serial of the job that created it; 0 without one. */
  parent: number;
  /** The index of its next record. */
  records: number;
  /** How many of its records are not outcomes. */
  steps: number;
  /** The size of its records. */
  recordBytes: number;
  /** The size of its attempts, log and mailbox, and once it is archived, of its payload. */
  otherBytes: number;
  /** While it is archived: the blob of its payload. */
  payload: number;
  /** The size of that blob. */
  payloadBytes: number;
  /** Errors of steps in records before this index no longer count. */
  clearedBefore: number;
  /** While it is waiting: the earliest deadline of its waits. */
  wakeAt: Millis;
}

/** A flow as a row: the job's serial, its flags, and its numbers. */
export type FlowRow = [
  number,
  number,
  number,
  number,
  number,
  number,
  number,
  number,
  number,
  number,
  number,
  number,
  number,
];

/** A job's flow, created if it has none. */
export function flowOf(job: { flow?: Flow | undefined }): Flow {
  return job.flow ??= decodeFlow([0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0]);
}

/** Converts a flow to its row. */
export function encodeFlow(serial: number, flow: Flow): FlowRow {
  const flags = Number(flow.isWorkflow) | Number(flow.isCancelled) << 1 |
    Number(flow.isKilled) << 2 | Number(flow.isArchived) << 3 | Number(flow.isCompensating) << 4;
  return [
    serial,
    flags,
    flow.group,
    flow.alias,
    flow.parent,
    flow.records,
    flow.steps,
    flow.recordBytes,
    flow.otherBytes,
    flow.payload,
    flow.payloadBytes,
    flow.clearedBefore,
    flow.wakeAt,
  ];
}

/** Converts a row to a flow. */
export function decodeFlow(row: FlowRow): Flow {
  return {
    isWorkflow: (row[1] & 1) !== 0,
    isCancelled: (row[1] & 2) !== 0,
    isKilled: (row[1] & 4) !== 0,
    isArchived: (row[1] & 8) !== 0,
    isCompensating: (row[1] & 16) !== 0,
    group: row[2],
    alias: row[3],
    parent: row[4],
    records: row[5],
    steps: row[6],
    recordBytes: row[7],
    otherBytes: row[8],
    payload: row[9],
    payloadBytes: row[10],
    clearedBefore: row[11],
    wakeAt: row[12],
  };
}
