// Buttons that change the cluster, their confirmation dialog, and the report of their outcome.
import { ApiError } from "./api.js";
import { box, form } from "./components.js";
import { h, useLayoutEffect, useRef, useState } from "./libraries.js";
import { store, update } from "./store.js";

/** Milliseconds for which a success is shown. Errors stay until they are dismissed. */
const TOAST_MS = 10_000;

/**
 * @typedef {object} Input
 * @property {string} label
 * @property {string} value Its initial value.
 * @property {boolean} [isOptional]
 * @property {boolean} [isJson]
 * @property {string[]} [suggestions]
 */

/**
 * @typedef {object} Action
 * @property {string} label
 * @property {(values: string[]) => string} command The equivalent CLI command.
 * @property {(values: string[], progress: (text: string) => void) => Promise<string>} run Resolves
 * with a description of what it did.
 * @property {string} lacks The rights that the token lacks for it; empty if it is allowed.
 * @property {string} [confirm] The consequences, if the action needs confirmation.
 * @property {boolean} [isDestructive]
 * @property {Input[]} [inputs] The values that the dialog asks for.
 */

/** @param {Action} action */
export function actionButton(action) {
  const command = action.command(initialValues(action));
  const refusal = action.lacks && `${action.label} needs the right ${action.lacks}`;
  return h("button", {
    class: action.isDestructive ? "danger" : "",
    title: refusal || command,
    // Unlike `disabled`, this lets a keyboard or a touch screen ask for the reason.
    "aria-disabled": refusal !== "",
    onClick(/** @type {MouseEvent} */ { detail: clicks }) {
      // A double click must not run a schedule twice, or retry the job that moved up a row.
      if (clicks > 1) return;
      if (refusal) update({ toast: { tone: "doubtful", text: refusal, command } });
      else if (action.confirm) update({ pending: action });
      else void perform(action, []);
    },
  }, action.label);
}

/** @param {Action} action */
function initialValues({ inputs = [] }) {
  return inputs.map(({ value }) => value);
}

/**
 * Runs an action and shows its outcome. Resolves with the text of its failure, or else an empty one.
 *
 * @param {Action} action
 * @param {string[]} values
 */
async function perform(action, values) {
  const command = action.command(values);
  const show = (/** @type {string} */ text, tone = "accent") =>
    update({ toast: { tone, text, command } });
  show(`${action.label}…`);
  let failure = "";
  try {
    show(await action.run(values, show), "good");
    const { toast } = store;
    setTimeout(() => store.toast === toast && update({ toast: null }), TOAST_MS);
  } catch (thrown) {
    const { code, status, message } = ApiError.from(thrown);
    const outcome = code === "" || status === 504 ? "may or may not have taken effect" : "failed";
    failure = `${action.label} ${outcome}. ${message}`;
    show(failure, "bad");
  }
  update({ changes: store.changes + 1 });
  return failure;
}

/** @param {string} text */
export function jsonProblem(text) {
  try {
    JSON.parse(text);
    return "";
  } catch (error) {
    return `Not JSON: ${/** @type {Error} */ (error).message}`;
  }
}

/**
 * @param {Input} input
 * @param {string} value
 * @param {(value: string) => void} onChange
 */
function field({ label, isOptional, isJson, suggestions }, value, onChange) {
  const onInput = (/** @type {Event} */ event) => {
    const target = /** @type {HTMLInputElement} */ (event.target);
    if (isJson) target.setCustomValidity(jsonProblem(target.value));
    onChange(target.value);
  };
  const props = { value, required: !isOptional, spellcheck: false, onInput };
  const id = suggestions && label.replace(/\W/g, "-");
  return [
    h(
      "label",
      null,
      label,
      isJson ? h("textarea", { ...props, rows: 4 }) : h("input", { ...props, list: id }),
    ),
    suggestions && h("datalist", { id }, suggestions.map((value) => h("option", { value }))),
  ];
}

/** @param {{ action: Action }} props */
export function Confirmation({ action }) {
  const { label, confirm, inputs = [], isDestructive } = action;
  const ref = useRef(/** @type {HTMLDialogElement | null} */ (null));
  const [typed, setTyped] = useState(initialValues(action));
  const values = typed.map((value) => value.trim());
  useLayoutEffect(() => ref.current?.showModal(), []);
  const close = () => ref.current?.close();
  const [{ isBusy, failure }, setAttempt] = useState({ isBusy: false, failure: "" });
  const submit = async () => {
    if (isBusy) return;
    // A dialog with fields stays open until the action has succeeded, so that they are not lost.
    if (inputs.length === 0) close();
    setAttempt({ isBusy: true, failure: "" });
    const failure = await perform(action, values);
    if (failure === "" || !ref.current?.open) return close();
    setAttempt({ isBusy: false, failure });
    update({ toast: null });
  };
  return h(
    "dialog",
    { ref, "aria-label": label, onClose: () => update({ pending: null }) },
    form(
      submit,
      h("h2", null, label),
      h("p", null, confirm),
      inputs.map((input, at) =>
        field(input, typed[at] ?? "", (value) => setTyped((old) => old.with(at, value)))
      ),
      h("code", { class: "command" }, action.command(values)),
      h("p", { class: "notice bad", role: "alert" }, failure),
      box(
        "actions",
        h("button", { type: "button", onClick: close }, "Back"),
        h("button", {
          class: isDestructive ? "primary danger" : "primary",
          "aria-disabled": isBusy,
        }, label),
      ),
    ),
  );
}

/** The progress or outcome of the latest action. */
export function Toast() {
  const { toast } = store;
  return h(
    "div",
    { role: "status" },
    toast && box(
      `toast ${toast.tone}`,
      h("p", null, toast.text),
      h("button", { "aria-label": "Dismiss", onClick: () => update({ toast: null }) }, "×"),
      h("code", { class: "command" }, toast.command),
    ),
  );
}
