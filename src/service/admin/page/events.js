// Recent events, and the search by id or key. What is searched for may be personal data, so it is
// in no URL and is not stored.

const EVENTS_SHOWN = [6, 50, 500];
const SEARCH_AGAIN_MS = 2000;
const SEARCH_COST = 20;     // A search that is repeated takes one part in so many of the time.
const STATES = { delivered: "good", in_flight: "watch", waiting: "watch", dead_letter: "act",
                 discarded: "watch", filtered: "good", unknown: "unknown" };
const stateView = (state) => make("span", { class: "badge " + STATES[state] },
                                  `${MARKS[STATES[state]]} ${state.replace("_", " ")}`);

let eventsShown = EVENTS_SHOWN[0];
function showRecent(status, events) {
  const root = byId("events");
  const more = EVENTS_SHOWN.find((count) => count > eventsShown);
  byId("more-events").hidden = !more || events.length < eventsShown;
  byId("fewer-events").hidden = eventsShown === EVENTS_SHOWN[0];
  const selection = getSelection();
  // The list stands still while somebody copies an id from it.
  if (!selection.isCollapsed && byId("recent").contains(selection.anchorNode)) return;
  const kafka = status.pipelines.some((p) => p.sink === "kafka");
  replace(root, "recent", events, () => listView("Recent events, newest first", [
    ["time", "short", (e) => timeView(e.time)], ["state", "short", (e) => stateView(e.state)],
    ["id", "name id", nameCell("id")],
    status.pipelines.length > 1 && ["pipeline", "optional", nameCell("pipeline")],
    ["type", "name", nameCell("type")], ["topic", "optional", nameCell("topic")],
    kafka && ["partition", "optional number", (e) => e.partition ?? ""],
    kafka && ["offset", "optional number", (e) => e.offset ?? ""]], [...events].reverse()));
}
byId("more-events").addEventListener("click", () => {
  eventsShown = EVENTS_SHOWN.find((count) => count > eventsShown) || eventsShown;
  poll();
});
byId("fewer-events").addEventListener("click", () => { eventsShown = EVENTS_SHOWN[0]; poll(); });

// The search --------------------------------------------------------------------------------------

let search = null;          // The text, what was found by id and by key, and when to ask again.

function letterButton(e) {
  const p = lastStatus.pipelines.find((each) => each.name === e.pipeline);
  // Under polling, a row that waits behind a refused one has no dead letter of its own.
  const stored = e.state === "dead_letter" || e.reason === "postponed" ||
    (e.reason === "key_parked" && p?.mode !== "polling");
  return !stored || p?.dead_letters.place !== "table" ? ""
    : button("Open", () => openLetter(e.pipeline, e.number ? { number: e.number } : { id: e.id }),
             { "aria-label": "Open the dead letter of event " + e.id });
}
function answerView(e, steps = []) {
  const facts = ["id", "reason", "pipeline", "table", "type", "topic", "partition", "offset",
                 "time", "behind", "cause"].filter((key) => (e[key] ?? "") !== "");
  return make("div", { class: "answer" },
    make("p", { class: "head" }, stateView(e.state), e.message, letterButton(e)),
    make("dl", {}, ...pairs(facts.map((key) => [key, userText(`${e[key]}`, TEXT_CHARS)]))),
    ...stepViews(steps));
}
function explanation(e) {
  if (e.state === "dead_letter") return reasonWords(e) || e.message;
  const place = e.offset === undefined ? "" : ` Partition ${e.partition}, offset ${e.offset}.`;
  return [e.message + place, e.behind && `It waits behind event ${e.behind}.`, e.cause]
    .filter(Boolean).join(" ");
}
function keyView({ text, ofKey }) {
  return make("div", { class: "answer stacked" },
    make("h3", {}, `${counted(ofKey.length, "event")} with the key `, userText(text, NAME_CHARS)),
    ...listView("oldest first", [
      ["time", "short", (e) => timeView(e.time)], ["state", "short", (e) => stateView(e.state)],
      ["type", "name", nameCell("type")], ["id", "name id", nameCell("id")],
      lastStatus.pipelines.length > 1 && ["pipeline", "name", nameCell("pipeline")],
      ["what happened", "line", (e) => userText(explanation(e), TEXT_CHARS)],
      ["dead letter", "action", letterButton]], ofKey));
}
function nothingView({ text, since, cause }) {
  const socket = lastStatus.control_socket ? ["--socket", lastStatus.control_socket] : [];
  const trace = (flag) => commandLine("trace", flag + text, lastStatus.config_args, socket);
  return answerView({ id: text, state: "unknown", cause,
    message: `This relay has seen no event with this id or key since ${when(since)}. It may be ` +
      "older, or still wait in PostgreSQL." },
    [["Search the outbox tables for this id", trace("--id=")],
     ...(access.admin ? [] : [["Or for this key", trace("--key=")]])]);
}
function searchViews(s) {
  // With serial ids, one number can be a key and also the id of another key's event.
  const views = s.ofKey.length > 0 ? [keyView(s)] : [];
  if (s.ofId.length > 0) views.push(make("h3", {}, "With the id ", userText(s.text, NAME_CHARS)));
  views.push(...s.ofId.map((e) => answerView(e)));
  if (views.length === 0 && s.since) views.push(nothingView(s));
  views.push(...s.notes.map((note) => make("p", { class: "watch" }, userText(note, TEXT_CHARS))));
  if (s.table === "searching") {
    views.push(make("p", { class: "soft" }, "Searching the outbox table…"));
  } else if (access.admin) {
    views.push(make("p", { class: "head soft" },
      button("Search the outbox table too", () => runSearch(s, true), { id: "search-table" }),
      s.table ? "It has been searched for this id and key." : "Without an index, that reads every row."));
  }
  return views;
}
function showSearch() {
  const { ofId, ofKey, notes, since, cause, table, text } = search || {};
  byId("unsearched").hidden = Boolean(search);
  replace(byId("events"), "trace", [ofId, ofKey, notes, since, cause, table, text, access.admin],
          () => search ? searchViews(search) : []);
}
// The relay forgets old deliveries, and the table is searched only on request. Both stay listed.
function merged(old, fresh) {
  const same = (a) => (b) => a.id === b.id && a.pipeline === b.pipeline;
  const kept = old.map((e) => fresh.find(same(e)) ||
    ((e.source === "table" || e.state === "delivered") && e)).filter(Boolean);
  return [...kept, ...fresh.filter((e) => !old.some(same(e)))];
}
async function runSearch(s, inTable = false) {
  const turn = s.turn = (s.turn || 0) + 1;
  const began = performance.now();
  s.dueAt = Infinity;
  if (inTable) { s.table = "searching"; showSearch(); }
  try {
    const ofId = (await command("trace", { id: s.text, search_table: inTable })).result.pipelines;
    const ofKey = (await command("trace", { key: s.text, search_table: inTable })).result.pipelines;
    if (turn !== s.turn) return;
    const events = (pipelines) => pipelines.flatMap((p) => p.events);
    const gaps = [...(inTable ? ofId : []), ...ofKey].flatMap((p) => p.gaps || []);
    if (inTable) s.tableGaps = gaps.filter((gap) => gap.source === "table");
    s.ofId = inTable ? events(ofId)
      : merged(s.ofId.filter((e) => e.source === "table"), events(ofId));
    s.ofKey = inTable ? events(ofKey) : merged(s.ofKey, events(ofKey));
    s.notes = [...new Set([...gaps, ...s.tableGaps].map((gap) => "Not searched: " + gap.message))];
    if (ofKey.some((p) => p.more)) s.notes.push("The key has older events too.");
    s.since = ofKey.map((p) => p.complete_since).sort().at(-1);
    s.cause = ofKey.filter((p) => p.cause).map((p) =>
      ofKey.length > 1 ? `If it is for pipeline ${p.name}: ${p.cause}` : p.cause).join(" ");
  } catch (error) {
    if (turn !== s.turn) return;
    s.notes = ["The search failed: " + error.message];
  }
  s.table = inTable ? "searched" : s.table === "searched" && s.table;
  const delivered = s.ofId.length > 0 && [...s.ofId, ...s.ofKey].every((e) => e.state === "delivered");
  const pause = Math.max(SEARCH_AGAIN_MS, inTable ? 0 : SEARCH_COST * (performance.now() - began));
  s.dueAt = delivered ? Infinity : performance.now() + pause;
  showSearch();
}
function refreshSearch(atOnce = false) {
  if (search && (atOnce || (performance.now() >= search.dueAt && !document.hidden))) runSearch(search);
}
byId("event-id").addEventListener("input", (event) => {
  if (event.target.value === "") { search = null; showSearch(); }
});
byId("search").addEventListener("submit", (event) => {
  event.preventDefault();
  const text = byId("event-id").value.trim();
  search = text ? { text, ofId: [], ofKey: [], notes: [], tableGaps: [] } : null;
  showSearch();
  if (search) runSearch(search);
});
