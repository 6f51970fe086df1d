import { TOKEN_KEY, url } from "../api.js";
import { box, card, form } from "../components.js";
import { h, useEffect, useRef } from "../libraries.js";

/** @param {{ error: string, retry: () => void }} props */
export function Login({ error, retry }) {
  const ref = useRef(/** @type {HTMLInputElement | null} */ (null));
  useEffect(() => ref.current?.focus(), []);
  const submit = (/** @type {string} */ token) => {
    // A header cannot carry every character that may be pasted.
    sessionStorage.setItem(TOKEN_KEY, url`${token}`);
    retry();
  };
  const field = h("input", { ref, name: "value", type: "password", required: true });
  return h(
    "main",
    { class: "login view" },
    box("brand", h("img", { src: "assets/icon.svg", alt: "" }), "Muster"),
    card(
      "Sign in",
      null,
      form(
        submit,
        h("label", null, "This cluster is secured. Enter a token:", field),
        h("p", { class: "notice bad", role: "alert" }, error),
        h("button", { class: "primary" }, "Sign in"),
        h("small", null, "The token is kept until this tab closes. To create one:"),
        h("code", { class: "command" }, "muster token create --role read-only"),
      ),
    ),
  );
}
