/** Passes a Dockerfile's build arguments to Docker or Podman. */
import type { LocalImageSource } from "../../../hosting/apps/config/mod.ts";

/** The variables that change what a builder, its loader or its helpers do on this machine. */
const BUILDER_SETTINGS: readonly RegExp[] = [
  /^(PATH|HOME|PWD|SHELL|SHELLOPTS|IFS|PS4|TMPDIR|TMP|TEMP|LOCPATH|HOSTALIASES|GODEBUG)$/,
  /^(LD|DYLD|GLIBC|GCONV|BASH|XDG|DBUS|OTEL|SNAP|MUSTER)_/,
  /^DOCKER_(HOST|CONFIG|CONTEXT|TLS|CERT|AUTH|API|CLI|BUILDKIT|CONTENT|CUSTOM|DEFAULT|TMPDIR)/,
  /^(_?(BUILDX|BUILDKIT|BUILDAH|PODMAN|CONTAINERS)|EXPERIMENTAL_BUILDKIT)_/,
  /^CONTAINER_(HOST|CONNECTION|SSHKEY|PROXY)$/,
  /^(STORAGE_(DRIVER|OPTS)|REGISTRY_AUTH_FILE|REGISTRIES_CONFIG_PATH|KUBECONFIG)$/,
  /^(SSL_CERT_(FILE|DIR)|SSH_(AUTH_SOCK|ASKPASS)|GIT_(CONFIG|DIR|EXEC|SSH|ASKPASS|TRACE))/,
  /^(HTTPS?|ALL|NO)_PROXY$/i,
];

/** What a builder's `build` command gets for the arguments. */
export interface BuildArguments {
  readonly flags: readonly string[];
  /** Values for the builder's environment. They may be secret, so flags have only their names. */
  readonly secrets: Readonly<Record<string, string>>;
}

/**
 * Gives each `null` in `args` its value from `variables`, or else from the environment.
 *
 * @throws {Error} if a value is missing, or would reconfigure the builder.
 */
export function buildArgumentsOf(
  { args = {} }: LocalImageSource,
  variables: Readonly<Record<string, string>>,
  environment: (name: string) => string | undefined,
): BuildArguments {
  const flags: string[] = [];
  const secrets = new Map<string, string>();
  for (const [name, literal] of Object.entries(args)) {
    flags.push("--build-arg", literal === null ? name : `${name}=${literal}`);
    if (literal !== null) continue;
    const wrong = (why: string) => new Error(`the build argument ${name} ${why}`);
    const inherited = name.startsWith("MUSTER_") ? undefined : environment(name);
    const value = Object.hasOwn(variables, name) ? variables[name] : inherited;
    const isInherited = value !== undefined && value === inherited;
    if (!isInherited && BUILDER_SETTINGS.some((pattern) => pattern.test(name))) {
      throw wrong("would also configure the builder: write its value in the file, or rename it");
    }
    if (value === undefined) throw wrong("has no value: set that environment variable");
    secrets.set(name, value);
  }
  return { flags, secrets: Object.fromEntries(secrets) };
}
