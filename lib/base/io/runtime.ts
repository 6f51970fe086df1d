/** Whether this is Deno. On Node.js only clients and workers run. */
export const IS_DENO: boolean = "Deno" in globalThis;

// Node.js 20 lacks this standard function, which the client uses throughout.
if (!Object.hasOwn(Promise, "withResolvers")) {
  const value = <T>(): PromiseWithResolvers<T> => {
    const resolvers = {} as PromiseWithResolvers<T>;
    resolvers.promise = new Promise<T>((resolve, reject) => {
      resolvers.resolve = resolve;
      resolvers.reject = reject;
    });
    return resolvers;
  };
  Object.defineProperty(Promise, "withResolvers", { value, writable: true, configurable: true });
}

/** Reads an environment variable; `undefined` if Deno lacks the permission. It never prompts. */
export function environmentVariable(variable: string): string | undefined {
  if (!IS_DENO) return globalThis.process.env[variable];
  const { state } = Deno.permissions.querySync({ name: "env", variable });
  return state === "granted" ? Deno.env.get(variable) : undefined;
}
