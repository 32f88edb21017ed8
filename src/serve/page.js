// @ts-check
// Replaces the content with the server's current one, and says so when the server is gone.
"use strict";

const INTERVAL_MS = 1000;
const TIMEOUT_MS = 3000;
let updated = new Date();

/** @returns {Promise<void>} */
async function refresh() {
  const banner = /** @type {HTMLElement} */ (document.getElementById("disconnected"));
  const request = new AbortController();
  setTimeout(() => request.abort(), TIMEOUT_MS);
  try {
    const response = await fetch(location.href, { signal: request.signal });
    const page = new DOMParser().parseFromString(await response.text(), "text/html");
    const [shown, current] = [document.querySelector("main"), page.querySelector("main")];
    if (!shown || !current) throw new Error("not the status page");
    // A replacement would clear the selection of a command that is being copied.
    if (!shown.isEqualNode(current)) shown.replaceWith(current);
    document.title = page.title;
    updated = new Date();
    banner.hidden = true;
  } catch {
    banner.textContent =
      `This node does not respond. The status below is from ${updated.toLocaleTimeString()}. Try another node.`;
    document.title = "Disconnected · baton";
    banner.hidden = false;
  }
  setTimeout(refresh, INTERVAL_MS);
}

setTimeout(refresh, INTERVAL_MS);
