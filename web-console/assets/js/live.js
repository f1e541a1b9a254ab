// Shows one page, loads its data again and again, and says when that is out of date.

import { ApiError, NO_SESSION } from "./api.js";
import { byId, h, update } from "./dom.js";
import { dateTime, sentence } from "./format.js";
import { marked, note, withCode } from "./labels.js";

const POLL_MS = 3000;

/** A request that takes longer than this makes the page count as out of date. */
const LATE_MS = 15_000;

/** The errors after which the data that is shown may stay. */
const TEMPORARY = /^(?!DENIED|DEVICE_NOT_FOUND|INVALID_ARGUMENT)/;

export class Live {
  /** @type {Page | null} */
  #page = null;
  #timer = 0;
  /** Counts requests; only the answer to the last one is shown. */
  #request = 0;
  #shownMs = 0;
  #onSessionEnd;
  #onStatus;

  /**
   * @param {(error: ApiError) => void} onSessionEnd
   * @param {(status: Status) => void} onStatus
   */
  constructor(onSessionEnd, onStatus) {
    this.#onSessionEnd = onSessionEnd;
    this.#onStatus = onStatus;
    document.addEventListener("visibilitychange", () => document.hidden || this.refresh());
  }

  /** @param {Page} page */
  async open(page) {
    this.stop();
    this.#page = page;
    document.title = `${page.title} · Ward`;
    byId("page").replaceChildren(page.element);
    await this.refresh();
  }

  stop() {
    clearTimeout(this.#timer);
    this.#page = null;
    this.#request += 1;
    this.#shownMs = 0;
    update(byId("stale"));
    update(byId("freshness"));
  }

  async refresh() {
    const page = this.#page;
    if (!page) return;
    const request = (this.#request += 1);
    clearTimeout(this.#timer);
    const late = new ApiError("DEADLINE", "the console is slow to answer");
    this.#timer = setTimeout(() => this.#fail(page, late), LATE_MS);
    try {
      const data = await page.load();
      if (request !== this.#request) return;
      page.element.hidden = false;
      page.show(data);
      this.#shownMs = Date.now();
      this.#showStatus(data.status);
    } catch (error) {
      if (request !== this.#request) return;
      this.#fail(page, ApiError.from(error));
    }
    if (request !== this.#request) return;
    clearTimeout(this.#timer);
    // A hidden page is loaded when it is shown again.
    this.#timer = setTimeout(() => document.hidden || this.refresh(), POLL_MS);
  }

  async print() {
    const page = this.#page;
    page?.setPrinting?.(true);
    await this.refresh();
    window.print();
    page?.setPrinting?.(false);
    await this.refresh();
  }

  /** @param {Status} status */
  #showStatus(status) {
    const warnings = [];
    if (status.stale) {
      const [sinceMs, failure] = status.stale;
      const why = sentence(failure ?? "updating");
      warnings.push(`Out of date: what was observed is as of ${dateTime(sinceMs)}. ${why}`);
    }
    if (status.cluster_outage) {
      const [sinceMs, failure] = status.cluster_outage;
      const since = `The cluster has not answered since ${dateTime(sinceMs)}`;
      warnings.push(`${since}; containment and declared data may be out of date: ${failure}`);
    }
    this.#warn([...warnings, ...status.notices.map(sentence)], warnings.length === 0);
    this.#onStatus(status);
  }

  /**
   * @param {Page} page
   * @param {ApiError} error
   */
  #fail(page, error) {
    if (error.reason === NO_SESSION) {
      this.#onSessionEnd(error);
      return;
    }
    if (!TEMPORARY.test(error.reason)) {
      page.element.hidden = true;
      this.#shownMs = 0;
    }
    page.setOutdated?.();
    const asOf = this.#shownMs
      ? `Out of date: this page is as of ${dateTime(this.#shownMs)}. `
      : "";
    this.#warn([asOf + sentence(error.message)], false);
  }

  /**
   * @param {string[]} warnings
   * @param {boolean} isLive
   */
  #warn(warnings, isLive) {
    update(
      byId("stale"),
      warnings.map((it) => note("warn", withCode(it))),
    );
    const label = isLive
      ? marked(["Live", "check", "good"])
      : marked(["Not live", "alert", "warn"]);
    update(byId("freshness"), label, isLive && h("time", {}, dateTime(this.#shownMs)));
  }
}
