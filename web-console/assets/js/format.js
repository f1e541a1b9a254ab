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

/**
 * A message of Ward, which begins in lower case, as a sentence.
 * @param {string} text
 */
export function sentence(text) {
  const capital = text.replace(/^[a-z](?=[a-z]*[ ,:])/, (letter) => letter.toUpperCase());
  return /[.?!]$/.test(capital) || capital === "" ? capital : `${capital}.`;
}
