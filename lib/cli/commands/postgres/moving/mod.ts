/**
 * Plans the move of a running PostgreSQL service's data to the server that replaces it.
 *
 * | owns                                         | file          |
 * | -------------------------------------------- | ------------- |
 * | reading the service for a plan               | `survey.ts`   |
 * | what that can find, and the words for it     | `findings.ts` |
 *
 * @module
 */
export { describeFinding, type Finding, type FindingKind } from "./findings.ts";
export { type Survey, type SurveyedService, surveyService } from "./survey.ts";
