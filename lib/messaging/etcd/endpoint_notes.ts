import type { EtcdEndpointView } from "../../base/etcd_protocol/mod.ts";

/** Advice for the operator, by etcd alarm. */
const ADVICE: Readonly<Record<string, string>> = {
  NOSPACE:
    "etcd is full, and accepts only deletions: delete keys, compact and defragment it, then " +
    "etcdctl alarm disarm",
  CORRUPT:
    "etcd detected corruption, and rejects writes: restore the corrupt member, then etcdctl " +
    "alarm disarm",
};

/** Whether every endpoint is failing. */
export function isSilent(endpoints: readonly EtcdEndpointView[]): boolean {
  return endpoints.every(isFailing);
}

/** Notes about etcd for `status`. `isLeaderless`: Muster currently has no master. */
export function endpointNotes(
  endpoints: readonly EtcdEndpointView[],
  isLeaderless: boolean,
): string[] {
  const alarms = new Set(endpoints.flatMap(({ member }) => member?.alarms ?? []));
  const failing = endpoints.filter(isFailing).map(endpointText);
  if (failing.length > 0 && isSilent(endpoints)) {
    return [
      `etcd does not answer at ${failing.join(", ")}: until it does nothing can be read or ` +
      "written, and there is no master; members, calls and events work",
    ];
  }
  return [
    ...isLeaderless
      ? ["There is no master: one will be elected when the previous master's lease expires"]
      : [],
    ...failing.length === 0 ? [] : [
      `etcd does not answer at ${failing.join(", ")}; it does at the other endpoints`,
    ],
    ...Array.from(
      alarms,
      (alarm) => ADVICE[alarm] ?? `etcd raised an alarm: ${alarm}`,
    ),
  ];
}

/** An endpoint's address with its last error. */
export function endpointText({ address, lastError }: EtcdEndpointView): string {
  return lastError === undefined ? address : `${address} (${lastError})`;
}

function isFailing({ state }: EtcdEndpointView): boolean {
  return state === "silent" || state === "refused";
}
