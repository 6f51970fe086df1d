/** Decides which proofs (the long tests of `deno task prove`) run at the same time. */
import { Semaphore } from "../../../lib/base/core/waiting/semaphore.ts";
import type { Proof } from "./proofs.ts";

/** Runs the exclusive proofs one by one, and then the others, `jobs` at a time and in order. */
export async function schedule(
  proofs: readonly (readonly [name: string, proof: Proof])[],
  jobs: number,
  run: (name: string, proof: Proof) => Promise<void>,
): Promise<void> {
  for (const [name, proof] of proofs) {
    if (proof.isExclusive) await run(name, proof);
  }
  const slots = new Semaphore(jobs);
  const others = proofs.filter(([, proof]) => !proof.isExclusive);
  await Promise.all(others.map(([name, proof]) => slots.run(() => run(name, proof))));
}
