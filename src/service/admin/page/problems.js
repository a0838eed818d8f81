// What is wrong, most urgent first.
// Each is { level, title, side, since, text, safety, hint, detail, steps, action }. A step is
// [purpose, command], and the action names a button in ACTIONS, which is given the `subject`.

const PROBLEMS_SHOWN = 5;   // The others are folded.
const ACTIONS = { "Show them": (spot, names) => goToLetters(names[0]),
                  "Give the events up": (spot, names, gap) => acceptGap(spot, names[0], gap),
                  "Skip it": (spot, names) => skipStuckEvent(spot, names[0]),
                  "Resume": (spot, names) => setPaused(spot, names, false) };

const shellWord = (word) =>
  /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
const commandLine = (...words) => ["outrider", ...words.flat()].map(shellWord).join(" ");
function commandsFor(status, p) {
  const pipeline = p.name.startsWith("-") ? ["--pipeline=" + p.name] : ["--pipeline", p.name];
  const socket = status.control_socket;
  return {
    offline: (name) => commandLine(name, status.config_args, pipeline),
    // Null without a control socket.
    control: (...words) => socket && commandLine(words, "--socket", socket, pipeline),
    reload: socket && commandLine("reload", "--socket", socket),
  };
}
// The relay computes the steps for missed events. An admin has a button for giving them up.
const remedySteps = (steps, run) => steps.filter((step) => !(step.gives_up && access.admin))
  .map(({ purpose, command, gives_up: givesUp }) =>
    [purpose, givesUp ? run.control(...command) : run.offline(command)]);
// A hint that only says what the first step says is left to that step.
const hintBeside = (hint, [first] = []) =>
  first && /^[^"]*"[^"]*"$/.test(hint) && hint.startsWith(first.purpose.toLowerCase()) ? "" : hint;
function flowProblems(p, run) {
  const doctor = ["Check the database and the broker", run.offline("doctor")];
  const fault = p.fault;
  const problems = [];
  if (!p.ready && fault && fault.state !== "paused") {
    const title = p.restarting ? "Restarting" : p.failed ? "Failed"
      : fault.state !== "not_ready" ? "Stopping" : p.stall ? "Stalled" : "Not ready";
    const restart = p.failed ? [["Then start it again", run.control("restart")]] : [];
    problems.push({ level: "act", title, side: fault.side === "relay" ? "" : fault.side,
      since: fault.seconds > 0 && "for " + duration(fault.seconds), text: fault.cause,
      safety: fault.safety, hint: hintBeside(fault.remedy, fault.steps), detail: p.detail,
      steps: p.restarting ? []
        : fault.steps?.length ? remedySteps(fault.steps, run) : [doctor, ...restart] });
  }
  if (p.paused_by_operator) {
    problems.push({ level: "watch", title: "Paused by an operator",
      text: p.paused_for_all ? "The pause holds for all relays, and the backlog grows."
        : "This process reads no events. Another relay of the pipeline may still publish them.",
      safety: fault?.state === "paused" && fault.safety,
      action: access.admin && "Resume",
      steps: access.admin ? [] : [["Resume it", run.control("resume")]] });
  }
  return problems;
}
function stuckProblems({ stuck_event: e, dead_letters: letters }, run) {
  if (!e) return [];
  const skippable = letters.place !== "none";
  const skip = run.control("skip", ...(e.event_id ? ["--id=" + e.event_id] : []));
  return [{ level: "watch", title: "An event is stuck", since: "for " + duration(e.seconds),
    text: `Event ${clip(e.event_id, NAME_CHARS)} is the oldest that waits, after ` +
      `${counted(e.attempts, "attempt")}. The last one: ${e.message}`,
    action: skippable && access.admin && "Skip it", subject: {},
    steps: !skippable || access.admin ? []
      : [["If the event itself is the cause, make it a dead letter", skip]] }];
}
// The letters in a topic cannot be counted, so those since the start stand for them.
const refusedCount = ({ dead_letters: l }) => l.place === "topic" ? l.stored : l.refused ?? 0;
const waitingCount = ({ dead_letters: l }) => l.waiting ?? 0;
const letterWords = (refused, waiting) => [refused > 0 && counted(refused, "dead letter"),
  waiting > 0 && counted(waiting, "waiting event")].filter(Boolean).join(", ");
const letterSummary = (p) => letterWords(refusedCount(p), waitingCount(p));
// Why the table cannot be read now, or "".
const letterTrouble = ({ dead_letters: l, database_trouble: database }) =>
  l.trouble || (l.in_table === null ? database : "");
function letterProblems(p, run) {
  const l = p.dead_letters;
  const title = letterSummary(p);
  if (!title) {
    // A pipeline that is not ready has said why.
    return !p.ready || !l.ready || !l.trouble ? [] : [{ level: "watch", side: "dead_letters",
      title: "Dead letters cannot be counted", text: l.trouble, steps: [] }];
  }
  const last = l.recent.find((each) => !each.resolved);
  const newest = last ? ` The last refusal: ${last.message}` : "";
  const problem = { level: "act", title, ofLetters: true, inHeader: true };
  if (l.place === "topic") {
    return [{ ...problem, title: title + " since the start", steps: [],
              text: `Read them from the topic ${l.topic}.${newest}` }];
  }
  const refused = refusedCount(p);
  const text = [refused > 0 && `${refused === 1 ? "One event was" : "These events were"} refused.`,
    l.parked_keys > 0 && (l.parked_keys === 1 ? "One key is parked, so its"
      : `${whole(l.parked_keys)} keys are parked, so their`) + " later events wait.",
    l.parked_keys === 0 && l.waiting > 0 && "Events wait in parked keys."];
  return [{ ...problem, text: text.filter(Boolean).join(" ") + (refused > 0 ? newest : ""),
    action: "Show them", subject: { pipeline: p.name },
    steps: access.admin ? [] : [
      ["See why", run.control("dead-letters", "list")],
      ["If you changed the configuration, apply it", run.reload],
      ["Once the cause is fixed, send them again", run.control("dead-letters", "retry", "--all")]] }];
}
function tableProblems({ table_problems: { count, first } }, run) {
  const steps = [["Check every outbox table", run.offline("doctor")]];
  const problems = first.map(({ message, hint }) => ({
    level: "act", title: "Outbox table", side: "database", text: message, hint, steps }));
  return count === first.length ? problems : [...problems, {
    level: "act", title: counted(count - first.length, "more outbox table"), side: "database",
    text: `${whole(count)} outbox tables have a problem.`, steps }];
}
function gapProblems(p, run) {
  return p.gaps.map(({ number, kind, message, hint, steps }) => ({
    level: "act", text: `Gap ${number}: ${message}`, hint: hintBeside(hint, steps),
    title: kind === "missing" ? "Events are missing" : "Events may be missing",
    action: access.admin && steps.some((step) => step.gives_up) && "Give the events up",
    inHeader: true, subject: { number, kind }, steps: remedySteps(steps, run) }));
}
function cleanupProblems({ cleanup_blocked: { first } }, run) {
  const steps = [["Count the rows that clean-up would remove", run.offline(["cleanup", "--dry-run"])]];
  return first.map(({ message, hint }) => ({
    level: "watch", title: "Old rows stay", side: "database", text: message, hint, steps }));
}
function slotProblems(p, run) {
  const worries = (verdict) => verdict.concern === "act" || verdict.concern === "watch";
  const problems = p.slot_verdicts.filter(worries).map((verdict) => ({
    level: verdict.concern, title: "Replication slot", side: "database", text: verdict.text,
    steps: [["Check the slot and the server's settings", run.offline("doctor")]] }));
  // A pipeline that is not ready stands still too, and has said why.
  if (p.ready && p.role === "active" && worries(p.catch_up)) {
    problems.push({ level: "watch", title: "Behind", text: p.catch_up.text,
                    steps: [["Watch it", run.control("status", "--watch")]] });
  }
  return problems;
}
function connectionProblems({ connections }, run) {
  if (!connections?.message) return [];
  return [{ level: "watch", title: "Few connections are left", side: "database",
    text: connections.message, hint: connections.hint,
    steps: [["Compare the pipelines' needs with the server's limits", run.offline("doctor")]] }];
}
// Of the process, so it names no pipeline.
function fileProblems({ config_file: file, control_socket: socket }) {
  if (file?.state === "invalid") {
    return [{ level: "watch", title: "The configuration file is invalid", names: [], steps: [],
      text: `The relay keeps running, but would fail at its next start: ${file.error}` }];
  }
  if (file?.state !== "differs") return [];
  const live = [...file.pipelines.map((p) => `pipeline ${p.name} would be ${p.action}`),
                ...file.settings.map((name) => `${name} would be applied`)];
  const later = file.needs_process_restart.map((name) => `${name} needs a restart of the process`);
  return [{ level: "watch", title: "The configuration file differs from what runs", names: [],
    text: `${file.path}: ${[...live, ...later].join("; ")}.`,
    steps: live.length === 0 ? []
      : [["Apply it", socket && commandLine("reload", "--socket", socket)]] }];
}
function problemsOf(status, p) {
  const run = commandsFor(status, p);
  return [flowProblems, gapProblems, stuckProblems, tableProblems, letterProblems, slotProblems,
          cleanupProblems, connectionProblems]
    .flatMap((find) => find(p, run));
}
const levelOf = (problems) => problems.length === 0 ? "good"
  : problems.some((problem) => problem.level === "act") ? "act" : "watch";
const byLevel = (a, b) =>
  ["act", "watch", "good"].indexOf(a.level) - ["act", "watch", "good"].indexOf(b.level);

// One outage of a server is one problem, however many pipelines it stops.
function grouped(pipelines) {
  const groups = new Map();
  for (const { p, problems } of pipelines) {
    for (const problem of problems) {
      const key = JSON.stringify([problem.title, problem.side, problem.text,
                                  problem.subject && p.name,
                                  problem.safety && p.fault.events]);
      if (!groups.has(key)) groups.set(key, { ...problem, names: [] });
      groups.get(key).names.push(p.name);
    }
  }
  return [...groups.values()].sort(byLevel);
}
function stepViews(steps) {
  const views = steps.filter(([, command]) => command).map(([purpose, command]) =>
    make("div", { class: "step" }, make("span", { class: "soft" }, purpose),
         make("code", {}, command)));
  return views.length === steps.length ? views : [...views, make("p", { class: "step soft" },
    "The commands for a running relay need control.socket: set it, and restart the process.")];
}
function showProblem(root, problem) {
  const { level, names } = problem;
  root.dataset.level = level;
  put(root, "title", MARKS[level] + " " + problem.title, level);
  replace(root, "side", problem.side || "", (name) => name ? [side(name)] : []).hidden =
    !problem.side;
  put(root, "where", names.length === 0 ? "" : names.length === 1 ? "pipeline " + names[0]
    : `${names.length} pipelines: ${clip(names.join(", "), 2 * NAME_CHARS)}`);
  put(root, "since", problem.since || "");
  put(root, "text", clip(problem.text, TEXT_CHARS));
  put(root, "hint", problem.hint ? "To do: " + clip(problem.hint, TEXT_CHARS) : "");
  put(root, "safety", problem.safety ? problem.safety + "." : "");
  put(root, "detail", problem.detail || "").parentElement.hidden = !problem.detail;
  replace(root, "action", [problem.action, names, problem.subject], ([label]) => {
    const line = root.querySelector('[data-field="result"]');
    const run = ({ target }) => ACTIONS[label]({ line, buttons: [target] }, names, problem.subject);
    return label ? [button(label, run)] : [];
  });
  root.classList.remove("ended");
  const each = names.length <= 1 ? "" : " (likewise for the other pipelines)";
  replace(root, "steps", problem.steps.map(([purpose, command]) => [purpose + each, command]),
          stepViews);
}
let problemViews = new Map();
// The card of a problem that an action has ended keeps its place while it shows the result.
function withResults(views) {
  const all = [...views];
  [...problemViews].forEach(([key, root], place) => {
    if (views.has(key) || !root.querySelector('[data-field="result"]').textContent) return;
    root.classList.add("ended");
    all.splice(place, 0, [key, root]);
  });
  return new Map(all);
}
function showProblems(problems) {
  const views = new Map();
  for (const problem of problems) {
    // Not by the text, whose figures change: a command stays selected meanwhile.
    let key = problem.names[0] + " " + (problem.ofLetters ? "letters"
      : problem.title.replace(/[\d,]+/, "") + (problem.subject?.number ?? ""));
    while (views.has(key)) key += "+";
    const root = problemViews.get(key) || make("section", { class: "card problem" },
      make("div", { class: "head" }, field("title", "h3"), field("side"), field("where"),
           field("since", "span", { class: "soft" }), field("action", "span", { class: "end" })),
      resultLine(), field("text", "p"), field("safety", "p"), field("hint", "p"), field("steps", "div"),
      make("details", { class: "step soft" }, make("summary", {}, "Original error"),
           field("detail", "p")));
    showProblem(root, problem);
    views.set(key, root);
  }
  problemViews = withResults(views);
  const all = [...problemViews.values()];
  arrange(byId("first-problems"), all.slice(0, PROBLEMS_SHOWN));
  arrange(byId("more-problems"), all.slice(PROBLEMS_SHOWN));
  byId("more").hidden = all.length <= PROBLEMS_SHOWN;
  byId("more-title").textContent = counted(all.length - PROBLEMS_SHOWN, "more problem");
  byId("problems").hidden = all.length === 0;
}
