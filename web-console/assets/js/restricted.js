// Reads that the cluster audits, and that not every role may make. A page does not poll them.

import { ApiError, NO_SESSION, get } from "./api.js";
import { sentence } from "./format.js";
import { none, withCode } from "./labels.js";

/** A read that has failed is repeated after this time, unless it was denied. */
const RETRY_MS = 30_000;

/** @template T */
export class RestrictedRead {
  #path;
  #ageMsMax;
  #query = "";
  #validUntilMs = 0;
  /** @type {Promise<T | ApiError> | null} */
  #answer = null;

  /**
   * @param {string} path
   * @param {number} ageMsMax
   */
  constructor(path, ageMsMax) {
    this.#path = path;
    this.#ageMsMax = ageMsMax;
  }

  /**
   * The last answer to this query, or a new one.
   * @param {URLSearchParams} query
   * @returns {Promise<T | ApiError>}
   */
  get(query = new URLSearchParams()) {
    if (this.#answer && this.#query === String(query) && Date.now() < this.#validUntilMs) {
      return this.#answer;
    }
    this.#query = String(query);
    this.#validUntilMs = Date.now() + this.#ageMsMax;
    this.#answer = get(this.#path, query).catch((failure) => {
      const error = ApiError.from(failure);
      if (error.reason === NO_SESSION) throw error;
      if (error.reason !== "DENIED") this.#validUntilMs = Date.now() + RETRY_MS;
      return error;
    });
    return this.#answer;
  }

  invalidate() {
    this.#answer = null;
  }
}

/**
 * What is shown in place of an answer.
 * @param {ApiError} error
 * @param {string} what
 */
export function unavailable({ reason, message }, what) {
  if (reason === "DENIED") return none(`Your role may not see ${what}.`);
  return none(withCode(`Unknown: ${what} cannot be read. ${sentence(message)}`));
}
