import type { NodeId } from "../../../base/core/mod.ts";

/** A program that a drain has not taken off its member. */
export interface DrainedProgram {
  /** As `APP/PROGRAM`. */
  readonly program: string;
  /** What it waits for, or why it cannot move, in one line. */
  readonly reason: string;
}

/** How far the drain of a member is. It has ended when nothing is `moving`. */
export interface DrainView {
  /** The member's id. */
  readonly id: NodeId;
  /** Its name. */
  readonly name: string;
  /** Whether it is drained. If not, both lists are empty. */
  readonly isDrained: boolean;
  /** What is still on its way. */
  readonly moving: readonly DrainedProgram[];
  /** What cannot move. */
  readonly stuck: readonly DrainedProgram[];
}
