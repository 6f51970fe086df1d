// Buttons that change the cluster, their confirmation dialog, and the report of their outcome.
import { ApiError } from "./api.js";
import { box, form } from "./components.js";
import { h, useLayoutEffect, useRef, useState } from "./libraries.js";
import { store, update } from "./store.js";

/** Milliseconds for which a success is shown. Errors stay until they are dismissed. */
const TOAST_MS = 10_000;

/**
 * @typedef {object} Action
 * @property {string} label
 * @property {(value: string) => string} command The equivalent CLI command.
 * @property {(value: string, progress: (text: string) => void) => Promise<string>} run Resolves
 * with a description of what it did.
 * @property {string} [confirm] The consequences, if the action needs confirmation.
 * @property {boolean} [isDestructive]
 * @property {{ label: string, value: string }} [input] A value that the dialog asks for.
 */

/** @param {Action} action */
export function actionButton(action) {
  return h("button", {
    class: action.isDestructive ? "danger" : "",
    title: action.command(action.input?.value ?? ""),
    onClick(/** @type {MouseEvent} */ { detail: clicks }) {
      // A double click must not run a schedule twice, or retry the job that moved up a row.
      if (clicks > 1) return;
      if (action.confirm) update({ pending: action });
      else void perform(action, "");
    },
  }, action.label);
}

/**
 * @param {Action} action
 * @param {string} value
 */
async function perform(action, value) {
  const command = action.command(value);
  const show = (/** @type {string} */ text, tone = "accent") =>
    update({ toast: { tone, text, command } });
  show(`${action.label}…`);
  try {
    show(await action.run(value, show), "good");
    const { toast } = store;
    setTimeout(() => store.toast === toast && update({ toast: null }), TOAST_MS);
  } catch (thrown) {
    const { code, status, message } = ApiError.from(thrown);
    const outcome = code === "" || status === 504 ? "may or may not have taken effect" : "failed";
    show(`${action.label} ${outcome}. ${message}`, "bad");
  }
  update({ changes: store.changes + 1 });
}

/** @param {{ action: Action }} props */
export function Confirmation({ action }) {
  const { label, confirm, input, isDestructive } = action;
  const ref = useRef(/** @type {HTMLDialogElement | null} */ (null));
  const [value, setValue] = useState(input?.value ?? "");
  useLayoutEffect(() => ref.current?.showModal(), []);
  const close = () => ref.current?.close();
  const onInput = (/** @type {Event} */ { target }) => {
    if (target instanceof HTMLInputElement) setValue(target.value.trim());
  };
  const submit = () => {
    close();
    void perform(action, value);
  };
  return h(
    "dialog",
    { ref, "aria-label": label, onClose: () => update({ pending: null }) },
    form(
      submit,
      h("h2", null, label),
      h("p", null, confirm),
      input && h("label", null, input.label, h("input", { value, required: true, onInput })),
      h("code", { class: "command" }, action.command(value)),
      box(
        "actions",
        h("button", { type: "button", onClick: close }, "Back"),
        h("button", { class: isDestructive ? "primary danger" : "primary" }, label),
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
