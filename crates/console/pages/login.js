// The login: at a provider of single sign-on, by a user with a password, or by a token. The secret goes to the console once, and no page keeps it.

import { action, failure, field, fill, form, h } from "./dom.js";
import { me } from "./rights.js";
import { post, read } from "./server.js";

/** The page to open after a single sign-on, in the tab's storage. */
const RETURN_TO = "after-login";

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
    singleSignOn(),
    form(() => logIn({ user: user.value, password: password.value }), field("User", user), field("Password", password), submit("Log in with the password", "primary")),
    h("h2", {}, "Or with a token"),
    form(() => logIn({ token: token.value }), field("Token", token), submit("Log in with the token", null)),
    h("p", { class: "note" }, "An administrator gives you a password with ", h("code", {}, "ticketrail user password NAME"), "."),
  ];
}

/** A button for each provider. Also finishes the login with which a provider has sent the browser back. */
function singleSignOn() {
  const buttons = h("p", { class: "providers" });
  const said = h("p", { role: "status" });
  const failed = (/** @type {unknown} */ error) => fill(said, failure(error));
  const begin = async (/** @type {string} */ provider) => {
    const { url } = await post("login/begin", { provider });
    if (location.pathname !== "/login") sessionStorage.setItem(RETURN_TO, location.href);
    location.assign(url);
  };
  const button = (/** @type {string} */ provider) => [action(`Log in with ${provider}`, () => begin(provider), { class: "primary" }), " "];
  fetch("/api/login/providers").then(read).then(({ providers }) => fill(buttons, providers.map(button)), failed);
  const query = location.search;
  if (location.pathname === "/login" && /[?&](code|error)=/.test(query)) {
    history.replaceState(null, "", "/login");
    fill(said, "Logging in…");
    post("login/finish", { query }).then(() => {
      const page = sessionStorage.getItem(RETURN_TO) ?? "/";
      sessionStorage.removeItem(RETURN_TO);
      location.replace(page);
    }, failed);
  }
  return h("div", {}, buttons, said);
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
