/**
 * The built-in middleware of a service: request validation (`schema/`), the reply cache
 * (`reply_cache.ts`), and subscriptions that call it. `read_features.ts` checks their options, and
 * `features_part.ts` attaches them to the service registry.
 *
 * @module
 */
export * from "./features_part.ts";
export * from "./read_features.ts";
