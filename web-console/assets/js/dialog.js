// The dialog in which a change is confirmed. Live updates do not touch it.

import { ApiError, get, post } from "./api.js";
import { byId, h, update } from "./dom.js";
import { sentence } from "./format.js";
import { icon, withCode } from "./labels.js";

/** @typedef {import("./dom.js").Child} Child */

export class ChangeDialog {
  fields = h("div", { class: "fields" });
  submit = h("button", { class: "primary" });
  #id;
  #path;
  #waiting;
  #conflict;
  #message = h("div", { role: "alert" });
  #dialog = h("dialog", { "aria-labelledby": "dialog-title" });
  #cancel = h("button", { type: "button" }, "Cancel");
  #isBusy = false;
  #previews = 0;

  /**
   * Opens it.
   * @param {object} options
   * @param {string | ((values: FormData) => string)} options.id The device, finding, case or feed.
   * @param {string} [options.path] The request.
   * @param {string} options.title
   * @param {string} options.verb On the button.
   * @param {(values: FormData) => object} options.change What to send.
   * @param {(answer: any) => Promise<void>} options.done
   * @param {(message: string) => void} [options.waiting] When it needs a second operator.
   * @param {() => Promise<string>} [options.conflict] When somebody else was first. Reads what is
   *   stored now, and returns what to say about it.
   */
  constructor({ id, path = "change", title, verb, change, done, waiting, conflict }) {
    this.#id = () => (typeof id === "string" ? id : id(this.values()));
    this.#path = path;
    this.#waiting = waiting;
    this.#conflict = conflict;
    this.submit.textContent = verb;
    const cancel = this.#cancel;
    const buttons = h("div", { class: "buttons" }, cancel, this.submit);
    const form = h(
      "form",
      {},
      h("h2", { id: "dialog-title" }, title),
      this.fields,
      h("div", { class: "end" }, this.#message, buttons),
    );
    cancel.addEventListener("click", () => this.#isBusy || this.#dialog.close());
    form.addEventListener("submit", (event) => {
      event.preventDefault();
      if (!this.#isBusy) this.#send(change(this.values()), done);
    });
    // Its answer would not be seen.
    this.#dialog.addEventListener("cancel", (event) => this.#isBusy && event.preventDefault());
    this.#dialog.addEventListener("close", () => this.#dialog.remove());
    this.#dialog.append(form);
    document.body.append(this.#dialog);
    this.#dialog.showModal();
  }

  /** What is entered in its fields. */
  values() {
    return new FormData(this.submit.form ?? undefined);
  }

  /**
   * Asks what a change would do. The button is disabled until the answer to the last call is there.
   * @param {object} change
   * @returns {Promise<Preview | null>} Nothing after an error, which is shown, or a later call.
   */
  async preview(change, path = "prepare") {
    const call = (this.#previews += 1);
    this.submit.disabled = true;
    try {
      /** @type {Preview} */
      const preview = await post(path, { id: this.#id(), change });
      if (call !== this.#previews) return null;
      this.submit.disabled = preview.is_denied;
      if (preview.is_denied)
        this.#say("bad", `A policy does not let this identity do that. ${TRY}`);
      else if (preview.needs_approval) this.#say("info", NEEDS_APPROVAL);
      else update(this.#message);
      return preview;
    } catch (error) {
      if (call !== this.#previews) return null;
      this.#say("bad", sentence(ApiError.from(error).message));
      // A failed read must not hold up an order.
      this.submit.disabled = "edit" in change;
      return null;
    }
  }

  /**
   * Waits for what the dialog must show before its button can be pressed.
   * @template T
   * @param {Promise<T>} request
   * @returns {Promise<T | null>} Nothing after an error, which is shown, or a later call.
   */
  async load(request) {
    const call = (this.#previews += 1);
    this.submit.disabled = true;
    try {
      const answer = await request;
      if (call !== this.#previews) return null;
      this.submit.disabled = false;
      update(this.#message);
      return answer;
    } catch (error) {
      if (call === this.#previews) this.#say("bad", sentence(ApiError.from(error).message));
      return null;
    }
  }

  /**
   * Shows what became of the change in place of the fields. The dialog then stays open.
   * @param {Child[]} result
   */
  finish(...result) {
    const shown = h("div", { class: this.fields.className, tabindex: -1 }, ...result);
    this.fields.replaceWith(shown);
    update(this.#message);
    this.submit.hidden = true;
    this.submit.disabled = true;
    this.#cancel.textContent = "Close";
    shown.focus();
    for (const link of shown.querySelectorAll("a")) {
      link.addEventListener("click", () => this.#dialog.close());
    }
  }

  /**
   * @param {object} change
   * @param {(answer: any) => Promise<void>} done
   */
  async #send(change, done) {
    this.#isBusy = true;
    this.submit.setAttribute("aria-disabled", "true");
    this.#dialog.classList.add("busy");
    try {
      await done(await post(this.#path, { id: this.#id(), change }));
      if (!this.submit.hidden) this.#dialog.close();
      // The button that opened the dialog may be gone.
      if (document.activeElement === document.body) byId("main").focus();
    } catch (error) {
      await this.#refused(ApiError.from(error));
    }
    this.#isBusy = false;
    this.submit.removeAttribute("aria-disabled");
    this.#dialog.classList.remove("busy");
  }

  /** @param {ApiError} error */
  async #refused(error) {
    const { reason, message, detail } = error;
    if (reason === "APPROVAL_REQUIRED" && detail !== "partly_stored") {
      const text = howToApprove(error);
      const isUnlisted = detail === "proposer_unlisted";
      const title = isUnlisted ? "Not listed. " : "Waiting for a second operator. ";
      this.#say("info", h("b", {}, title), withCode(text));
      this.#waiting?.(text);
    } else if (reason === "CONFLICT" && this.#conflict) {
      const stored = await this.#conflict().catch(() => "");
      this.#say("bad", `${sentence(message)} ${stored}`);
    } else if (reason === "UNAVAILABLE" || reason === "DEADLINE") {
      this.#say("bad", sentence(message), " The change may have been made; look at the page.");
    } else {
      this.#say("bad", withRemedy(error));
    }
  }

  /**
   * @param {Tone} tone
   * @param {Child[]} text
   */
  #say(tone, ...text) {
    const shape = icon(tone === "bad" ? "alert" : "info");
    update(this.#message, h("p", { class: `note ${tone}` }, shape, h("span", {}, ...text)));
  }
}

/**
 * A button that opens a dialog. It appears once it is known that this identity may use it.
 * @param {keyof Buttons} privilege
 * @param {string} label
 * @param {() => unknown} open
 */
export function dialogButton(privilege, label, open) {
  const [holder, button] = [h("span", { hidden: true }), h("button", {}, label)];
  button.addEventListener("click", open);
  const show = (/** @type {Buttons} */ buttons) => {
    holder.hidden = !buttons[privilege];
    if (!holder.hidden) holder.append(button);
  };
  // The page reports why the console does not answer.
  get("buttons").then(show, () => {});
  return holder;
}

/**
 * The cluster does not say which condition of a policy has applied.
 * @param {ApiError} error
 */
export function withRemedy({ message, detail }) {
  return sentence(message) + (detail === "forbidden" ? ` ${TRY}` : "");
}

/**
 * The cluster's message is written for the tool.
 * @param {ApiError} error
 */
function howToApprove({ message, detail }) {
  const [name, approvalId] = detail?.split("=") ?? [];
  if (name !== "awaits_approval") return sentence(message);

  return (
    "An operator with a key who can approve for you approves it " +
    `with \`ward approve ${approvalId}\`. ` +
    "Then complete it on the page System, or repeat it here."
  );
}

const TRY =
  "If you logged in without a second factor, try logging in again with it. " +
  "Otherwise ask an administrator.";

const NEEDS_APPROVAL =
  "This needs a second operator. Request it now; repeat it once it is approved.";
