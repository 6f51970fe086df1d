/** `queueMicrotask` for code that a fake cluster runs: Jest's fake timers replace that function. */
export function inMicrotask(callback: () => void): void {
  void Promise.resolve().then(callback);
}
