// Requests to the console.

import { load } from "./storage.js";

const REQUEST_MS_MAX = 30_000;

/** For the requests that make many changes, or wait for gateways. */
const LONG_REQUEST_MS_MAX = 600_000;
const LONG_REQUESTS = [
  "import",
  "import-models",
  "decide",
  "decide-several",
  "edit-several",
  "feed",
  "routes",
];

/** The reason with which the console answers a request without a valid session. */
export const NO_SESSION = "TOKEN_INVALID";

/** A request that failed, with one of Ward's reasons. */
export class ApiError extends Error {
  /**
   * @param {string} reason
   * @param {string} message
   * @param {string | null} detail An `ErrorDetail`: `NAME` or `NAME=ARGUMENT`.
   */
  constructor(reason, message, detail = null) {
    super(message);
    this.reason = reason;
    this.detail = detail;
  }

  /** @param {unknown} error */
  static from(error) {
    return error instanceof ApiError ? error : new ApiError("INTERNAL", String(error));
  }
}

/**
 * @template T
 * @param {string} method
 * @param {string} path
 * @param {(response: Response) => Promise<T>} read
 * @param {object} [body]
 */
async function request(method, path, read, body) {
  let failure;
  try {
    const response = await fetch(`/api/${path}`, {
      method,
      headers: { "X-Ward-Key": load("key"), "Content-Type": "application/json" },
      body: body ? JSON.stringify(body) : null,
      signal: AbortSignal.timeout(
        LONG_REQUESTS.includes(path) ? LONG_REQUEST_MS_MAX : REQUEST_MS_MAX,
      ),
    });
    if (response.ok) return await read(response);
    failure = await response.json();
  } catch {
    throw new ApiError("UNAVAILABLE", "the console does not answer; does `ward console` run?");
  }
  throw new ApiError(failure.reason, failure.message, failure.detail);
}

/**
 * @param {string} path
 * @param {URLSearchParams | Record<string, string>} query
 */
export function get(path, query = {}) {
  return request("GET", `${path}?${new URLSearchParams(query)}`, (it) => it.json());
}

/**
 * @param {string} path
 * @param {object} body
 */
export function post(path, body = {}) {
  return request("POST", path, (it) => it.json(), body);
}

/**
 * Saves a response as a file. A link would not send the session's key.
 * @param {string} path
 * @param {URLSearchParams} query
 * @param {string} name
 */
export async function download(path, query, name) {
  const link = document.createElement("a");
  link.href = URL.createObjectURL(await request("GET", `${path}?${query}`, (it) => it.blob()));
  link.download = name;
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), REQUEST_MS_MAX);
}
