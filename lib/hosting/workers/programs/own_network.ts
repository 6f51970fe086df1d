/** Workers in an image, which each have a network of their own. */
import type { OwnNetwork, ProgramStart } from "../../../base/core/mod.ts";

/** The network of a plan or a start, unless it is the host's. */
export function networkOf({ isolation }: Pick<ProgramStart, "isolation">): OwnNetwork | undefined {
  return isolation?.image?.network;
}

/** Changes the network of a start, if it has its own. */
export function withNetwork(start: ProgramStart, change: Partial<OwnNetwork>): ProgramStart {
  const { isolation } = start;
  if (isolation?.image?.network === undefined) return start;
  const network = { ...isolation.image.network, ...change };
  return { ...start, isolation: { ...isolation, image: { ...isolation.image, network } } };
}
