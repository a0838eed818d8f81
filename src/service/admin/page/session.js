// Tokens, requests to the relay, and the refresh of the whole page. This part starts the others.

const POLL_MS = 1000;       // From one answer to the next question.
const PATIENCE_MS = 5000;   // For one answer.
const COMMAND_PATIENCE_MS = 20000;   // The relay answers a command within 15 s.
const TRIES_MAX = 8;        // For reaching one certain relay behind a load balancer.

let lastStatus = null;
const pipelineNamed = (name) => lastStatus.pipelines.find((p) => p.name === name);
let access = { admin: false, has_admin_token: false };
let shownProcess = null;
let answeredAt = 0;
function show(status) {
  answeredAt = performance.now();
  lastStatus = status;
  const pipelines = status.pipelines.map((p) => {
    const problems = problemsOf(status, p);
    const root = pipelineRoot(p.name) || pipelineView(p.name, status.pipelines.length === 1);
    showHead(root, p, problems);
    for (const part of [showGraphs, showSlot, showFlight, showLists]) part(root, p);
    return { p, problems, root, level: levelOf(problems) };
  });
  showOverview(pipelines);
  pipelines.sort((a, b) => b.p.failed - a.p.failed || byLevel(a, b));
  arrange(byId("pipelines"), pipelines.map(({ root }) => root));
  for (const name of histories.keys()) {
    if (!status.pipelines.some((p) => p.name === name)) histories.delete(name);
  }
  const ofFile = fileProblems(status);
  showProblems([...grouped(pipelines), ...ofFile]);
  showOverall(pipelines, ofFile);
  byId("process").textContent =
    `version ${status.version}, process ${status.pid}, up ${duration(status.uptime_s)}`;
  byId("fresh").textContent = "live";
  markStale(false);
  byId("events").hidden = false;
  showLetters(status);
  showSearch();
  refreshSearch();
  byId("sign-in").hidden = access.admin || !access.has_admin_token;
  byId("role").hidden = !access.admin;
  byId("rights").textContent = access.admin ? "Actions are logged."
    : "Read only. " + adminHint("open, retry and discard dead letters, and to pause");
}
function markStale(on) {
  for (const id of ["overview", "problems", "events", "dead-letters", "pipelines"]) {
    byId(id).classList.toggle("stale", on);
  }
  if (on) byId("letter-content").classList.add("stale");
}
function overall(word, kind) {
  const element = byId("overall");
  const text = MARKS[kind] + " " + word;
  if (element.textContent !== text) element.textContent = text;
  element.className = "badge " + kind;
  document.title = word + " – Outrider";
}

// Asking ------------------------------------------------------------------------------------------

const KEY = "outrider.token";
let token = "";
try { token = sessionStorage.getItem(KEY) || ""; } catch { /* Then only in this variable. */ }
function keep(value) {
  token = value;
  try {
    if (value) sessionStorage.setItem(KEY, value); else sessionStorage.removeItem(KEY);
  } catch { /* The same. */ }
  byId("forget").hidden = !value;
}
let asking = null;          // "reader" while nothing can be shown, or "admin".
function ask(whom) {
  asking = whom;
  byId("ask").hidden = !whom;
  byId("token-cancel").hidden = whom !== "admin";
  byId("ask-title").textContent = whom === "admin" ? "Sign in" : "This relay asks for a token";
  byId("ask-option").textContent = (whom === "admin" ? "" : "http.token or ") + "http.admin_token";
  byId("token-send").textContent = whom === "admin" ? "Sign in" : "Show the status";
  if (whom) byId("token").focus(); else byId("token-said").textContent = "";
}
function askForToken() {
  byId("token-said").textContent = token ? "That token is not accepted." : "";
  keep("");
  byId("pipelines").replaceChildren();
  showOverview([]);
  problemViews.clear();
  showProblems([]);
  for (const id of ["events", "dead-letters", "sign-in", "role"]) byId(id).hidden = true;
  search = null;
  forgetLetters();
  for (const name of ["recent", "trace"]) replace(byId("events"), name, null, () => []);
  overall("a token is needed", "unknown");
  byId("process").textContent = byId("fresh").textContent = "";
  if (asking !== "reader") ask("reader");
}
function noAnswer(why) {
  overall("no answer", "act");
  const since = answeredAt ? ` for ${duration((performance.now() - answeredAt) / 1000)}` : "";
  byId("fresh").textContent = `no answer from the relay${since} (${why}); ` +
    "what is shown below is old";
  markStale(true);
  if (asking === "reader" && token) byId("token-said").textContent = uncheckedWords(why);
}
const whyUnanswered = (error) => error.name === "TimeoutError" ? "it took too long" : error.message;
const uncheckedWords = (why) => `The token could not be checked: no answer from the relay (${why}).`;
const isRefusal = (error) => error.cause === 401 || error.cause === 403;
const processOf = (answer) => answer.headers.get("Outrider-Process");
// Asks again until that process answers, if one is named. Authorization is left to a proxy.
async function request(path, { process, withToken = token, patience = PATIENCE_MS, ...options }) {
  const headers = { "Outrider-Page": "1", ...(withToken && { "Outrider-Token": withToken }) };
  for (let tries = 1; ; ++tries) {
    const answer = await fetch(path, { ...options, headers, cache: "no-store",
                                       signal: AbortSignal.timeout(patience) });
    if (!process || !answer.ok || processOf(answer) === process || tries === TRIES_MAX) return answer;
  }
}
// Returns { json, process }.
async function get(path, options = {}) {
  const answer = await request(path, options);
  if (!answer.ok) throw new Error("status " + answer.status, { cause: answer.status });
  return { json: await answer.json(), process: processOf(answer) };
}
// Only the active relay has the figures, so the page shows that one if a load balancer leads there.
async function getStatus() {
  const active = ({ json }) => json.pipelines.filter((p) => p.role === "active").length;
  const shown = await get("status", { process: shownProcess });
  if (active(shown) > 0) return shown;
  const other = await get("status");
  return active(other) > 0 ? other : shown;
}
// Runs a command of the control protocol, and returns its { rows, result }. A standby that refuses
// has done nothing, so the command is sent again.
async function command(name, args, tries = 1) {
  const concernsProcess = name === "trace" || name === "resume" || (name === "pause" && !args.keep);
  const answer = await request("command", { method: "POST", patience: COMMAND_PATIENCE_MS,
    process: concernsProcess && shownProcess,
    body: JSON.stringify({ v: 1, command: name, arguments: args }) }).catch((error) => {
    throw new Error(`no answer from the relay (${whyUnanswered(error)}).`);
  });
  if (answer.headers.get("Content-Type") !== "application/x-ndjson") {
    throw new Error("status " + answer.status);
  }
  // A letter's number may have 63 bits, and as a JavaScript number could name another letter.
  const lines = (await answer.text()).split("\n").filter(Boolean).map((line) =>
    JSON.parse(line.replace(/"(number|next|behind)":(\d+)/g, '"$1":"$2"')));
  const { result, error, progress = {} } = lines.at(-1) || {};
  if (result) return { result, rows: lines.map((line) => line.row).filter(Boolean) };
  if (error?.code === "STANDBY" && tries < TRIES_MAX) return command(name, args, tries + 1);
  if (error) throw new Error(error.message + (error.hint ? `. To do: ${error.hint}.` : "."));
  const why = progress.waiting ? ` (${progress.waiting})` : "";
  throw Object.assign(new Error(`The relay has not finished yet${why}.`), { progress });
}
let pollsBegun = 0;
let pollShown = 0;          // An action asks out of turn, and an older answer must not follow.
async function poll() {
  const asked = token;
  const turn = ++pollsBegun;
  try {
    const { json: status, process } = await getStatus();
    const { json: rights } = await get("access");
    const { json: recent } = await get("events?last=" + eventsShown, { process });
    if (process !== shownProcess) {
      histories.clear();
      historyUntil = 0;
      shownProcess = process;
    }
    const history = await get("history?after=" + historyUntil, { process });
    if (history.process === shownProcess) remember(history.json);
    if (asked !== token || turn < pollShown) return;
    pollShown = turn;
    if (asking === "reader") ask(null);
    if (rights.admin !== access.admin) forgetLetters();
    access = rights;
    show(status);
    showRecent(status, recent.events);
  } catch (error) {
    if (asked !== token || turn < pollShown) return;
    if (isRefusal(error)) askForToken(); else noAnswer(whyUnanswered(error));
  }
}
async function pollForEver() {
  if (asking !== "reader" || token) await poll();
  setTimeout(pollForEver, POLL_MS);
}
byId("token-form").addEventListener("submit", async (event) => {
  event.preventDefault();
  const given = byId("token").value.trim();
  let accepted = /^[!-~]+$/.test(given);
  try {
    // A mistyped admin token must not replace the reader's.
    if (asking === "admin") accepted &&= (await get("access", { withToken: given })).json.admin;
  } catch (error) {
    accepted = false;
    if (!isRefusal(error)) {
      byId("token-said").textContent = uncheckedWords(whyUnanswered(error));
      return;
    }
  }
  byId("token").value = "";
  if (!accepted) {
    byId("token-said").textContent = "That token is not accepted.";
    return;
  }
  if (asking === "admin") ask(null);
  keep(given);
  poll();
});
byId("sign-in").addEventListener("click", () => ask("admin"));
byId("token-cancel").addEventListener("click", () => { ask(null); byId("sign-in").focus(); });
byId("forget").addEventListener("click", () => { keep(""); forgetLetters(); poll(); });
byId("forget").hidden = !token;
pollForEver();
