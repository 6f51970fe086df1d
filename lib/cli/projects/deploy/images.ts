/**
 * The images of a project. The conversion needs their settings, so they are looked up or built
 * first. Unless this is a dry run, the lookup of a new image also downloads it, which saves requests
 * that a registry counts. After the plan, each application that changes gets its layers.
 */
import { ClusterError, REGISTRY_LOGIN } from "../../../base/core/mod.ts";
import {
  imagesOf,
  imageSourceName,
  type NamedImage,
  parseReference,
  registryLoginFault,
  registryNamed,
} from "../../../hosting/apps/config/mod.ts";
import {
  type ImageConfig,
  usesImageCheck,
  withoutCheck,
} from "../../../hosting/apps/protocol/mod.ts";
import type { PreparedImage, PreparedImages } from "../../commands/apps/mod.ts";
import type { CommandContext } from "../../context.ts";
import { UsageError } from "../../exit_code.ts";
import type { ConvertedApplication } from "../convert/mod.ts";
import {
  applicationOf,
  assumptionsOf,
  type Deployment,
  forEachApp,
  labelOf,
  requestFor,
} from "./deployment.ts";

/** Each registry's `USER:PASSWORD@REGISTRY`. */
export type Logins = ReadonlyMap<string | undefined, string>;

/** One image of an application. Its `services` are those that run in that image. */
type ImageUse = ConvertedApplication & NamedImage;

/** How a member is to download an image. */
interface Download {
  /** The applications that have just pulled the same image, whose layers the member can reuse. */
  readonly sameAs: readonly string[];
  /** The members that may do it; by default any that may hold the application. */
  readonly holders?: PreparedImage["holders"];
}

/** Reads the logins, one a line, and hides them from Docker's parser and image builder. */
export function takeLogins(context: CommandContext): Logins {
  const value = context.takeSecret?.(REGISTRY_LOGIN) ?? context.environment(REGISTRY_LOGIN) ?? "";
  const logins = value.split("\n").map((line) => line.trim()).filter(Boolean);
  const fault = logins.map(registryLoginFault).find(Boolean);
  if (fault) throw new UsageError(`${REGISTRY_LOGIN} must be USER:PASSWORD@REGISTRY: ${fault}`);
  return new Map(logins.map((login) => [registryNamed(login.replace(/.*@/, "")), login]));
}

/** Chooses one image for each service. Disposing of it deletes the archives of the builds. */
export class ProjectImages implements AsyncDisposable {
  readonly #deployment: Deployment;
  readonly #logins: Logins;
  readonly #cleanup = new AsyncDisposableStack();
  readonly #byService = new Map<string, PreparedImage>();

  constructor(deployment: Deployment, logins: Logins) {
    this.#deployment = deployment;
    this.#logins = logins;
  }

  /** Looks up or builds every image, and returns their settings by service. */
  async resolve(apps: readonly ConvertedApplication[]): Promise<Record<string, ImageConfig>> {
    await this.#lookUp(apps);
    const built = apps.flatMap(usesOf).filter(({ source }) => typeof source !== "string");
    // Builds run one at a time, because the builder prints to the terminal.
    for (const alike of Map.groupBy(built, buildKeyOf).values()) await this.#build(alike);
    return Object.fromEntries(
      Array.from(this.#byService, ([service, { image }]) => [service, image.config]),
    );
  }

  /** Builds one image for all of these. Only those that use its `HEALTHCHECK` get that setting. */
  async #build(alike: readonly ImageUse[]): Promise<void> {
    const asking = alike.filter(({ file }) => usesImageCheck(file));
    const first = (asking[0] ?? alike[0]) as ImageUse;
    await forEachApp([first], (use) => this.#choose(use));
    const built = this.#chosenFor(first);
    for (const use of alike) {
      const image = asking.includes(use) ? built.image : withoutCheck(built.image);
      for (const service of use.services) this.#byService.set(service, { ...built, image });
    }
  }

  /** The image that `resolve` has chosen for a service. */
  imageOf(service: string): PreparedImage {
    return this.#byService.get(service) as PreparedImage;
  }

  /** All images of an application. */
  imagesOf(app: ConvertedApplication): PreparedImages {
    const byKey = new Map(usesOf(app).map((use) => [use.key, this.#chosenFor(use)]));
    return this.#deployment.steps.combineImages(byKey);
  }

  #chosenFor({ services: [service = ""] }: ImageUse): PreparedImage {
    return this.imageOf(service);
  }

  /** Has members download the chosen images, each once, except those that were built here. */
  async pull(apps: readonly ConvertedApplication[]): Promise<void> {
    const digests = new Map(apps.map((app) => [
      app.name,
      new Set(pulledBy(app).map((use) => this.#chosenFor(use).image.digest)),
    ]));
    const earlierWithImage = (app: ConvertedApplication) =>
      apps.slice(0, apps.indexOf(app)).map(({ name }) => name)
        .filter((name) => !digests.get(name)?.isDisjointFrom(digests.get(app.name) ?? new Set()));
    await forEachApp(apps, async (app) => {
      // One member pulls all images of an application, since it gets the whole release.
      let holders: PreparedImage["holders"] | undefined;
      for (const use of pulledBy(app)) {
        await this.#pull(use, { sameAs: earlierWithImage(app), ...holders && { holders } });
        holders = this.#chosenFor(use).holders;
      }
    }, earlierWithImage);
  }

  async #pull(use: ImageUse, download: Download): Promise<void> {
    const { image: { digest, source }, found } = this.#chosenFor(use);
    await this.#choose(use, found, download);
    if (this.#chosenFor(use).image.digest === digest) return;
    throw new ClusterError(
      "ROLLOUT_CONFLICT",
      `${source} has changed since the plan: deploy again`,
    );
  }

  /**
   * Looks each tag up once, since registries limit that, and gives its services the same image. A
   * service with volumes keeps its image when the tag moves, and its workers and migrations must
   * not run ahead of it. So those with volumes go first.
   */
  async #lookUp(apps: readonly ConvertedApplication[]): Promise<void> {
    const ordered = [...apps.filter(hasVolumes), ...apps.filter((app) => !hasVolumes(app))];
    const previous = previousWithImage(ordered);
    const kept = new Map<string, PreparedImage["found"]>();
    const current = new Map<string, PreparedImage["found"]>();
    await forEachApp(ordered, async (app) => {
      for (const use of pulledBy(app)) {
        const name = imageSourceName(use.source);
        const isHeldBack = kept.has(name) && !hasVolumes(app);
        await this.#choose(use, (isHeldBack ? kept : current).get(name));
        const chosen = this.#chosenFor(use);
        const isKept = chosen.isKept || isHeldBack;
        if (!isKept) current.set(name, chosen.found);
        else if (!kept.has(name)) kept.set(name, chosen.found);
        for (const service of use.services) this.#byService.set(service, { ...chosen, isKept });
      }
    }, ({ name }) => previous.get(name) ?? []);
  }

  /**
   * Without `download`, it only looks the image up, or builds it.
   *
   * @param earlier the image to take in place of the one that the tag names.
   */
  async #choose(
    use: ImageUse,
    earlier?: PreparedImage["found"],
    download?: Download,
  ): Promise<void> {
    const isDryRun = download === undefined;
    const { args, context, project, steps } = this.#deployment;
    const session = this.#deployment.session.branch(labelOf(use));
    const application = applicationOf(use);
    const { source } = use;
    const request = { ...requestFor(this.#deployment, application), ...assumptionsOf(use) };
    const plan = await session.ask({ op: "plan", ...request });
    // A member keeps the live image of an application with volumes, unless told to refresh. If the
    // plan chose the tag's new image, whose `VOLUME` may be the first, the pull must get that too.
    const followsTag = !isDryRun && plan.live !== null && !this.#chosenFor(use).isKept;
    const prepared = await steps.prepareImage(source, {
      session,
      context,
      request,
      plan,
      holders: steps.holdersOf(session, plan),
      isDryRun,
      earlier,
      downloadsNew: isDryRun && !args.isOn("dry-run"),
      ...download,
      directory: project.directory,
      refresh: args.isOn("pull") || followsTag,
      builder: args.text("builder"),
      override: {},
      program: use.key,
      buildVariables: use.buildVariables,
      login: typeof source === "string"
        ? this.#logins.get(parseReference(source).registry)
        : undefined,
    }, this.#cleanup);
    for (const service of use.services) this.#byService.set(service, prepared);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#cleanup.disposeAsync();
  }
}

function usesOf(app: ConvertedApplication): ImageUse[] {
  return imagesOf(applicationOf(app)).map((named) => {
    const services = app.services.filter((name) => named.programs.includes(name));
    return { ...app, ...named, services };
  });
}

function pulledBy(app: ConvertedApplication): ImageUse[] {
  return usesOf(app).filter(({ source }) => typeof source === "string");
}

function hasVolumes({ file }: ConvertedApplication): boolean {
  return file["volumes"] !== undefined;
}

/** For each application, the last one before it that names each of its images. */
function previousWithImage(apps: readonly ConvertedApplication[]): Map<string, string[]> {
  const lastUsers = new Map<string, string>();
  return new Map(apps.map((app) => {
    const images = pulledBy(app).map(({ source }) => imageSourceName(source));
    const previous = images.flatMap((image) => lastUsers.get(image) ?? []);
    for (const image of images) lastUsers.set(image, app.name);
    return [app.name, previous];
  }));
}

/** Equal for images that can share a build. `on` may select another CPU architecture. */
function buildKeyOf(use: ImageUse): string {
  const { source, buildVariables, services: [service = ""] } = use;
  const names = typeof source === "string" ? [] : Object.keys(source.args ?? {});
  const { on } = applicationOf(use).programs[service] ?? {};
  const values = names.map((name) => buildVariables[name]);
  return JSON.stringify([source, values, on]);
}
