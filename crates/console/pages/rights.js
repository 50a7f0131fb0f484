// Who reads these pages, and what that user may do. This only spares people a refusal: the cluster judges each call itself.

/** @typedef {{right: string, namespace: string, name: string, group: string | null}} Permission */
/**
 * @typedef {object} Me
 * @property {"logged_in" | "without_login" | "needs_login" | "over"} state
 * @property {string | null} user null if the cluster has not said it: it does not answer, or has no users yet
 * @property {Permission[] | null} permissions
 * @property {boolean} takes_secrets the connection is HTTPS, or on loopback
 */
/** @typedef {{namespace: string, queue?: string, exchange?: string, group?: string | null}} Thing without a name: any name; `group: null`: any group */

/** @type {Me} */
export const me = { state: "without_login", user: null, permissions: null, takes_secrets: false };

/** The rights that a wider one includes. @type {Record<string, string>} */
const PART_OF = { redrive: "operate", pause: "operate" };

/** @param {string} pattern @param {string} name */
function matches(pattern, name) {
  return pattern.endsWith("*") ? name.startsWith(pattern.slice(0, -1)) : pattern === name;
}

/** @param {Permission} one @param {string} right @param {Thing} of */
function allows(one, right, { namespace, queue, exchange, group }) {
  const name = queue ?? exchange;
  const isIncluded = right === "watch" ? !["audit", "backup", "impersonate"].includes(one.right) : [right, PART_OF[right]].includes(one.right);
  if (!isIncluded || !matches(one.namespace, namespace)) return false;
  if (name !== undefined && !matches(one.name, name)) return false;
  return !one.group || (right === "watch" && one.group === "*") || group === null || (Boolean(group) && matches(one.group, group ?? ""));
}

/**
 * Why the user may not do something; null if the user may, or if that is not known.
 * @param {"watch" | "publish" | "consume" | "peek" | "configure" | "operate" | "redrive" | "pause" | "audit" | "admin"} right
 * @param {Thing} [of] absent for `admin` and `audit`
 * @returns {string | null}
 */
export function lacks(right, of) {
  if (me.permissions?.some((one) => one.right === "admin" || (of ? allows(one, right, of) : one.right === right)) ?? true) return null;
  const name = of?.queue ?? of?.exchange;
  const where = !of ? "" : name === undefined ? ` in ${of.namespace}` : ` on ${name}`;
  return `needs ${me.user === "anonymous" ? "a login with " : ""}the permission ${right}${where}`;
}

export function isAdmin() {
  return me.user !== null && lacks("admin") === null;
}
