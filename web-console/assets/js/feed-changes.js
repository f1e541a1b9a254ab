// The dialogs that add and remove feeds.

import { ChangeDialog } from "./dialog.js";
import { h } from "./dom.js";
import { textField } from "./fields.js";
import { FILE_BYTES_MAX, readBase64 } from "./files.js";
import { note } from "./labels.js";

/** The name and address of the feeds that every hospital needs. */
/** @type {Record<string, string>} */
export const CISA_FEEDS = {
  cisa: "https://www.cisa.gov/sites/default/files/csaf/provider-metadata.json",
  kev: "https://www.cisa.gov/sites/default/files/feeds/known_exploited_vulnerabilities.json",
};

const LARGE_FILES =
  `Files of ${FILE_BYTES_MAX >> 20} MiB in all can be uploaded at a time. ` +
  "Upload the rest under the same name, or use `ward advisory add`.";

/**
 * @param {string} name
 * @param {string} url
 * @param {() => Promise<void>} done
 */
export function followAddress(name, url, done) {
  const { fields } = new ChangeDialog({
    id: (values) => String(values.get("name")),
    path: "feed",
    title: "Follow an address",
    verb: "Follow",
    change: (values) => ({ follow: { ...Object.fromEntries(values), every_s: 0 } }),
    done,
  });
  const secret = { type: "password", autocomplete: "new-password" };
  const access = [
    textField("proxy", "Proxy", ""),
    textField("user", "User", ""),
    textField("password", "Password", "", secret),
    textField("token", "Token", "", secret),
  ];
  fields.append(
    h("p", {}, "The collector requests it every 6 hours. The list then shows what it has read."),
    textField("name", "Name", name, { required: true }),
    textField("url", "Address", url, { required: true, type: "url" }),
    h(
      "details",
      {},
      h("summary", {}, "Proxy and login"),
      h("div", { class: "fields two" }, access),
    ),
  );
  fields.querySelector("input")?.focus();
}

/** @param {() => Promise<void>} done */
export function uploadFiles(done) {
  /** @type {string[][]} */
  let read = [];
  const files = h("input", { type: "file", multiple: true, required: true });
  const name = textField("name", "Name of the feed", "uploads", { required: true });
  /** @type {ChangeDialog} */
  const dialog = new ChangeDialog({
    id: (values) => String(values.get("name")),
    path: "feed",
    title: "Upload files",
    verb: "Upload",
    change: () => ({ upload: read }),
    /** @param {Feed["remarks"]} remarks */
    async done(remarks) {
      await done();
      const lines = remarks.map((it) => note("warn", `${it.file}: ${it.message}`));
      if (lines.length > 0) dialog.finish(lines);
    },
  });

  files.addEventListener("change", async () => {
    const chosen = [...(files.files ?? [])];
    const bytes = chosen.reduce((sum, file) => sum + file.size, 0);
    files.setCustomValidity(bytes > FILE_BYTES_MAX ? LARGE_FILES : "");
    if (!files.reportValidity()) return;
    const all = chosen.map(async (file) => [file.name, await readBase64(file)]);
    read = (await dialog.load(Promise.all(all))) ?? [];
  });
  dialog.fields.append(
    h("p", {}, "CSAF advisories, CVE records, the KEV catalog, EPSS scores or dates of support."),
    h("label", { class: "text" }, h("span", {}, "Files"), files),
    name,
  );
  dialog.fields.querySelector("input")?.focus();
}

/**
 * @param {string} name
 * @param {() => Promise<void>} done
 */
export function removeFeed(name, done) {
  const { fields, submit } = new ChangeDialog({
    id: name,
    path: "feed",
    title: `Remove the feed ${name}`,
    verb: "Remove",
    change: () => ({ remove: {} }),
    done,
  });
  submit.className = "primary danger";
  fields.append(h("p", {}, "Ward then no longer compares devices with what only this feed has."));
}
