/** What goes into the conversion of a Compose project, and what comes out. */
import type { JsonObject } from "../../../base/core/mod.ts";
import type {
  ImageConfig,
  ProjectHost,
  StoredChoices,
} from "../../../hosting/apps/protocol/mod.ts";
import type { PostgresService } from "../../commands/postgres/mod.ts";
import type { Finding } from "../model/mod.ts";

/** What the conversion knows besides the project's files. */
export interface ConvertOptions {
  /** The settings of each service's image, as far as they are known. */
  readonly images: Readonly<Record<string, ImageConfig>>;
  /** The project's volumes in the cluster, also those of undeployed applications. */
  readonly existingVolumes: readonly ExistingVolume[];
  /** The file of each application's live release. */
  readonly liveFiles?: Readonly<Record<string, JsonObject | undefined>>;
  /** The services that the live releases keep running. */
  readonly running?: readonly string[];
  /**
   * For each existing application, whether it uses its image's separate users and `HEALTHCHECK`. A
   * deploy keeps these *choices*. If they are unknown, no service gets the defaults for new ones.
   */
  readonly choices?: Readonly<Record<string, StoredChoices>>;
  /** The program of each application that runs only one, or that a server has replaced. */
  readonly programsWithData?: Readonly<Record<string, string>>;
  /** The applications that have volumes but no live release, as after a failed first deploy. */
  readonly undeployed?: readonly string[];
  /** The former applications whose restored volumes belong to no project until a deploy. */
  readonly restoredApps?: readonly string[] | undefined;
  /** The members that can get a new application, as far as they are known. */
  readonly hosts?: readonly ProjectHost[] | undefined;
  /** Whether credentials that are written in the Compose file also become secrets. */
  readonly canStoreSecrets: boolean;
}

/** A volume in the cluster. */
export interface ExistingVolume {
  /** The application that has it. */
  readonly application: string;
  /** Its name in that application. */
  readonly name: string;
}

/** A converted project. If any finding is `refused`, it is incomplete and must not be deployed. */
export interface Conversion {
  /** The project's name. */
  readonly project: string;
  /** The applications, in the order in which to deploy them. */
  readonly applications: readonly ConvertedApplication[];
  /** The services, in the order of their applications. */
  readonly services: readonly ConvertedService[];
  /** The services that `x-muster`, Muster's section of the Compose file, leaves out. */
  readonly leftOut: readonly string[];
  /** Every setting that does not mean here what it means to Docker. */
  readonly findings: readonly Finding[];
}

/** One service, or several that share volumes. */
export interface ConvertedApplication {
  /** Usually `PROJECT-SERVICE`. */
  readonly name: string;
  /** Its `services.json`, with paths relative to the project's directory. */
  readonly file: JsonObject;
  /** The names of its services. */
  readonly services: readonly string[];
  /** The secrets to store, by name. They must never be printed. */
  readonly secrets: Readonly<Record<string, string>>;
  /** The secrets that `x-muster` names, which the user sets. */
  readonly userSecrets: readonly string[];
  /** The values of the build arguments that are `null` in `file`. They must never be printed. */
  readonly buildVariables: Readonly<Record<string, string>>;
  /** The applications to deploy first. All of them come earlier in the conversion. */
  readonly needs: readonly string[];
  /** Set if its service is `replicated`. This server is then deployed, and `file` is not. */
  readonly server?: ConvertedServer | undefined;
}

/** The `muster postgres` server that takes the place of a service. */
export interface ConvertedServer {
  /** Its `major` comes from the image's tag. It has the password, so it must never be printed. */
  readonly service: Omit<PostgresService, "scripts">;
  /** The program that the other services' `names` lead to. */
  readonly program: string;
  /** The port on which the service's own container listens. */
  readonly port: number;
  /** The untrusted extensions that a move may bring along, if the data has them. */
  readonly movableExtensions: readonly string[];
  /** The image's `PG_MAJOR`, if the image is known. */
  readonly imageMajor: number | undefined;
  /** Empty if the service has data. */
  readonly scripts: readonly InitScript[];
}

/** An SQL file that runs once. A `path` is relative to the project's directory. */
export type InitScript =
  & { readonly name: string }
  & ({ readonly path: string } | { readonly text: string });

/** What a plan says about a service. */
export interface ConvertedService {
  /** Its name in the Compose file. */
  readonly name: string;
  /** The application that runs it. */
  readonly application: string;
  /** If it is `replicated`, the server that runs in place of that application. */
  readonly server?: string;
  /** Its program in that application. */
  readonly program: string;
  /** The image's reference, or the path of its Dockerfile. */
  readonly image: string;
  /** Whether it runs to completion in each deploy. */
  readonly runsOnce: boolean;
  /** Where it can be reached. */
  readonly addresses: readonly ServiceAddress[];
  /** The volumes that it mounts. */
  readonly volumes: readonly ServiceVolume[];
  /** What has a second copy of their data. */
  readonly protection: Protection;
  /** The services that must be running for it to work, also through others. */
  readonly dependencies: readonly string[];
  /** Whether it keeps its data in memory, and saves that to a volume only now and then. */
  readonly savesRarely: boolean;
  /** Whether it is a well-known database, cache or broker. */
  readonly isDataStore: boolean;
  /** Whether it is the server of the official PostgreSQL image, or of a well-known derived one. */
  readonly isPostgres: boolean;
}

/** From the best down. Only the responses of a web service can wait for a standby. */
export type Protection = "replicated" | "waiting standby" | "asynchronous standby" | "none";

/** One way to reach a service. */
export interface ServiceAddress {
  /** Whether clients outside the cluster's hosts can connect. */
  readonly isPublic: boolean;
  /** Like `db:5432`, `https://shop.example.com` or `*:2222`. */
  readonly address: string;
}

/** A volume, and the setting that it comes from. */
export interface ServiceVolume {
  /** Its name in the application. */
  readonly name: string;
  /** Its path in the image. */
  readonly path: string;
  /** A `directory` is a bind mount, and `image` is a `VOLUME` that the file does not mention. */
  readonly kind: "named" | "directory" | "anonymous" | "image";
  /** Its name in the Compose file, a directory like `./data`, or else `path`. */
  readonly source: string;
  /** Whether it starts with the files of its directory. */
  readonly isSeeded: boolean;
}
