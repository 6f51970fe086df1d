import { ProgramCalls } from "../../lib/hosting/workers/programs/program_calls.ts";
import { RunningCalls } from "../../lib/hosting/workers/supervision/running_calls.ts";

/**
 * Bugs that serving by programs may have; the simulator has to find every one of them. Each alters
 * a part of all nodes, and gives back what undoes that.
 */
export const SERVING_BUGS: Readonly<Record<string, () => () => void>> = {
  "a call that ran with its worker is said not to have been started": () => {
    const { fail } = ProgramCalls.prototype;
    ProgramCalls.prototype.fail = function (effect, program) {
      fail.call(this, { ...effect, isUnstarted: true }, program);
    };
    return () => ProgramCalls.prototype.fail = fail;
  },
  "a worker that was told to give a call up is given another at once": () => {
    const { giveUp } = RunningCalls.prototype;
    RunningCalls.prototype.giveUp = function (call) {
      return giveUp.call(this, call) && this.remove(call);
    };
    return () => RunningCalls.prototype.giveUp = giveUp;
  },
};
