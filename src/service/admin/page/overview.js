// The top of the page: the state of the whole relay, and one line for each pipeline.

function showOverall(pipelines, ofFile) {
  const all = pipelines.map(({ p }) => p);
  const share = (test, word) => {
    const n = all.filter(test).length;
    return n > 0 && (all.length === 1 ? word : `${n} of ${all.length} ${word}`);
  };
  const sum = (count) => all.reduce((total, p) => total + count(p), 0);
  const problems = [...pipelines.flatMap((each) => each.problems), ...ofFile];
  const isPaused = (p) => p.fault?.state === "paused";
  const gaps = all.flatMap((p) => p.gaps);
  const doubt = gaps.length > 0 || all.some((p) => p.fault?.events === "may_be_missing");
  const others = pipelines.flatMap(({ p, problems }) =>
    problems.filter((each) => p.ready && each.level === "act" && !each.inHeader));
  const words = [
    share((p) => p.failed, "failed"),
    share((p) => !p.ready && !p.failed && !isPaused(p), "not ready"), share(isPaused, "paused"),
    gaps.some((gap) => gap.kind === "missing") ? "events are missing"
      : doubt && "events may be missing",
    letterWords(sum(refusedCount), sum(waitingCount))].filter(Boolean);
  if (words.length > 0 && others.length > 0) words.push(counted(others.length, "more problem"));
  overall(words.join(", ") || (problems.length === 0 ? "ready" : counted(problems.length, "problem")),
          levelOf(problems));
}

function lineView(name) {
  const pause = button("", () => setPaused({ line: result, buttons: [pause] }, [name],
                                           !pipelineNamed(name).paused_by_operator));
  const result = resultLine();
  const figure = (key, kind = "") => field(key, "span", { class: "figure " + kind });
  const letters = button("", () => goToLetters(name), { class: "link", "data-field": "count" });
  return make("li", { "data-line": name },
    button(name, () => goToPipeline(name), { class: "link name", title: "Show its figures" }),
    make("span", { class: "state" }, field("line-state", "span", { class: "badge" }), letters),
    figure("line-lag"), figure("line-rate", "optional"), figure("line-wal", "optional"),
    make("span", { "data-field": "pause" }, pause), result);
}
function showLine(root, { p, problems }) {
  const others = problems.filter((problem) => !problem.ofLetters);
  put(root, "line-state", stateWords(p, others), levelOf(others));
  const letters = problems.find((problem) => problem.ofLetters);
  const count = put(root, "count", letters ? `${MARKS[letters.level]} ${letters.title}` : "");
  Object.assign(count, { hidden: !letters, className: "link badge " + letters?.level });
  const { lag, throughput, wal } = briefFigures(p);
  put(root, "line-lag", lag);
  put(root, "line-rate", throughput);
  put(root, "line-wal", wal);
  const pause = root.querySelector('[data-field="pause"] button');
  const label = p.paused_by_operator ? "Resume" : "Pause";
  pause.hidden = !access.admin;
  if (pause.textContent === label) return;
  pause.textContent = label;
  pause.setAttribute("aria-label", `${label} pipeline ${p.name}`);
  if (!pause.hasAttribute("aria-disabled")) say(root.lastElementChild, "");
}
// In the order of the configuration, so that no button moves away under the mouse.
function showOverview(pipelines) {
  const root = byId("overview");
  const lines = new Map([...root.children].map((line) => [line.dataset.line, line]));
  arrange(root, pipelines.map((each) => {
    const line = lines.get(each.p.name) || lineView(each.p.name);
    showLine(line, each);
    return line;
  }));
  root.hidden = pipelines.length === 0;
  // Many lines must not push the problems off the screen.
  const short = pipelines.some(({ problems }) => problems.length > 0);
  if (root.classList.contains("short") === short) return;
  root.classList.toggle("short", short);
  const line = document.activeElement.closest("[data-line]");
  if (line) root.scrollTop = line.getBoundingClientRect().top - root.getBoundingClientRect().top;
}
