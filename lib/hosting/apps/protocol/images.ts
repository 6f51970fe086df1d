/** What a release records of its container image. */

/** An image's settings, by their Dockerfile instructions. A setting that it lacks is empty. */
export interface ImageConfig {
  /** `ENTRYPOINT`. */
  readonly entrypoint: readonly string[];
  /** `CMD`. */
  readonly cmd: readonly string[];
  /** `ENV`. A name need not be valid in a shell. */
  readonly env: Readonly<Record<string, string>>;
  /** `WORKDIR`, absolute and normalized. */
  readonly workingDir: string;
  /** `USER`, like `node` or `1000:1000`. */
  readonly user: string;
  /** `STOPSIGNAL`, like `SIGQUIT` or `3`. */
  readonly stopSignal: string;
  /** The TCP ports of `EXPOSE`. */
  readonly ports: readonly number[];
  /** The paths of `VOLUME`, absolute and normalized. */
  readonly volumes: readonly string[];
  /** Whether it has a `HEALTHCHECK`. */
  readonly hasHealthcheck: boolean;
}

/**
 * The image that a release's `services.json` names as `image`, or as the `runtime` on which the
 * uploaded files run. Its layers are among the release's files.
 */
export interface ReleaseImage {
  /** The image's full name in a registry, or the path of an archive or Dockerfile. */
  readonly source: string;
  /** `sha256:…` of what the tag named in the registry; for an archive, the image ID. */
  readonly digest: string;
  /** The CPU architecture by its OCI name, like `amd64`. */
  readonly architecture: string;
  /** How to start it. */
  readonly config: ImageConfig;
  /** Each layer's SHA-256 in hex and its size, as stored. The base layer is first. */
  readonly layers: readonly (readonly [hash: string, bytes: number])[];
}
