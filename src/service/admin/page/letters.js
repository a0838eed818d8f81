// The list of dead letters. The events that only wait behind one are counted in its line.

const LETTERS_SHOWN = 20;
const LIST_AGAIN_MS = 2000;
const LIST_STALE_MS = 5000;   // Attempts and times change without a trace in the status.
const FOLLOWERS_COUNTED_MAX = 10000;   // By the relay.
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
const followerWords = ({ followers: n }) => !n ? ""
  : (n < FOLLOWERS_COUNTED_MAX ? "" : "at least ") + counted(n, "event") + (n === 1 ? " waits" : " wait");
const headButton = (pipeline, { number, behind }) => !behind ? ""
  : button("Behind dead letter " + behind, () => openLetter(pipeline, { number: behind }),
           { class: "link", "aria-label": `Behind dead letter ${behind}: ${number}` });
const adminHint = (what) => access.has_admin_token
  ? `Sign in with the admin token (http.admin_token) to ${what}.`
  : `Set the option http.admin_token to ${what}.`;

// The list ----------------------------------------------------------------------------------------

// `cursors` has the start of each page up to the one that is shown.
let list = { cursors: [undefined], letters: [] };
let isPipelinePicked = false;   // Until then the card turns to a pipeline that has letters.
const listedPipeline = () => pipelineNamed(byId("letters-pipeline").value);
const isListable = (p) =>
  p?.dead_letters.place === "table" && p.dead_letters.ready && !letterTrouble(p);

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
// The events that wait are listed only on request, or where they have no letter before them.
async function fetchPage(p, after) {
  const filter = listFilter();
  const ask = (more) => fetchLetters(p.name, { ...filter, ...more }, after, LETTERS_SHOWN);
  if (filter.reason || (after && !list.folds)) return { ...await ask(), folds: false };
  const page = await ask({ without_followers: true });
  const isEmpty = !after && page.letters.length === 0 && !page.next;
  return isEmpty && waitingCount(p) > 0 ? { ...await ask(), folds: false } : { ...page, folds: true };
}
async function loadList(cursors = list.cursors) {
  const p = listedPipeline();
  const began = performance.now();
  const mine = list = { ...list, dueAt: Infinity, mark: listMark(p) };
  try {
    const page = await fetchPage(p, cursors.at(-1));
    Object.assign(mine, page, { cursors, error: "", loaded: true });
  } catch (error) {
    Object.assign(mine, { cursors, letters: [], next: undefined, error: error.message, mark: "" });
  }
  const now = performance.now();
  mine.loadedAt = now;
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
  if (!l.ready) return "They cannot be listed yet: " + (l.trouble || "the pipeline does not run");
  const trouble = letterTrouble(p) || list.error;
  if (trouble) return "They cannot be listed now: " + clip(trouble, TEXT_CHARS);
  if (!list.loaded) return "Loading…";
  if (list.letters.length > 0) return "";
  return list.next ? "None of those examined so far match. Older looks further."
    : isFiltered() ? "None match."
    : lastStatus.pipelines.length > 1 ? `None in pipeline ${p.name}.` : "None.";
}
function drawLinks(root, p) {
  const others = lastStatus.pipelines.filter((each) => each !== p && letterSummary(each))
    .map((each) => [each.name, letterSummary(each)]);
  const folded = isListable(p) && list.folds &&
    (p.dead_letters.by_reason.key_parked > 0 || list.letters.some((l) => l.followers));
  replace(root, "links", [others, folded], () => [
    ...(folded ? [button("List the events that wait", listFollowers, { id: "list-followers",
                         class: "link", "aria-label": "List the events that wait" })] : []),
    ...others.map(([name, words]) => button(`Pipeline ${name}: ${words}`, () => goToLetters(name),
                                            { class: "link", "aria-label": "Pipeline " + name }))]);
}
function listFollowers() {
  byId("letters-reason").value = "key_parked";
  restartList();
}
function drawList() {
  const p = listedPipeline();
  if (!p) return;
  const root = byId("dead-letters");
  const inTable = isListable(p);
  const letters = inTable ? list.letters : [];
  const polled = p.mode === "polling";
  const count = refusedCount(p) + waitingCount(p);
  put(root, "count", inTable ? letterSummary(p) : "");
  put(root, "note", listNote(p));
  drawLinks(root, p);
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
      letters.some((l) => l.followers || l.behind) &&
        ["in its key", "short", (l) => followerWords(l) || headButton(p.name, l)],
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
    const chosen = names.includes(select.value) ? select.value : names[0];
    select.replaceChildren(...names.map((name) => make("option", { value: name }, name)));
    select.value = chosen;
    list = { cursors: [undefined], letters: [] };
  }
  const withLetters = status.pipelines.find(letterSummary);
  const isInUse = isPipelinePicked || document.querySelector("dialog[open]");
  if (withLetters && !isInUse && !letterSummary(listedPipeline())) {
    select.value = withLetters.name;
    list = { cursors: [undefined], letters: [] };
  }
  select.hidden = names.length < 2;
  const p = listedPipeline();
  byId("dead-letters").hidden = !p;
  const due = !(performance.now() < list.dueAt) && !document.hidden;
  const isOld = list.letters.length > 0 && performance.now() - list.loadedAt > LIST_STALE_MS;
  if (!isListable(p)) list = { cursors: list.cursors, folds: list.folds, letters: [] };
  else if (due && (isOld || list.mark !== listMark(p))) loadList();
  drawList();
  refreshLetter();
}
function restartList() {
  isPipelinePicked = true;
  say(byId("letters-said"), "");
  list = { cursors: [undefined], letters: [] };
  if (isListable(listedPipeline())) loadList();
  drawList();
}
function goToLetters(pipeline) {
  byId("letters-pipeline").value = pipeline;
  for (const input of byId("letters-filters").querySelectorAll("input, select")) input.value = "";
  restartList();
  goTo(byId("dead-letters"));
}
byId("letters-reason").append(...Object.keys(REASONS).map((name) => make("option", {}, name)));
byId("letters-pipeline").addEventListener("change", restartList);
byId("letters-filters").addEventListener("change", restartList);
byId("letters-newer").addEventListener("click", () => loadList(list.cursors.slice(0, -1)));
byId("letters-older").addEventListener("click", () => loadList([...list.cursors, list.next]));

// Actions -----------------------------------------------------------------------------------------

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

function actOnList(pressed, name, args, outcome) {
  isPipelinePicked = true;
  act({ line: byId("letters-said"), buttons: [pressed] },
      async () => outcome((await command(name, args)).result));
}
byId("retry-all").addEventListener("click", async ({ target }) => {
  // A half-written time or a blank topic has an empty value, and would select everything.
  if ([...byId("letters-filters").querySelectorAll("input")].some((input) =>
      input.validity.badInput || (input.value && !input.value.trim()))) {
    return say(byId("letters-said"), "A filter is incomplete. Complete or clear it.", "act");
  }
  const pipeline = listedPipeline().name;
  const filter = isFiltered() ? listFilter() : { all: true };
  if (await confirmed(`Retry all ${filter.all ? "" : "matching "}dead letters of ${pipeline}?`,
      "That includes the other pages. They can arrive after newer events of their keys.", "Retry")) {
    actOnList(target, "dead-letters.retry", { pipeline, ...filter }, retryOutcome);
  }
});
byId("cancel-retry").addEventListener("click", ({ target }) =>
  actOnList(target, "dead-letters.cancel", { pipeline: listedPipeline().name },
            (result) => result.cancelled ? retryOutcome({ delivered: 0, ...result })
                                         : ["The retry has ended by itself.", "watch"]));
