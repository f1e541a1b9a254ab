// The selected rows of the table of devices, as the person last saw them.

import { ApiError } from "./api.js";
import { onAction } from "./dom.js";
import { editSeveral } from "./edit-several.js";
import { sentence } from "./format.js";
import { SELECTED_MAX, rowBox, selectionBar, showTicks } from "./selection.js";

export class DeviceSelection {
  /** @type {Map<string, Row>} */
  #rows = new Map();
  /** @type {Row[]} */
  #shown = [];
  #element;
  #canEdit = false;

  /**
   * @param {HTMLElement} element
   * @param {HTMLElement} problem
   * @param {(rows: number) => Promise<TableData>} readFirst Of those that pass the filters.
   * @param {() => Promise<void>} refresh
   */
  constructor(element, problem, readFirst, refresh) {
    this.#element = element;
    const reset = () => {
      this.clear();
      return refresh();
    };

    onAction(element, {
      select: (id) => {
        const row = this.#shown.find((it) => it.id === id);
        if (!this.#rows.delete(id) && row && this.#rows.size < SELECTED_MAX)
          this.#rows.set(id, row);
        return refresh();
      },
      "select-all": async () => {
        problem.textContent = "";
        try {
          const { rows } = await readFirst(SELECTED_MAX);
          this.#rows = new Map(rows.filter(isEnrolled).map((row) => [row.id, row]));
        } catch (error) {
          problem.textContent = sentence(ApiError.from(error).message);
        }
        return refresh();
      },
      "select-none": reset,
      edit: () => editSeveral([...this.#rows.values()], reset),
    });
  }

  clear() {
    this.#rows.clear();
  }

  /** @param {TableData} data */
  bar({ rows, matching, buttons }) {
    this.#canEdit = buttons.edit;
    this.#shown = rows;
    for (const row of rows) if (this.#rows.has(row.id)) this.#rows.set(row.id, row);
    const counts = { selected: this.#rows.size, selectable: matching, noun: "device" };
    return this.#canEdit && selectionBar(counts, { edit: "Edit…" });
  }

  /** @param {Row} row */
  box(row) {
    return this.#canEdit && isEnrolled(row) && rowBox(row.id, row.id);
  }

  showTicks() {
    showTicks(this.#element, (id) => this.#rows.has(id));
  }
}

/** @param {Row} row */
function isEnrolled(row) {
  return row.enrolled_ms > 0;
}
