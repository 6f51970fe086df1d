/**
 * The typed model of a Compose project. `parseModel` checks the JSON of Docker's parser once, and
 * later stages read only the result. To support a new key, mark it `converted` in `key_rules.ts`,
 * and give it a field in `service.ts`. A new option of `x-muster` goes in `service_options.ts`.
 *
 * | owns                                            | file                 |
 * |-------------------------------------------------|----------------------|
 * | the project, and which services are deployed    | `compose_model.ts`   |
 * | a service's settings                            | `service.ts`         |
 * | its `volumes`, `configs` and `secrets`          | `mounts.ts`          |
 * | the `triggers` of a job                         | `jobs.ts`            |
 * | its entry in `x-muster`                         | `service_options.ts` |
 * | which keys are converted, ignored or refused    | `key_rules.ts`       |
 * | the findings, and how they are printed          | `findings.ts`        |
 * | reading untyped JSON                            | `json_values.ts`     |
 * | the limits                                      | `limits.ts`          |
 *
 * @module
 */
export * from "./compose_model.ts";
export * from "./findings.ts";
export { isManualJob } from "./jobs.ts";
export { isSet, itemsOf, objectOf, stringOf, stringsOf } from "./json_values.ts";
export type { VolumeEntry } from "./mounts.ts";
export { type Build, DOCKER_BRIDGE, isRestrictedAddress } from "./service.ts";
export {
  SECRET_NAME,
  type ServiceOptions,
  type Site,
  type VolumeFields,
  type VolumeOptions,
} from "./service_options.ts";
