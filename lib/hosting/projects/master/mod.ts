/**
 * The master's side of *operations*: the deploys, rollbacks and restores of whole projects. Each is
 * a stored list of *steps*. A step is one action on one application: see `../protocol/steps.ts`.
 *
 * | owns                                             | file              |
 * |--------------------------------------------------|-------------------|
 * | starting, following and canceling operations     | `operations.ts`   |
 * | running one: its order, retries and end          | `run.ts`          |
 * | what a step works with                           | `step_session.ts` |
 * | choosing a step's code, and rollouts             | `actions.ts`      |
 * | keeping the uploads until their rollouts         | `uploads.ts`      |
 * | pausing applications                             | `pauses.ts`       |
 * | setting up the server of a `replicated` service  | `servers.ts`      |
 * | moving that service's data                       | `move.ts`         |
 * | the server's script for that                     | `move_script.ts`  |
 * | restoring a volume or a database                 | `restore.ts`      |
 *
 * @module
 */
export { Operations } from "./operations.ts";
