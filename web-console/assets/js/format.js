// Numbers, sizes and times as people read them.

export const HOUR_MS = 3_600_000;
export const DAY_MS = 24 * HOUR_MS;

/**
 * With narrow spaces between thousands, which no country reads as a decimal mark.
 * @param {number} value
 */
export function number(value) {
  return String(value).replace(/\B(?=(\d{3})+$)/g, "\u202f");
}

/**
 * @param {number} value
 * @param {string} noun One whose plural ends in s.
 */
export function count(value, noun) {
  return `${number(value)} ${noun}${value === 1 ? "" : "s"}`;
}

/** @param {number} value */
export function bytes(value) {
  const units = ["B", "kB", "MB", "GB", "TB", "PB"];
  const power = Math.min(Math.floor(Math.log10(Math.max(value, 1) / 0.9995) / 3), 5);
  const scaled = value / 1000 ** power;
  return `${Number(scaled.toFixed(scaled < 10 ? 1 : 0))}\u00a0${units[power]}`;
}

/** @param {number} ms */
export function duration(ms) {
  const seconds = Math.max(0, Math.floor(ms / 1000));
  if (seconds < 120) return `${seconds}\u00a0s`;
  if (seconds < 7200) return `${Math.floor(seconds / 60)}\u00a0min`;
  if (seconds < 172_800) return `${Math.floor(seconds / 3600)}\u00a0h`;
  return `${Math.floor(seconds / 86_400)}\u00a0days`;
}

/** @param {number} value */
function two(value) {
  return String(value).padStart(2, "0");
}

/**
 * In the browser's time zone, as are `clock` and `dateTime`.
 * @param {number} ms
 */
export function date(ms) {
  const time = new Date(ms);
  return `${time.getFullYear()}-${two(time.getMonth() + 1)}-${two(time.getDate())}`;
}

/** @param {number} ms */
export function clock(ms) {
  const time = new Date(ms);
  return `${two(time.getHours())}:${two(time.getMinutes())}`;
}

/** @param {number} ms */
export function dateTime(ms) {
  return `${date(ms)} ${clock(ms)}`;
}

/** The reasons of gateways that have only a code in messages. */
/** @type {Record<string, string>} */
const REASONS = {
  ARCHIVE_MISSING: "its archive is missing, so messages wait on its own disk",
  ARCHIVE_DAMAGED: "its archive has lost files",
  ADOPTION_FAILED: "it cannot adopt a former archive",
  ARCHIVE_COPY_FAILING: "the copy of its archive is not up to date",
  LEDGER_DIVERGED: "its archive differs from what the cluster has recorded",
  CLOCK_WRONG: "its clock differs from the cluster's, so archived messages get wrong times",
  STATE_MISSING: "its state folder is not the one that it used before",
  STATE_UNREADABLE: "its saved routes or orders cannot be read",
  ARCHIVE_STALLED: "the archive cannot be written",
  ANSWER_DROPPED: "answers of the server were dropped",
  MESSAGE_LOST: "a message was lost, and the device was not told",
  BRIDGE_BLOCKED: "a firewall on the box drops traffic that has no route",
  CERTIFICATE_EXPIRED: "a certificate has expired",
  CORE_UNREACHABLE: "no core gateway is reached",
  DEVICE_CONTAINED: "the device is contained",
  DEVICE_TLS: "encryption with the device failed",
  DEVICE_UNREACHABLE: "the device does not answer",
  EDGE_UNREACHABLE: "no edge gateway is reached",
  FIREWALL_UNCONFIRMED: "nothing confirms the firewall's rules",
  HOST_FIREWALL: "a firewall on the gateway's host drops the traffic of a route",
  MESSAGE_REFUSED: "the route does not allow the message",
  NO_BACKSTOP: "its host would pass plain text if its firewall were flushed",
  NO_FIREWALL_RULES: "the firewall's rules are missing",
  NO_LEASE: "the gateway has no permission from the cluster",
  NO_PROXY_HEADER: "the load balancer did not name the sender",
  NO_SPARE: "a service has no spare, since only this core is its server's router",
  ROUTE_LOOP: "the route leads back to itself",
  PARTNER_DOES_BETTER: "routes fail here that work at the other edge gateway",
  PORT_BLOCKED: "the firewall of the edge's host blocks the port",
  PORT_UNREACHABLE: "the other edge gateway does not reach the port",
  SERVER_SOURCE_DENIED: "the server's address is not permitted",
  SERVER_UNGUARDED: "the box may not intercept every address of a server",
  SERVICE_SOURCE_DENIED: "the service does not permit this address",
  SERVICE_UNKNOWN: "the core gateway does not know the service",
  SOURCE_DENIED: "this address is not permitted",
  TUNNEL_TLS: "encryption between the gateways failed",
  UPSTREAM_REFUSED: "the server refuses connections",
  UPSTREAM_SILENT: "the server has stopped answering messages",
  UPSTREAM_TLS: "encryption with the server failed",
  UPSTREAM_UNREACHABLE: "the server does not answer",
};

/**
 * A message of Ward without its codes, error numbers and times of UTC. Other words in capitals are
 * names, and stay.
 * @param {string} text
 */
export function plain(text) {
  const local = (/** @type {string} */ time) => Date.parse(time) && dateTime(Date.parse(time));
  return text
    .replace(/ \(os error \d+\)/g, "")
    .replace(/\b[A-Z]+(_[A-Z]+)+\b/g, (code) => REASONS[code] ?? code)
    .replace(/\d{4}-\d\d-\d\dT[\d:.]{8,}Z/g, (time) => local(time) || time)
    .replace(
      /(\d{4}-\d\d-\d\d) (\d\d:\d\d(?::\d\d)?) UTC/g,
      (all, day, at) => local(`${day}T${at}Z`) || all,
    );
}

/**
 * A message of Ward, which begins in lower case, as a sentence.
 * @param {string} text
 */
export function sentence(text) {
  const capital = plain(text).replace(/^[a-z](?=[a-z]*[ ,:])/, (letter) => letter.toUpperCase());
  return /[.?!]$/.test(capital) || capital === "" ? capital : `${capital}.`;
}

/** @param {Diagnosis} diagnosis */
export function diagnosisText({ cause, why }) {
  // The evidence about an unknown host follows a full stop. In other diagnoses an id may.
  if (cause !== "not_enrolled") return sentence(why);
  return sentence(why).replace(/(?<=\. )[a-z]/g, (letter) => letter.toUpperCase());
}
