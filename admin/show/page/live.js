// Keeps a page of `relmq serve` current: asks for the same address again, and changes what differs. The page is whole
// without this script.
"use strict";

const ANSWER_MS = 15000;
const LATE_MS = 10000; // an update that is overdue for this long leaves the page stale, whatever the cause
const main = document.querySelector("main");
const notice = document.getElementById("notice");
let timer = 0, asking = false, pressed = false;
let updatedAt = Date.now(); // unlike performance.now(), this clock also runs while the device sleeps

// Not `node.id`: for a form with a field named "id", that is the field.
const idOf = node => node.getAttribute?.("id");

// Replaces only the part that differs, so a selection in the rest of the text stays.
function updateText(node, text) {
  const old = node.data, most = Math.min(old.length, text.length);
  let head = 0, tail = 0;
  while (head < most && old[head] === text[head]) head++;
  while (head + tail < most && old.at(-1 - tail) === text.at(-1 - tail)) tail++;
  node.replaceData(head, old.length - head - tail, text.slice(head, text.length - tail));
}

// Elements stay where they can, so the focus, typed text, the scroll position and what was unfolded stay too.
function update(old, fresh) {
  if (old.nodeName !== fresh.nodeName || idOf(old) !== idOf(fresh)) {
    old.replaceWith(fresh);
  } else if (old.nodeType !== Node.ELEMENT_NODE) {
    if (old.data !== fresh.data) updateText(old, fresh.data);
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

// A selection never comes to hold another text than was chosen: it follows its command, or it ends.
function show(page) {
  const selection = getSelection(), chosen = selection.toString();
  update(main, page.querySelector("main"));
  if (selection.toString() !== chosen) {
    const command = [...main.querySelectorAll(".command")].find(code => code.textContent === chosen);
    if (command) selection.selectAllChildren(command);
    else selection.removeAllRanges();
  }

  const fresh = page.getElementById("notice");
  say(fresh.className, fresh.textContent, page.title);
  updatedAt = Date.now();
}

function say(state, text, title) {
  document.title = state === "stale" ? "Out of date · relmq" : title;
  notice.className = state;
  if (notice.textContent !== text) notice.textContent = text; // a screen reader repeats each change
}

// Does not depend on a request's end, so it also covers a server that hangs, and a tab that was hidden.
function checkAge() {
  if (notice.className !== "stale" && Date.now() - updatedAt > 1000 * main.dataset.seconds + LATE_MS) {
    const time = new Date(updatedAt).toISOString().slice(11, 19);
    say("stale", `This page is out of date: its last update was at ${time} UTC`);
  }
}

async function ask() {
  const address = location.origin + location.pathname + location.search; // without a user name and password
  const answer = await fetch(address, {redirect: "error", signal: AbortSignal.timeout(ANSWER_MS)});
  const page = new DOMParser().parseFromString(await answer.text(), "text/html");
  if (!answer.ok || !page.querySelector("main[data-seconds]")) throw new Error(`status ${answer.status}`);
  return page;
}

async function refresh() {
  checkAge();
  if (asking || document.hidden) return;
  clearTimeout(timer);
  asking = true;
  try {
    const page = await ask();
    if (!pressed) show(page); // nothing moves under a click that has begun
  } catch {
    say("stale", "relmq serve does not answer, so this page is out of date");
  }
  asking = false;
  timer = setTimeout(refresh, 1000 * main.dataset.seconds);
}

addEventListener("pointerdown", event => pressed = event.button === 0);
for (const end of ["pointerup", "pointercancel", "blur"]) addEventListener(end, () => pressed = false);
document.addEventListener("visibilitychange", refresh);
document.body.classList.add("live");
say(notice.className, notice.textContent, document.title);
setInterval(checkAge, 1000);
timer = setTimeout(refresh, 1000 * main.dataset.seconds);
