// Keeps a page of `relmq serve` current: asks for the same address again, and changes what differs. The page is whole
// without this script.
"use strict";

const ANSWER_MS = 15000;
const main = document.querySelector("main");
const notice = document.getElementById("notice");
let timer = 0, asking = false, pressed = false;

// Nothing moves under a form that is being filled in, a selected text, or a click that has begun.
function inUse() {
  const filledIn = field => field === document.activeElement || field.value !== field.defaultValue
    || field.checked !== field.defaultChecked;
  return pressed || !getSelection().isCollapsed || [...main.querySelectorAll("input, textarea")].some(filledIn);
}

// Not `node.id`: for a form with a field named "id", that is the field.
const idOf = node => node.getAttribute?.("id");

// Elements stay where they can, so the focus, the scroll position and what was unfolded stay too.
function update(old, fresh) {
  if (old.nodeName !== fresh.nodeName || idOf(old) !== idOf(fresh)) {
    old.replaceWith(fresh);
  } else if (old.nodeType !== Node.ELEMENT_NODE) {
    if (old.nodeValue !== fresh.nodeValue) old.nodeValue = fresh.nodeValue;
  } else if (!old.isEqualNode(fresh)) {
    for (const name of old.getAttributeNames()) {
      if (name !== "open" && !fresh.hasAttribute(name)) old.removeAttribute(name);
    }
    for (const {name, value} of fresh.attributes) old.setAttribute(name, value);
    const before = [...old.childNodes], now = [...fresh.childNodes];
    now.forEach((node, i) => i < before.length ? update(before[i], node) : old.append(node));
    before.slice(now.length).forEach(node => node.remove());
  }
}

function say(state, text) {
  if (notice.className === state) return;
  notice.className = state;
  notice.textContent = text;
}

async function ask() {
  const address = location.origin + location.pathname + location.search; // without a user name and password
  const answer = await fetch(address, {redirect: "error", signal: AbortSignal.timeout(ANSWER_MS)});
  const page = new DOMParser().parseFromString(await answer.text(), "text/html");
  if (!answer.ok || !page.querySelector("main[data-seconds]")) throw new Error(`status ${answer.status}`);
  return page;
}

async function refresh() {
  if (asking || document.hidden) return;
  clearTimeout(timer);
  asking = true;
  try {
    const page = await ask();
    document.title = page.title;
    if (inUse()) {
      say("waits", "Not updated while you type or select");
    } else {
      update(main, page.querySelector("main"));
      say("", "");
    }
  } catch {
    document.title = "No answer · relmq";
    say("stale", "relmq serve does not answer, so this page is out of date");
  }
  asking = false;
  timer = setTimeout(refresh, 1000 * main.dataset.seconds);
}

addEventListener("pointerdown", event => pressed = event.button === 0);
for (const end of ["pointerup", "pointercancel", "blur"]) addEventListener(end, () => pressed = false);
document.addEventListener("visibilitychange", refresh);
timer = setTimeout(refresh, 1000 * main.dataset.seconds);
