/**
 * Moves the data of a running PostgreSQL service to the server that replaces it.
 *
 * | owns                                         | file          |
 * | -------------------------------------------- | ------------- |
 * | reading the service for a plan               | `survey.ts`   |
 * | what that can find, and the words for it     | `findings.ts` |
 * | the trial and the move, which a script makes | `move.ts`     |
 *
 * @module
 */
export { describeFinding, type Finding, type FindingKind } from "./findings.ts";
export { type Move, runMove, tryMove } from "./move.ts";
export { type Survey, type SurveyedService, surveyService } from "./survey.ts";
