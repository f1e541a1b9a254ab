// Starts the page, and chooses what to show by the part of the address after "#".

import { advisoriesPage } from "./advisories.js";
import { ApiError, NO_SESSION, post } from "./api.js";
import { casePage } from "./case.js";
import { casesPage } from "./cases.js";
import { waitingDecisions } from "./decisions.js";
import { devicePage } from "./device.js";
import { devicesPage } from "./devices.js";
import { byId, h, update } from "./dom.js";
import { feedsPage } from "./feeds.js";
import { findingPage } from "./finding.js";
import { findingsPage } from "./findings.js";
import { historyPage } from "./history.js";
import { kmipPage } from "./kmip.js";
import { Live } from "./live.js";
import { modelsPage } from "./models.js";
import { overviewPage } from "./overview.js";
import { reportPage } from "./report.js";
import { searchPage } from "./search.js";
import { segmentPage, segmentsPage } from "./segments.js";
import { entrance, establish } from "./session.js";
import { standingPage } from "./standing.js";
import { load, store } from "./storage.js";
import { systemPage } from "./system.js";
import { onWarnings } from "./warnings.js";

/** Whose session this is; empty without one. */
let name = "";
/** @type {string[]} Of a person with a certificate of their own. */
let roles = [];

const live = new Live(showEntrance, (status) => {
  const rights = status.is_read_only ? "read only" : roles.join(", ").replaceAll("-", " ");
  update(byId("identity"), name, rights !== "" && h("small", {}, rights));
});

async function start() {
  try {
    ({ name, roles } = await establish());
  } catch (error) {
    showEntrance(ApiError.from(error));
    return;
  }
  byId("pages").hidden = byId("log-out").hidden = false;
  await route();
}

async function route() {
  const [, path, query] = /^#?([^?]*)\??(.*)$/s.exec(location.hash) ?? [];
  const parameters = new URLSearchParams(query);
  const refresh = () => live.refresh();
  const list = path
    ?.replace("history", "device")
    .replace("standing", "finding")
    .replace("kmip", "system")
    .replace(/(case|device|finding|segment)$/, "$&s");
  for (const link of byId("pages").querySelectorAll("a")) {
    link.setAttribute("aria-current", link.hash === `#${list || "/"}` ? "page" : "false");
  }
  document.querySelector("dialog")?.remove();
  if (path === "/devices") await live.open(devicesPage(parameters, refresh));
  else if (path === "/device") await live.open(devicePage(parameters.get("id") ?? "", refresh));
  else if (path === "/models") await live.open(modelsPage(parameters, refresh));
  else if (path === "/segments") await live.open(segmentsPage());
  else if (path === "/segment") await live.open(segmentPage(parameters, refresh));
  else if (path === "/findings") await live.open(findingsPage(parameters, refresh));
  else if (path === "/finding") await live.open(findingPage(parameters, refresh));
  else if (path === "/standing") await live.open(standingPage(refresh));
  else if (path === "/cases") await live.open(casesPage());
  else if (path === "/case") await live.open(casePage(parameters.get("id") ?? "", refresh));
  else if (path === "/advisories") await live.open(advisoriesPage(parameters, refresh));
  else if (path === "/feeds") await live.open(feedsPage(refresh));
  else if (path === "/report") await live.open(reportPage(parameters, refresh));
  else if (path === "/history") await live.open(historyPage(parameters, refresh));
  else if (path === "/search") await live.open(searchPage(parameters, refresh));
  else if (path === "/kmip") await live.open(kmipPage(parameters, refresh));
  else if (path === "/system") await live.open(systemPage(parameters, refresh));
  else await live.open(overviewPage(refresh));
}

/**
 * Removes all data from the page.
 * @param {ApiError} error
 */
function showEntrance(error) {
  live.stop();
  name = "";
  waitingDecisions.clear();
  document.title = "Ward";
  document.querySelector("dialog")?.remove();
  byId("pages").hidden = byId("log-out").hidden = true;
  update(byId("identity"));
  byId("page").replaceChildren(entrance(error));
}

async function logOut() {
  await post("logout").catch(() => {});
  store("key", "");
  showEntrance(new ApiError(NO_SESSION, "you have logged out"));
}

function applyTheme() {
  const theme = load("theme") || (prefersDark.matches ? "dark" : "light");
  document.documentElement.dataset.theme = theme;
  byId("theme").textContent = theme === "dark" ? "Light" : "Dark";
}

const prefersDark = matchMedia("(prefers-color-scheme: dark)");
prefersDark.addEventListener("change", applyTheme);
byId("theme").addEventListener("click", () => {
  store("theme", document.documentElement.dataset.theme === "dark" ? "light" : "dark");
  applyTheme();
});
byId("print").addEventListener("click", () => live.print());
byId("log-out").addEventListener("click", logOut);
byId("skip").addEventListener("click", (event) => {
  event.preventDefault();
  byId("main").focus();
});
document.addEventListener("keydown", (event) => {
  const isTyping = event.target instanceof Element && event.target.closest("input, dialog");
  if (event.key !== "/" || isTyping || !name) return;
  event.preventDefault();
  const search = document.getElementById("search");
  if (search) search.focus();
  else location.hash = "#/search";
});
onWarnings(byId("main"), () => live.refresh());
window.addEventListener("hashchange", () => {
  window.scrollTo(0, 0);
  byId("main").focus({ preventScroll: true });
  return name && !location.hash.startsWith("#token=") ? route() : start();
});

applyTheme();
start();
