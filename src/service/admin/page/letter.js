// The dialog that shows one dead letter, and retries or discards it.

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
function factViews(pipeline, l) {
  // A reader gets no stored message, but the status has those of the latest refusals.
  const message = l.message ?? pipelineNamed(pipeline)
    ?.dead_letters.recent.find((each) => each.event_id === l.event_id)?.message;
  const facts = [["event", l.event_id], ["type", l.event_type], ["key", l.aggregate_id],
    ["record key", l.key && bytesText(l.key) !== l.aggregate_id && bytesText(l.key)],
    ["topic", l.topic], ["table", l.table], ["pipeline", pipeline],
    ["committed", Date.parse(l.committed_at) > 0 && when(l.committed_at)],
    [l.attempts > 0 ? "last failed" : "set aside", l.failed_at && when(l.failed_at)],
    ["attempts", whole(l.attempts)],
    ["next attempt", l.retry_after ? "not before " + when(l.retry_after)
      : l.attempts > 0 && "only on request"],
    ["behind it", followerWords(l)]];
  return [make("div", { class: "cause" },
            make("p", { class: "head" }, side(l.reason), reasonWords(l) || "", headButton(pipeline, l)),
            make("p", {}, make("bdi", {}, message || ""))),
          make("dl", {}, ...pairs(facts.filter(([, value]) => value)
            .map(([name, value]) => [name, userText(value, TEXT_CHARS)])))];
}
function contentViews(l) {
  const content = l.mapped === undefined ? []
    : l.mapped ? valueView("Payload", l.value)
    : l.columns ? pairsView("Row", l.columns) : valueView("Row", l.raw_row);
  return [...content, ...pairsView("Headers", l.headers)];
}
let opened = null;          // The pipeline, the letter, and when to ask for it again.
function drawLetter({ pipeline, letter }) {
  put(byId("letter"), "title", "Dead letter " + letter.number);
  const { mapped, value, columns, raw_row: row, headers, ...facts } = letter;
  replace(byId("letter"), "facts", [pipeline, facts], () => factViews(pipeline, letter));
  replace(byId("letter"), "content", [pipeline, letter.number, mapped], () => contentViews(letter));
}
function clearLetter() {
  byId("letter-content").classList.remove("stale");
  for (const name of ["facts", "content"]) replace(byId("letter"), name, null, () => []);
}
function letterIsGone() {
  byId("letter-actions").hidden = true;
  say(byId("letter-said"), "It has been retried or discarded.");
}
async function openLetter(pipeline, filter) {
  const dialog = byId("letter");
  const mine = opened = { pipeline, dueAt: Infinity };
  put(dialog, "title", "Dead letter");
  clearLetter();
  byId("letter-actions").hidden = true;
  say(byId("letter-said"), "Loading…");
  if (!dialog.open) dialog.showModal();
  try {
    let [letter] = (await fetchLetters(pipeline, filter, undefined, 1)).letters;
    if (letter && access.admin) {
      [letter] = (await command("dead-letters.show", { pipeline, number: letter.number })).rows;
    }
    if (mine !== opened) return;
    if (!letter) return letterIsGone();
    drawLetter(Object.assign(mine, { letter, dueAt: performance.now() + LIST_AGAIN_MS }));
    byId("letter-actions").hidden = !access.admin;
    say(byId("letter-said"), !access.admin ? adminHint("see its payload, and to retry or discard it")
      : letter.parked_key === null ? "" : "A retry sends all dead letters of this key, in order.");
  } catch (error) {
    if (mine === opened) say(byId("letter-said"), error.message, "act");
  }
}
// The relay may try the letter again, or deliver it, while the dialog is open.
async function refreshLetter() {
  const mine = opened;
  if (!byId("letter").open || !mine || mine.acts || performance.now() < mine.dueAt) return;
  mine.dueAt = Infinity;
  const page = isListable(pipelineNamed(mine.pipeline)) &&
    await fetchLetters(mine.pipeline, { number: mine.letter.number }, undefined, 1).catch(() => null);
  if (mine !== opened) return;
  byId("letter-content").classList.toggle("stale", !page?.letters?.length);
  if (page && page.letters.length === 0 && !mine.acts) return mine.isDone || letterIsGone();
  if (page) drawLetter(Object.assign(mine, { letter: { ...mine.letter, ...page.letters[0] } }));
  mine.dueAt = performance.now() + LIST_AGAIN_MS;
}
async function actOnLetter(name, outcome) {
  const mine = opened;
  const args = { pipeline: mine.pipeline, number: mine.letter.number };
  // A line of its own, so that a late answer cannot appear under another letter.
  const line = make("span", {});
  say(byId("letter-said"), "");
  byId("letter-said").append(line);
  mine.acts = true;
  mine.isDone = await act({ line, buttons: byId("letter-actions").children, stays: true },
                          async () => outcome((await command(name, args)).result));
  mine.acts = false;
  if (mine.isDone && mine === opened) {
    const hadFocus = byId("letter-actions").contains(document.activeElement);
    byId("letter-actions").hidden = true;
    if (hadFocus) byId("letter-close").focus();
  }
}
byId("retry").addEventListener("click", () => actOnLetter("dead-letters.retry", retryOutcome));
byId("discard").addEventListener("click", async () => {
  const { number, event_id: id } = opened.letter;
  if (await confirmed(`Discard dead letter ${number}?`,
      `Event ${clip(id, NAME_CHARS)} will never be delivered, and this may be its ` +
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
  clearLetter();
  for (const id of ["letter-said", "letters-said"]) byId(id).replaceChildren();
  replace(byId("dead-letters"), "list", null, () => []);
}
