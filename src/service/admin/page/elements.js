// Words for numbers, and the elements that every part is built from. A text of the user's only
// ever becomes a text node or an attribute.

const NAME_CHARS = 60;      // Of an id or a type.
const TEXT_CHARS = 600;     // Of a message.
const SIDES = { kafka: "Kafka", rabbitmq: "RabbitMQ", sqs: "SQS", webhook: "webhook", nats: "NATS",
                handler: "handler", checkpoints: "checkpoint table",
                dead_letters: "dead-letter table" };
const MARKS = { good: "✓", watch: "▲", act: "✖", unknown: "?" };
// The log and the commands use UTC, so each time of the page names the browser's zone.
const WITH_ZONE = { timeZoneName: "short" };
const byId = (id) => document.getElementById(id);

// Words for numbers ------------------------------------------------------------------------------

function bytes(n) {
  if (n === null || n === undefined) return "not known";
  if (n < 1024) return n + (n === 1 ? " byte" : " bytes");
  const units = ["KiB", "MiB", "GiB", "TiB", "PiB"];
  let unit = -1;
  while (n >= 1023.5 && unit + 1 < units.length) { n /= 1024; ++unit; }
  return n.toFixed(n < 9.95 ? 1 : 0) + " " + units[unit];
}
function whole(n) {
  return n === null || n === undefined ? "not known" : Math.round(n).toLocaleString("en");
}
function duration(s) {
  if (s === null || s === undefined) return "not known";
  if (s < 0.9995) return Math.round(s * 1000) + " ms";
  if (s < 120) return (s < 10 ? s.toFixed(1) : Math.round(s)) + " s";
  if (s < 7200) return Math.round(s / 60) + " min";
  if (s < 172800) return Math.floor(s / 3600) + " h " + Math.floor(s % 3600 / 60) + " min";
  return Math.round(s / 86400) + " days";
}
const rate = (n) => n === null ? "not known"
  : (n < 10 && n > 0 ? n.toFixed(1) : whole(n)) + " events/s";
const yes = (value) => value ? "yes" : "no";
const times = (n) => n === 0 ? "never" : n === 1 ? "once" : whole(n) + " times";
const counted = (n, noun) => `${whole(n)} ${noun}${n === 1 ? "" : "s"}`;
function clip(text, most) {
  const characters = [...text];
  return characters.length <= most ? text : characters.slice(0, most).join("") + "…";
}
const ROLES = { active: "active", standby: "standby", none: "not connected" };

// Building the page -------------------------------------------------------------------------------

function make(tag, attributes, ...children) {
  const element = document.createElement(tag);
  for (const [name, value] of Object.entries(attributes || {})) element.setAttribute(name, value);
  element.append(...children);
  return element;
}
const field = (name, tag = "span", extra = {}) => make(tag, { "data-field": name, ...extra });
function card(title, wide, ...children) {
  const kind = wide ? "card wide" : "card";
  return make("section", { class: kind }, make("h3", {}, title), ...children);
}
// Moves only what is out of place, since a move ends a selection.
function arrange(parent, children) {
  children.forEach((child, i) => {
    if (parent.children[i] !== child) parent.insertBefore(child, parent.children[i] || null);
  });
  while (parent.children.length > children.length) parent.lastElementChild.remove();
}
function put(root, name, text, kind) {
  const element = root.querySelector(`[data-field="${name}"]`);
  if (element.textContent !== text) element.textContent = text;
  if (kind !== undefined) element.className = "badge " + kind;
  return element;
}
// Only what changed is drawn again, so that a selection or a scroll position stays.
const drawn = new WeakMap();
function replace(root, name, state, build) {
  const element = root.querySelector(`[data-field="${name}"]`);
  const key = JSON.stringify(state);
  if (drawn.get(element) !== key) element.replaceChildren(...build(state));
  drawn.set(element, key);
  return element;
}
function button(label, onClick, attributes = {}) {
  const element = make("button", { type: "button", ...attributes }, label);
  element.addEventListener("click", onClick);
  return element;
}
function say(element, text, level) {
  element.textContent = text && level ? `${MARKS[level]} ${text}` : text;
  element.className = level || "soft";
}
function pairs(rows) {
  return rows.flatMap(([name, value]) => [make("dt", {}, name), make("dd", {}, value)]);
}
function table(caption, columns, rows) {
  if (rows.length === 0) return [make("p", { class: "soft" }, "none")];
  const heads = columns.map(([title, kind]) => make("th", { scope: "col", class: kind }, title));
  const lines = rows.map((row) => make("tr", {}, ...row.map(
    (cell, i) => make("td", { class: columns[i][1] }, cell))));
  return [make("table", {}, make("caption", {}, caption),
               make("thead", {}, make("tr", {}, ...heads)), make("tbody", {}, ...lines))];
}

// A value of the user's: cut, and unable to turn the direction of the text around it.
const userText = (text, most) => make("bdi", { title: text }, clip(text, most));
function timeView(iso) {
  if (!iso) return "";
  const date = new Date(iso);
  const today = date.toDateString() === new Date().toDateString();
  return make("time", { title: iso }, today ? date.toLocaleTimeString([], WITH_ZONE) : when(iso));
}
// A table whose columns are [title, class, cell of an item], or false.
function listView(caption, columns, items) {
  const shown = columns.filter(Boolean);
  return table(caption, shown, items.map((item) => shown.map(([, , cell]) => cell(item))));
}
const nameCell = (key) => (item) => userText(item[key] || "", NAME_CHARS);
const sideName = (name) => SIDES[name] || name;
const side = (name) => make("span", { class: "side" }, sideName(name));
function entry(facts, ...lines) {
  return make("div", { class: "entry" },
    make("div", { class: "head soft" },
         ...facts.filter(Boolean).map((fact) => make("span", {}, fact))),
    ...lines.filter(Boolean).map((line) => make("div", {}, userText(line, TEXT_CHARS))));
}
function when(iso) {
  const date = new Date(iso);
  return isNaN(date) ? iso : date.toLocaleString([], WITH_ZONE);
}
