/** What a release records of its container images. */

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
  /** Recorded only if a program asks for it. */
  readonly healthcheck?: ImageCheck;
}

/** What an image sets of `HEALTHCHECK` and `SHELL`. */
export interface ImageCheck {
  /** A script for `shell`, or the executable and its arguments. */
  readonly command?: string | readonly string[];
  /** The words that precede a script, like `["/bin/bash", "-c"]`. */
  readonly shell?: readonly string[];
  /** `--interval`. */
  readonly intervalMs?: number;
  /** `--timeout`. */
  readonly timeoutMs?: number;
  /** `--retries`. */
  readonly retries?: number;
  /** `--start-period`. */
  readonly startPeriodMs?: number;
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

/** What a release, or a request for one, records of its images. */
export interface ReleaseImages {
  /** Set if the application has `image` or `runtime`. */
  readonly image?: ReleaseImage;
  /** The images that programs name, each keyed by the alphabetically first program that uses it. */
  readonly programImages?: Readonly<Record<string, ReleaseImage>>;
}

/** The digests of a release's images, as its record or its view has them. */
export interface ImageDigests {
  /** See `ReleaseImages.image`. */
  readonly image?: Pick<ReleaseImage, "digest">;
  /** See `ReleaseImages.programImages`. */
  readonly programImages?: Readonly<Record<string, Pick<ReleaseImage, "digest">>>;
}

/** Whether two releases have the same images for the same programs. */
export function haveSameDigests(one: ImageDigests, other: ImageDigests): boolean {
  const keys = Object.keys({ ...one.programImages, ...other.programImages });
  return one.image?.digest === other.image?.digest &&
    keys.every((key) => one.programImages?.[key]?.digest === other.programImages?.[key]?.digest);
}

/** Only the fields with the images, for copying them to another record. */
export function imageFieldsOf({ image, programImages }: ReleaseImages): ReleaseImages {
  return { ...image && { image }, ...programImages && { programImages } };
}

/** The layers among a release's files: those of its `image`, then what the other images add. */
export function releaseLayersOf(
  { image, programImages = {} }: ReleaseImages,
): ReleaseImage["layers"] {
  const own = image?.layers ?? [];
  const keys = Object.keys(programImages).sort();
  const others = new Map(keys.flatMap((key) => programImages[key]?.layers ?? []));
  for (const [hash] of own) others.delete(hash);
  return [...own, ...others];
}

/** How far a member is with the files and images of a release. */
export type Arrival = {
  /** The application. */
  readonly app: string;
  /** What the member is doing. Only images are unpacked. */
  readonly step: "receiving" | "unpacking";
  /** How much of that is done. A retry counts from 0 again. */
  readonly bytes: number;
  /** How much there is to do. */
  readonly totalBytes: number;
};
