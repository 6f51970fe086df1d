/**
 * A view of `target` in which some members are replaced. The others stay live, and methods run on
 * `target` itself, whose private fields neither a copy nor a subclass would have.
 */
export function overlay<Target extends object>(
  target: Target,
  replaced: { readonly [Key in keyof Target]?: unknown } & Record<string, unknown>,
): Target {
  return new Proxy(target, {
    get(_, key): unknown {
      if (Object.hasOwn(replaced, key)) return Reflect.get(replaced, key);
      const value = Reflect.get(target, key);
      return typeof value === "function" ? value.bind(target) : value;
    },
  });
}
