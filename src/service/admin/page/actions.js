// What every action shares: the question before it, and its result beside its button.

// A result tells of a moment, so it does not stay for good.
const RESULT_MS = { good: 10000, watch: 30000, act: 30000 };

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

// A button that waits is not `disabled`, which would cost it the focus.
addEventListener("click", (event) => {
  if (event.target.closest("[aria-disabled]")) event.stopPropagation();
}, true);

const resultLine = () => field("result", "p", { role: "status" });
function failureOutcome({ message, progress }) {
  if (!progress) return [message, "act"];
  return [message + (progress.sent === undefined ? " The page will show whether it took effect."
    : ` The retry goes on; ${whole(progress.delivered)} delivered so far.`), "watch"];
}
const resultTimers = new WeakMap();
// Runs `work`, which returns [text, level], and says that in `line`. True if it worked.
async function act({ line, buttons, stays }, work) {
  clearTimeout(resultTimers.get(line));
  for (const each of buttons) each.setAttribute("aria-disabled", "true");
  say(line, "Waiting for the relay…");
  const [text, level] = await work().catch(failureOutcome);
  // The figures and the buttons' labels should agree with the result.
  list.mark = "";
  if (list.dueAt < Infinity) list.dueAt = 0;
  if (level === "good") await poll();
  say(line, clip(text, 2 * TEXT_CHARS), level);
  line.scrollIntoView({ block: "nearest" });
  for (const each of buttons) each.removeAttribute("aria-disabled");
  if (!stays) resultTimers.set(line, setTimeout(() => say(line, ""), RESULT_MS[level]));
  refreshSearch(true);
  return level === "good";
}

// Each takes the `spot` of act(): { line, buttons }.
const setPaused = (spot, names, paused) => act(spot, async () => {
  for (const pipeline of names) {
    const name = paused ? "pause" : "resume";
    const keep = paused && pipelineNamed(pipeline)?.can_pause_all;
    await command(name, keep ? { pipeline, keep } : { pipeline }).catch((error) => {
      if (!error.progress) error.message = `Could not ${name} pipeline ${pipeline}: ${error.message}`;
      throw error;
    });
  }
  return [paused ? "Paused." : "Resumed.", "good"];
});
async function skipStuckEvent(spot, pipeline) {
  const event = pipelineNamed(pipeline)?.stuck_event;
  if (!event || !await confirmed(`Skip event ${clip(event.event_id, NAME_CHARS)} of ${pipeline}?`,
      "It becomes a dead letter. That does not help if its destination is down.", "Skip")) return;
  act(spot, async () => {
    const { result } = await command("skip", { pipeline, id: event.event_id || undefined });
    return result.skipped ? ["The event is now a dead letter.", "good"]
      : ["The event left by itself before it could be skipped.", "watch"];
  });
}
async function acceptGap(spot, pipeline, { number, kind }) {
  const consequence = kind === "missing"
    ? "Its rows are not sent, and the clean-up may then delete them."
    : "This ends the alarm and sends nothing. Events that were missed stay missing.";
  const question = `Give up the events of gap ${number} of ${pipeline}?`;
  if (!await confirmed(question, consequence, "Give them up")) return;
  act(spot, async () => {
    await command("gaps.accept", { pipeline, number: String(number) });
    return [`The events of gap ${number} are given up.`, "good"];
  });
}
