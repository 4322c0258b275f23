// Lists the sections that contain every word of the query. Matching parts of words also finds keys such as on_retry.
"use strict";

const query = (new URLSearchParams(location.search).get("q") ?? "").trim();
const words = query.toLowerCase().replaceAll("()", "").split(/\s+/).filter(Boolean);
const pageOf = (section) => section.location.split("#")[0];
const plain = (markup) => new DOMParser().parseFromString(markup, "text/html").body.textContent;
const count = (text, word) => text.toLowerCase().split(word).length - 1;

// Zero if a word is missing. The whole heading counts most, then a word in it, then the whole phrase.
function score({ title, text }) {
  const each = words.map((word) => 10 * Math.sign(count(title, word)) + Math.log1p(count(text, word)));
  if (words.length === 0 || each.includes(0)) return 0;
  const phrase = words.join(" ");
  const whole = title.toLowerCase() === phrase ? 20 : 0;
  return each.reduce((a, b) => a + b) + whole + 5 * Math.sign(count(`${title} ${text}`, phrase));
}

function add(parent, tag, textContent) {
  return parent.appendChild(Object.assign(document.createElement(tag), { textContent }));
}

const main = document.querySelector("main");
const found = sections.filter(score).sort((a, b) => score(b) - score(a));
document.querySelector("input").value = query;
add(main, "p", words.length ? `Sections with all these words: ${found.length}` : "Type words into the search field.");
for (const section of found) {
  const top = sections.find((other) => pageOf(other) === pageOf(section));
  const title = top === section ? top.title : `${top.title}: ${section.title}`;
  const start = Math.max(0, section.text.toLowerCase().indexOf(words[0]) - 80);
  add(add(main, "h3", ""), "a", plain(title)).href = section.location;
  add(main, "p", `${start ? "…" : ""}${section.text.slice(start, start + 240)}…`);
}
