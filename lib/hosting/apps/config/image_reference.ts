/**
 * Parses references to container images. As in Docker, a short name like `node:24` stands for
 * `docker.io/library/node:24`.
 */

/** A parsed reference. It has a tag, a digest or both. */
export interface ImageReference {
  /** The registry's host, with its port if one is given. */
  readonly registry: string;
  /** The registry and the path in it, like `docker.io/library/node`. */
  readonly repository: string;
  /** Like `sha256:…`. It wins over the tag. */
  readonly digest: string | undefined;
  /** The whole reference, without abbreviations. */
  readonly full: string;
}

const DOCKER_HUB = "docker.io";
const HOST = /^(\[[0-9a-f:]+\]|[a-z0-9]([a-z0-9.-]*[a-z0-9])?)(:\d{1,5})?$/;
const PATH_COMPONENT = /^[a-z0-9]+(([._]|__|-+)[a-z0-9]+)*$/;
const TAG = /^\w[\w.-]{0,127}$/;

/** The only form of digest that is supported. */
export const DIGEST: RegExp = /^sha256:[0-9a-f]{64}$/;

/** The usual spelling of a registry's host; `undefined` if it is not a host. */
export function registryNamed(host: string): string | undefined {
  const name = host.toLowerCase();
  if (name === "index.docker.io" || name === "registry-1.docker.io") return DOCKER_HUB;
  return HOST.test(name) ? name : undefined;
}

/** Whether the first component of a name is a registry, and not an account on Docker Hub. */
export function isRegistryPrefix(component: string): boolean {
  return /[.:]/.test(component) || component === "localhost";
}

/**
 * Parses `[REGISTRY/]PATH[:TAG][@DIGEST]`.
 *
 * @throws {TypeError} saying which part is wrong.
 */
export function parseReference(given: string): ImageReference {
  if (given.includes("://")) throw new TypeError("leave out the scheme");
  const [, name = "", tag, digest] = /^(.*?)(?::([^:/@]*))?(?:@(.*))?$/s.exec(given) ?? [];
  const [first = "", ...rest] = name.split("/");
  const hasRegistry = rest.length > 0 && isRegistryPrefix(first);
  const registry = hasRegistry ? registryNamed(first) : DOCKER_HUB;
  const path = hasRegistry ? rest : [first, ...rest];
  if (registry === undefined || !path.every((each) => PATH_COMPONENT.test(each))) {
    throw new TypeError('expected a lowercase name, like "node:24" or "ghcr.io/acme/shop:1.4"');
  }
  if (tag !== undefined && !TAG.test(tag)) {
    throw new TypeError("a tag has 1 to 128 letters, digits, _, . and -");
  }
  if (digest !== undefined && !DIGEST.test(digest)) {
    throw new TypeError("expected sha256: and 64 hex digits after the @");
  }
  if (registry === DOCKER_HUB && path.length === 1) path.unshift("library");
  const repository = [registry, ...path].join("/");
  const version = (tag ? `:${tag}` : "") + (digest ? `@${digest}` : "");
  return { registry, repository, digest, full: repository + (version || ":latest") };
}
