/** Reads and changes the settings of the network namespace of a worker in a container image. */
import type { OwnNetwork, ProgramStart } from "../../../base/core/mod.ts";

/** A program's network settings, or `undefined` if it uses the host's network. */
export function networkOf({ isolation }: Pick<ProgramStart, "isolation">): OwnNetwork | undefined {
  return isolation?.image?.network;
}

/** Returns spawn options with changed network settings. Has no effect with the host's network. */
export function withNetwork(start: ProgramStart, change: Partial<OwnNetwork>): ProgramStart {
  const { isolation } = start;
  if (isolation?.image?.network === undefined) return start;
  const network = { ...isolation.image.network, ...change };
  return { ...start, isolation: { ...isolation, image: { ...isolation.image, network } } };
}
