import type { EtcdEndpointView } from "./protocol/mod.ts";

/** What a person does about an alarm of etcd. */
const ADVICE: Readonly<Record<string, string>> = {
  NOSPACE:
    "etcd is full, and accepts only deletions: delete keys, compact and defragment it, then " +
    "etcdctl alarm disarm",
  CORRUPT:
    "etcd detected corruption, and rejects writes: restore the corrupt member, then etcdctl " +
    "alarm disarm",
};

/** Whether no endpoint answers that was asked. */
export function isSilent(endpoints: readonly EtcdEndpointView[]): boolean {
  return endpoints.every(isFailing);
}

/**
 * What a person should know of an etcd.
 *
 * @param isLeaderless whether nobody leads the cluster at present.
 */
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

/** An endpoint, with what it said last when it failed. */
export function endpointText({ address, lastError }: EtcdEndpointView): string {
  return lastError === undefined ? address : `${address} (${lastError})`;
}

function isFailing({ state }: EtcdEndpointView): boolean {
  return state === "silent" || state === "refused";
}
