// Gives each code block a copy button, and each table cell its column's name, which style.css shows on a phone.
"use strict";

for (const block of document.querySelectorAll(".codehilite")) {
  const code = block.querySelector("code");
  const button = block.appendChild(Object.assign(document.createElement("button"), { textContent: "Copy" }));
  button.onclick = async () => {
    try {
      await navigator.clipboard.writeText(code.textContent.trimEnd());
      button.textContent = "Copied";
    } catch { // a page that is served over plain HTTP has no clipboard
      getSelection().selectAllChildren(code);
      button.textContent = "Selected";
    }
    setTimeout(() => { button.textContent = "Copy"; }, 2000);
  };
}

for (const cell of document.querySelectorAll("td")) {
  cell.dataset.column = cell.closest("table").rows[0].cells[cell.cellIndex].textContent;
}
