// The list of dead letters, and the dialog that shows one and retries or discards it.

const LETTERS_SHOWN = 20;
const LIST_AGAIN_MS = 2000;
const REQUESTS_A_PAGE = 10;   // For each, the relay examines a bounded number of letters.
const REASONS = {
  unroutable: "No topic, key or header could be made from its row.",
  undecodable: "Its row could not be decoded.",
  too_large: "It is larger than its destination accepts.",
  bad_timestamp: "Its timestamp is outside what its topic accepts.",
  refused: "Its destination refused it.",
  topic_missing: "Its topic does not exist.",
  not_authorised: "The relay may not write to its topic.",
  key_parked: "It waits behind a dead letter of the same key.",
  postponed: "Its receiver does not take it yet, and it is tried again.",
};
const reasonWords = ({ reason, code }) =>
  REASONS[reason] && REASONS[reason] + (code ? ` (${code})` : "");
const adminHint = (what) => access.has_admin_token
  ? `Sign in with the admin token (http.admin_token) to ${what}.`
  : `Set the option http.admin_token to ${what}.`;

// The list ----------------------------------------------------------------------------------------

// `cursors` has the start of each page up to the one that is shown.
let list = { cursors: [undefined], letters: [] };
const listedPipeline = () =>
  lastStatus.pipelines.find((p) => p.name === byId("letters-pipeline").value);
const isListable = (p) => p?.dead_letters.place === "table" && p.dead_letters.ready;

function listFilter() {
  const time = (id) => Math.max(1, new Date(byId(id).value).getTime()) || undefined;
  const polled = listedPipeline().mode === "polling";
  return { reason: byId("letters-reason").value || undefined,
           for_topic: (!polled && byId("letters-topic").value.trim()) || undefined,
           since_ms: time("letters-since"), until_ms: time("letters-until") };
}
const isFiltered = () => Object.values(listFilter()).some(Boolean);
async function fetchLetters(pipeline, filter, after, count) {
  const letters = [];
  for (let i = 0; i < REQUESTS_A_PAGE && (i === 0 || after) && letters.length < count; ++i) {
    const { rows, result } = await command("dead-letters.list",
      { pipeline, ...filter, after, newest_first: true, limit: count - letters.length });
    letters.push(...rows);
    after = result.next;
  }
  return { letters, next: after };
}
async function loadList(cursors = list.cursors) {
  const p = listedPipeline();
  const began = performance.now();
  const mine = list = { ...list, dueAt: Infinity, mark: listMark(p) };
  try {
    const page = await fetchLetters(p.name, listFilter(), cursors.at(-1), LETTERS_SHOWN);
    Object.assign(mine, page, { cursors, error: "", loaded: true });
  } catch (error) {
    Object.assign(mine, { cursors, letters: [], next: undefined, error: error.message, mark: "" });
  }
  const now = performance.now();
  mine.dueAt = now + Math.max(LIST_AGAIN_MS, mine.error ? 0 : SEARCH_COST * (now - began));
  if (mine === list) drawList();
}
// Changes when the list may have.
const listMark = (p) => JSON.stringify([p.name, shownProcess, access.admin, p.restarts,
  p.dead_letters.stored, p.dead_letters.in_table, p.dead_letters.retry_running]);

function listNote(p) {
  const l = p.dead_letters;
  if (l.place === "none") return "This pipeline keeps no dead letters (dead_letters.on_poison).";
  if (l.place === "topic") {
    return `They go to the topic ${l.topic}, which the relay does not read: read and resend them ` +
      "with a consumer. Only those in a table can be listed and retried here.";
  }
  if (!l.ready) return "They can be listed once this relay runs the pipeline. " + l.trouble;
  if (list.error) return "They cannot be listed now: " + list.error;
  if (!list.loaded) return "Loading…";
  if (list.letters.length > 0) return "";
  return list.next ? "None of those examined so far match. Older looks further."
    : isFiltered() ? "None match." : "None.";
}
function drawList() {
  const p = listedPipeline();
  if (!p) return;
  const root = byId("dead-letters");
  const inTable = isListable(p);
  const letters = inTable ? list.letters : [];
  const polled = p.mode === "polling";
  const count = deadLetterCount(p);
  put(root, "count", inTable && count > 0 ? whole(count) + " in the table" : "");
  put(root, "note", listNote(p));
  byId("letters-filters").hidden = !inTable || (count + letters.length === 0 && !isFiltered());
  byId("letters-topic").parentElement.hidden = polled;
  replace(root, "list", [letters, p.name], () => letters.length === 0 ? [] : listView(
    polled ? "by number; times are those of the rows" : "newest first", [
      [polled ? "written" : "last failed", "short", (l) => timeView(l.failed_at ||
        (Date.parse(l.committed_at) > 0 && l.committed_at))],
      ["reason", "short", (l) => side(l.reason)],
      access.admin && ["key", "name", nameCell("aggregate_id")],
      ["type", "name", nameCell("event_type")], !polled && ["topic", "name", nameCell("topic")],
      ["id", "name id", nameCell("event_id")],
      ["attempts", "optional number", (l) => whole(l.attempts)],
      ["dead letter", "action", (l) => button("Open", () => openLetter(p.name, { number: l.number }),
                                   { "aria-label": "Open dead letter " + l.number })]], letters));
  byId("letters-pages").hidden = !inTable || (list.cursors.length === 1 && !list.next);
  byId("letters-newer").disabled = list.cursors.length === 1;
  byId("letters-older").disabled = !list.next;
  put(root, "page", "page " + list.cursors.length);
  byId("retry-all").hidden = !access.admin || letters.length === 0;
  byId("cancel-retry").hidden = !access.admin || !p.dead_letters.retry_running;
  byId("retry-all").textContent = isFiltered() ? "Retry all that match" : "Retry all";
  put(root, "rights", access.admin || letters.length === 0 ? ""
    : adminHint("see keys and payloads, and to retry or discard"));
}
function showLetters(status) {
  const select = byId("letters-pipeline");
  const names = status.pipelines.map((p) => p.name);
  if (String(names) !== String([...select.options].map((option) => option.value))) {
    const chosen = names.includes(select.value) ? select.value
      : (status.pipelines.find((p) => deadLetterCount(p) > 0) || status.pipelines[0])?.name;
    select.replaceChildren(...names.map((name) => make("option", {}, name)));
    select.value = chosen;
    list = { cursors: [undefined], letters: [] };
  }
  select.hidden = names.length < 2;
  const p = listedPipeline();
  byId("dead-letters").hidden = !p;
  const due = !(performance.now() < list.dueAt) && !document.hidden;
  if (isListable(p) && due && list.mark !== listMark(p)) loadList();
  drawList();
}
function restartList() {
  list = { cursors: [undefined], letters: [] };
  if (isListable(listedPipeline())) loadList();
  drawList();
}
function goToLetters(pipeline) {
  byId("letters-pipeline").value = pipeline;
  for (const input of byId("letters-filters").querySelectorAll("input, select")) input.value = "";
  restartList();
  byId("dead-letters").scrollIntoView();
}
byId("letters-reason").append(...Object.keys(REASONS).map((name) => make("option", {}, name)));
byId("letters-pipeline").addEventListener("change", restartList);
byId("letters-filters").addEventListener("change", restartList);
byId("letters-newer").addEventListener("click", () => loadList(list.cursors.slice(0, -1)));
byId("letters-older").addEventListener("click", () => loadList([...list.cursors, list.next]));

// Actions -----------------------------------------------------------------------------------------

// True if the visitor agrees. The safe answer has the focus.
function confirmed(question, consequence, verb) {
  const dialog = byId("confirm");
  put(dialog, "question", question);
  put(dialog, "consequence", consequence);
  byId("confirm-yes").textContent = verb;
  dialog.showModal();
  byId("confirm-no").focus();
  return new Promise((resolve) => {
    byId("confirm-yes").onclick = () => { dialog.close(); resolve(true); };
    // The close event of the previous question may come after this one has opened.
    dialog.onclose = () => { if (!dialog.open) resolve(false); };
  });
}
byId("confirm-no").addEventListener("click", () => byId("confirm").close());

// Each returns [text, level].
function retryOutcome({ matched, delivered, refused, skipped, queued, refusals, cancelled }) {
  if (cancelled) return [`Cancelled after ${whole(delivered)} delivered.`, "watch"];
  if (matched === 0) return ["It is no dead letter any more.", "watch"];
  if (queued) return [`${counted(queued, "row")} will be sent at the next poll.`, "good"];
  if (refused + skipped === 0 && delivered > 0) {
    return [delivered === 1 ? "Delivered." : `${whole(delivered)} delivered.`, "good"];
  }
  const why = refusals ? `: ${refusals[0].message}. To do: ${refusals[0].hint}.` : ".";
  return [`${whole(delivered)} delivered, ${whole(refused)} refused again${why}` +
          (skipped ? ` ${whole(skipped)} still wait behind a dead letter of their key.` : ""), "act"];
}
const discardOutcome = ({ discarded }) =>
  discarded > 0 ? ["Discarded.", "good"] : ["It is no dead letter any more.", "watch"];

// Runs the command with the buttons off, and says in `line` what came of it. True if it worked.
async function act(name, args, outcome, line, buttons) {
  for (const each of buttons) each.disabled = true;
  say(line, "Waiting for the relay…");
  const [text, level] = await command(name, args).then(({ result }) => outcome(result), (error) =>
    !error.progress ? [error.message, "act"] : [error.message + (error.progress.sent === undefined
      ? " See in the list whether it took effect."
      : ` The retry goes on; ${whole(error.progress.delivered)} delivered so far.`), "watch"]);
  say(line, clip(text, 2 * TEXT_CHARS), level);
  for (const each of buttons) each.disabled = false;
  if (isListable(listedPipeline())) loadList();
  refreshSearch(true);
  return level === "good";
}
byId("retry-all").addEventListener("click", async () => {
  // A half-written time or a blank topic has an empty value, and would select everything.
  if ([...byId("letters-filters").querySelectorAll("input")].some((input) =>
      input.validity.badInput || (input.value && !input.value.trim()))) {
    return say(byId("letters-said"), "A filter is incomplete. Complete or clear it.", "act");
  }
  const pipeline = listedPipeline().name;
  const filter = isFiltered() ? listFilter() : { all: true };
  if (await confirmed(`Retry all ${filter.all ? "" : "matching "}dead letters of ${pipeline}?`,
      "That includes the other pages. They can arrive after newer events of their keys.", "Retry")) {
    act("dead-letters.retry", { pipeline, ...filter }, retryOutcome, byId("letters-said"),
        [byId("retry-all")]);
  }
});

byId("cancel-retry").addEventListener("click", () =>
  act("dead-letters.cancel", { pipeline: listedPipeline().name },
      (result) => result.cancelled ? retryOutcome({ delivered: 0, ...result })
                                   : ["The retry has ended by itself.", "watch"],
      byId("letters-said"), [byId("cancel-retry")]));

async function skipStuckEvent(pipeline) {
  const event = lastStatus.pipelines.find((p) => p.name === pipeline)?.stuck_event;
  if (!event || !await confirmed(`Skip event ${clip(event.event_id, NAME_CHARS)} of ${pipeline}?`,
      "It becomes a dead letter. That does not help if its destination is down.", "Skip")) return;
  const outcome = ({ skipped }) => skipped ? ["The event is now a dead letter.", "good"]
    : ["The event left by itself before it could be skipped.", "watch"];
  await act("skip", { pipeline, id: event.event_id || undefined }, outcome, byId("said"), []);
  poll();
}

// One letter --------------------------------------------------------------------------------------

const bytesText = (value) => value === null ? "null" : (value.text ?? "hex " + value.hex);
function valueView(title, value) {
  const cut = value?.size && `The start of ${bytes(value.size)}; ` +
    "outrider dead-letters show --full prints all of it.";
  return [make("h3", {}, title), make("pre", { tabindex: 0 }, bytesText(value)),
          make("p", { class: "soft" }, cut || "")];
}
function pairsView(title, items) {
  return !items?.length ? [] : [make("h3", {}, title), make("dl", {}, ...pairs(items.map(
    ([name, value]) => [userText(name, NAME_CHARS),
                        make("bdi", {}, bytesText(value) + (value?.size ? "…" : ""))])))];
}
function letterViews(pipeline, l) {
  // A reader gets no stored message, but the status has those of the latest refusals.
  const message = l.message ?? lastStatus.pipelines.find((p) => p.name === pipeline)
    ?.dead_letters.recent.find((each) => each.event_id === l.event_id)?.message;
  const facts = [["event", l.event_id], ["type", l.event_type], ["key", l.aggregate_id],
    ["record key", l.key && bytesText(l.key) !== l.aggregate_id && bytesText(l.key)],
    ["topic", l.topic], ["table", l.table], ["pipeline", pipeline],
    ["committed", Date.parse(l.committed_at) > 0 && when(l.committed_at)],
    ["last failed", l.failed_at && when(l.failed_at)], ["attempts", whole(l.attempts)]];
  const content = l.mapped === undefined ? []
    : l.mapped ? valueView("Payload", l.value)
    : l.columns ? pairsView("Row", l.columns) : valueView("Row", l.raw_row);
  return [make("div", { class: "cause" },
            make("p", { class: "head" }, side(l.reason), reasonWords(l) || ""),
            make("p", {}, make("bdi", {}, message || ""))),
          make("dl", {}, ...pairs(facts.filter(([, value]) => value)
            .map(([name, value]) => [name, userText(value, TEXT_CHARS)]))),
          ...content, ...pairsView("Headers", l.headers)];
}
let opened = null;          // { pipeline, number, event_id }
async function openLetter(pipeline, filter) {
  const dialog = byId("letter");
  const mine = opened = { pipeline };
  put(dialog, "title", "Dead letter");
  byId("letter-content").replaceChildren();
  byId("letter-actions").hidden = true;
  say(byId("letter-said"), "Loading…");
  if (!dialog.open) dialog.showModal();
  try {
    let [letter] = (await fetchLetters(pipeline, filter, undefined, 1)).letters;
    if (letter && access.admin) {
      [letter] = (await command("dead-letters.show", { pipeline, number: letter.number })).rows;
    }
    if (mine !== opened) return;
    if (!letter) return say(byId("letter-said"), "It has been retried or discarded.");
    Object.assign(mine, { number: letter.number, event_id: letter.event_id });
    put(dialog, "title", "Dead letter " + letter.number);
    byId("letter-content").replaceChildren(...letterViews(pipeline, letter));
    byId("letter-actions").hidden = !access.admin;
    say(byId("letter-said"), !access.admin ? adminHint("see its payload, and to retry or discard it")
      : letter.parked_key === null ? "" : "A retry sends all dead letters of this key, in order.");
  } catch (error) {
    if (mine === opened) say(byId("letter-said"), error.message, "act");
  }
}
async function actOnLetter(name, outcome) {
  const mine = opened;
  // A line of its own, so that a late answer cannot appear under another letter.
  const line = make("span", {});
  say(byId("letter-said"), "");
  byId("letter-said").append(line);
  const done = await act(name, { pipeline: mine.pipeline, number: mine.number }, outcome, line,
                         byId("letter-actions").children);
  if (done && mine === opened) byId("letter-actions").hidden = true;
}
byId("retry").addEventListener("click", () => actOnLetter("dead-letters.retry", retryOutcome));
byId("discard").addEventListener("click", async () => {
  if (await confirmed(`Discard dead letter ${opened.number}?`,
      `Event ${clip(opened.event_id, NAME_CHARS)} will never be delivered, and this may be its ` +
      "only copy. That cannot be undone.", "Discard")) {
    actOnLetter("dead-letters.discard", discardOutcome);
  }
});
byId("letter-close").addEventListener("click", () => byId("letter").close());

// Keys and payloads leave the page with the right to see them.
function forgetLetters() {
  opened = null;
  list = { cursors: [undefined], letters: [] };
  for (const id of ["confirm", "letter"]) byId(id).close();
  for (const id of ["letter-content", "letter-said", "letters-said"]) byId(id).replaceChildren();
  replace(byId("dead-letters"), "list", null, () => []);
}
