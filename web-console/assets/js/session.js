// Gets a session: by the token in the address, or by a login at the hospital's provider.

import { ApiError, NO_SESSION, get, post } from "./api.js";
import { byId, h, onAction } from "./dom.js";
import { sentence } from "./format.js";
import { load, store } from "./storage.js";

/**
 * Returns whose session this browser has, after using what the address offers.
 * @returns {Promise<{name: string, roles: string[]}>}
 */
export async function establish() {
  const token = new URLSearchParams(location.hash.slice(1)).get("token");
  if (token !== null) {
    history.replaceState(null, "", "/#/");
    if (location.protocol === "https:") await confirmLink();
    try {
      store("key", (await post("token", { token })).key);
    } catch (error) {
      // The address was opened twice, and the first time worked.
      return get("session").catch(() => Promise.reject(error));
    }
  } else if (location.pathname === "/callback") {
    await completeLogin(Object.fromEntries(new URLSearchParams(location.search)));
  }
  return get("session");
}

/** Waits for a click, since the scanners of mail and chat programs open links and run scripts. */
function confirmLink() {
  const button = h("button", { class: "primary" }, "Open the console");
  const text = h("p", {}, "This link works once, and logs this browser in.");
  const title = h("h1", {}, "Ward console");
  byId("page").replaceChildren(h("section", { class: "card entrance" }, title, text, button));

  button.focus();
  return new Promise((resolve) => button.addEventListener("click", resolve));
}

/** @param {Record<string, string>} parameters */
async function completeLogin(parameters) {
  history.replaceState(null, "", `/#${load("return-to").slice(1)}`);
  if (parameters.error) {
    throw new ApiError("DENIED", `the login provider answered "${parameters.error.slice(0, 64)}"`);
  }
  store("key", (await post("callback", parameters)).key);
}

/** @param {HTMLElement} button */
async function logIn(button) {
  const { url } = await post("login");
  if (url === null) {
    const command = h("code", {}, `ward console link ${location.origin}`);
    button.replaceWith(h("p", {}, "Run ", command, " with your identity, and open that link."));
    return;
  }
  store("return-to", location.hash);
  location.assign(url);
}

/**
 * What is shown without a session.
 * @param {ApiError} error
 */
export function entrance(error) {
  const problem = h("p", { role: "alert" }, sentence(error.message));
  const section = h("section", { class: "card entrance" }, h("h1", {}, "Ward console"), problem);
  const button = h("button", { class: "primary", "data-action": "log-in" }, "Log in");
  if (location.protocol === "https:") {
    section.append(button);
  } else if (error.reason === NO_SESSION) {
    const command = h("code", {}, "ward console");
    section.append(h("p", {}, "Press Enter where ", command, " runs, and open the new address."));
  } else {
    section.append(h("button", { "data-action": "reload" }, "Try again"));
  }
  onAction(section, {
    "log-in": () => logIn(button).catch((it) => (problem.textContent = sentence(it.message))),
    reload: () => location.reload(),
  });
  return section;
}
