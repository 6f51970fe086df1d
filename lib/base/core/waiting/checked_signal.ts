/**
 * Makes every read of a signal call `check` first, which aborts it if its time is up. A timer alone
 * would be late: it cannot fire while the program blocks the event loop.
 */
export function checkedOnRead(signal: AbortSignal, check: () => void): AbortSignal {
  const checked = (name: keyof AbortSignal): PropertyDescriptor => ({
    configurable: true,
    get(): unknown {
      check();
      return Reflect.get(AbortSignal.prototype, name, signal);
    },
  });
  return Object.defineProperties(signal, {
    aborted: checked("aborted"),
    reason: checked("reason"),
    throwIfAborted: checked("throwIfAborted"),
  });
}
