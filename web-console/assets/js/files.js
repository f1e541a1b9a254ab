// Files that a page uploads and saves.

import { ApiError, download } from "./api.js";
import { date, sentence } from "./format.js";

/** As `IMPORT_BODY_BYTES_MAX` allows. */
export const FILE_BYTES_MAX = 4 << 20;

/**
 * Saves an export as `ward-NAME-DAY.csv`, or says in `problem` why not.
 * @param {string} name
 * @param {URLSearchParams} query
 * @param {HTMLElement} problem
 */
export async function exportCsv(name, query, problem) {
  problem.textContent = "";
  try {
    await download(`${name}.csv`, query, `ward-${name}-${date(Date.now())}.csv`);
  } catch (error) {
    problem.textContent = sentence(ApiError.from(error).message);
  }
}

/**
 * @param {File} file
 * @returns {Promise<string>}
 */
export function readBase64(file) {
  return new Promise((resolve, reject) => {
    const fail = (/** @type {string} */ text) => reject(new ApiError("INVALID_ARGUMENT", text));
    if (file.size > FILE_BYTES_MAX) return fail("the file has more than 4 MiB: split it");
    const reader = new FileReader();
    reader.onload = () => resolve(String(reader.result).split(",")[1] ?? "");
    reader.onerror = () => fail("the file cannot be read: choose it again");
    reader.readAsDataURL(file);
  });
}
