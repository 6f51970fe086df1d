import { isPrivileged, lacksName, ruleFault, scopeFault } from "../../security/rules/mod.ts";
import type { FieldReader } from "./field_reader.ts";

/** Validates a program's `allow`: the rules of a role, except `operate` and `admin`. */
export function readAllow(fields: FieldReader): readonly string[] | undefined {
  const rules = fields.value("allow");
  if (rules === undefined) return undefined;
  if (!Array.isArray(rules)) {
    throw fields.wrong("allow", 'expected an array of rules, like ["consume:mail"]');
  }
  const fault = ruleFault(rules) ?? programFault(rules as string[]);
  if (fault !== undefined) throw fields.wrong("allow", fault);
  return rules as string[];
}

function programFault(rules: readonly string[]): string | undefined {
  const privileged = rules.find(isPrivileged);
  if (privileged !== undefined) {
    return `a program cannot have "${privileged}"; give it a token from muster token create instead`;
  }
  const action = rules.find(lacksName)?.replace(":", "");
  return action === undefined
    ? scopeFault(rules)
    : `"${action}" needs a name: write ${action}:NAME or ${action}:*`;
}
