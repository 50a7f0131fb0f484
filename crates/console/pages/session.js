// Follows who is logged in, also when another tab logs out or an administrator changes a right, and shows it in the header.

import { action, fill, h, named } from "./dom.js";
import { me } from "./rights.js";
import { poll, post, read } from "./server.js";

const ASK_EVERY_MS = 5_000;

/** Fetches the session. Unlike `get`, this request survives a change of page. @returns {Promise<import("./rights.js").Me | null>} null without an answer */
async function ask() {
  const told = await fetch("/api/session").then(read).catch(() => null);
  if (told?.state !== "over") return told;
  // That answer has removed the cookie. The mark outlasts a reload, for the login page.
  history.replaceState({ isOver: true }, "");
  return fetch("/api/session").then(read).catch(() => null);
}

/**
 * Learns who is logged in, and goes on asking.
 * @param {(hadRights: boolean) => void} onchange the same user has other rights now, or they are known for the first time
 * @returns {Promise<() => Promise<void>>} asks again at once
 */
export async function followSession(onchange) {
  Object.assign(me, await ask());
  const again = async () => {
    const now = await ask();
    if (!now) return;
    // Nothing of one user may stay in the page of the next.
    if (now.state !== me.state || (me.user !== null && now.user !== me.user)) return location.reload();
    if (JSON.stringify(now.permissions) === JSON.stringify(me.permissions)) return;
    const hadRights = me.permissions !== null;
    Object.assign(me, now);
    onchange(hadRights);
  };
  poll(ASK_EVERY_MS, again);
  return again;
}

/** @param {Element} parent */
export function showWho(parent) {
  const name = h("b", {}, named(me.user ?? ""));
  const logOut = async () => {
    await post("logout", {});
    location.assign("/");
  };
  if (me.state === "logged_in") fill(parent, name, " ", action("Log out", logOut, { class: "link" }));
  else if (me.user === "anonymous") fill(parent, h("a", { href: "/login" }, "Log in"));
  else fill(parent, me.user !== null && ["as ", name]);
}
