// The login: a user with a password, or a token. The secret goes to the console once, and no page keeps it.

import { field, form, h } from "./dom.js";
import { me } from "./rights.js";
import { post } from "./server.js";

/** @returns {import("./app.js").Page} */
export function loginPage() {
  const why = history.state?.isOver ? "Your session has ended. Log in again."
    : me.state === "needs_login" ? "This cluster requires authentication." : "After you log in, the console shows what your permissions allow.";
  const element = h("section", { class: "login" }, h("h1", {}, "Log in"), h("p", {}, why), me.takes_secrets ? forms() : notInPlain());
  return { title: "Log in", element, close: () => {} };
}

function forms() {
  const user = h("input", { name: "username", autocomplete: "username", autocapitalize: "none", spellcheck: "false", autofocus: true });
  const password = h("input", { name: "password", type: "password", autocomplete: "current-password" });
  const token = h("input", { type: "password", autocomplete: "off", placeholder: "trk1_…" });
  const submit = (/** @type {string} */ words, /** @type {string | null} */ kind) => h("p", {}, h("button", { type: "submit", class: kind }, words));
  return [
    // The console sees only the connection from the proxy.
    !isSecureContext && h("p", { class: "bad" }, "The connection to the proxy is not encrypted, so others could read your password. Configure the proxy to serve HTTPS."),
    form(() => logIn({ user: user.value, password: password.value }), field("User", user), field("Password", password), submit("Log in with the password", "primary")),
    h("h2", {}, "Or with a token"),
    form(() => logIn({ token: token.value }), field("Token", token), submit("Log in with the token", null)),
    h("p", { class: "note" }, "An administrator gives you a password with ", h("code", {}, "ticketrail user password NAME"), "."),
  ];
}

/** @param {object} secret */
async function logIn(secret) {
  await post("login", secret);
  history.replaceState(null, "", location.pathname === "/login" ? "/" : location.href);
  location.reload();
}

function notInPlain() {
  return h("p", { class: "bad" }, "This connection is not encrypted, so others could read your password. Open the console with https://, or through an SSH tunnel. ",
    "It serves HTTPS if its node has a certificate, or with ", h("code", {}, "ticketrail console --tls-certificate FILE"), ".");
}
