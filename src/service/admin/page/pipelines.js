// The figures and graphs of each pipeline.

const GRAPH_MS = 300000;    // The most that a graph spans.
const GRAPH_STEP_MS = 30000;

function graph(name, title) {
  const svg = document.createElementNS("http://www.w3.org/2000/svg", "svg");
  svg.setAttribute("viewBox", "0 0 300 60");
  svg.setAttribute("preserveAspectRatio", "none");
  svg.setAttribute("role", "img");
  svg.setAttribute("data-graph", name);
  for (const kind of ["area", "curve"]) {
    const path = document.createElementNS("http://www.w3.org/2000/svg", "path");
    path.setAttribute("class", kind);
    svg.append(path);
  }
  return card(title, false, field(name, "p", { class: "big" }),
              field(name + "-note", "p", { class: "soft" }), svg,
              make("div", { class: "axis" }, field(name + "-span"), field(name + "-top")));
}
function pipelineView(name, open) {
  const root = make("details", { class: "pipeline", "data-pipeline": name });
  root.open = open;
  root.append(
    make("summary", { class: "head" }, make("h2", {}, name),
         field("state", "span", { class: "badge" }), field("brief", "span", { class: "soft" })),
    make("p", { class: "head" }, field("reason"), field("identity", "span", { class: "soft" })),
    make("div", { class: "grid" },
      graph("throughput", "Published"), graph("latency", "From commit to acknowledgement"),
      graph("lag", "Age of the oldest unpublished row"),
      card("Recent errors and warnings", true, field("errors", "div", { class: "scroll" })),
      card("Refused events", true, field("letters-summary", "p"),
           field("letters-note", "p", { class: "soft" }),
           field("letters", "div", { class: "scroll" })),
      card("Replication slot", false, field("verdicts", "ul", { class: "plain" }),
           field("plugin-notice", "p", { class: "soft" }), field("slot", "dl")),
      card("Catch-up", false, field("catch-up", "p"), field("catch-up-figures", "dl")),
      card("In flight", false,
           make("label", {}, field("records"), field("records-meter", "meter")),
           make("label", {}, field("bytes"), field("bytes-meter", "meter")),
           field("flight", "dl")),
      card("Topics", true, field("topics", "div", { class: "scroll" }))));
  return root;
}

// Figures over time -------------------------------------------------------------------------------

const histories = new Map();
let historyUntil = 0;       // The relay's uptime at the newest point, in milliseconds.
function remember(newPoints) {
  const seconds = (us) => us === null ? null : us / 1e6;
  for (const [name, points] of Object.entries(newPoints)) {
    const history = histories.get(name) || [];
    for (const [at, perMinute, median, p99, lag] of points) {
      if (at <= history.at(-1)?.at) continue;
      history.push({ at, throughput: perMinute / 60, median: seconds(median),
                     latency: seconds(p99), lag: lag / 1000 });
      historyUntil = Math.max(historyUntil, at);
    }
    histories.set(name, history.filter((point) => point.at >= historyUntil - GRAPH_MS));
  }
}
function draw(root, name, history, words) {
  const svg = root.querySelector(`[data-graph="${name}"]`);
  const top = Math.max(...history.map((point) => point[name] || 0), 1e-9);
  const known = history.length === 0 ? 0 : historyUntil - history[0].at;
  const span = Math.max(1, Math.ceil(known / GRAPH_STEP_MS)) * GRAPH_STEP_MS;
  const last = "last " + (span < 60000 ? span / 1000 + " s" : span / 60000 + " min");
  put(root, name + "-span", last);
  let curve = "", area = "", open = false, x = 0;
  history.forEach((point) => {
    const before = x;
    x = 300 - (historyUntil - point.at) * 300 / span;
    if (point[name] === null) {
      if (open) area += `L${before.toFixed(1)} 60Z`;
      open = false;
      return;
    }
    const at = `${x.toFixed(1)} ${(60 - 56 * point[name] / top).toFixed(1)}`;
    curve += (open ? "L" : "M") + at;
    area += (open ? "" : `M${x.toFixed(1)} 60`) + "L" + at;
    open = true;
  });
  if (open) area += `L${x.toFixed(1)} 60Z`;
  svg.querySelector(".curve").setAttribute("d", curve);
  svg.querySelector(".area").setAttribute("d", area);
  const highest = "highest " + words(top < 1e-8 ? 0 : top);
  put(root, name + "-top", highest);
  svg.setAttribute("aria-label", `${name} over the ${last}, ${highest}`);
}

// One answer --------------------------------------------------------------------------------------

const pipelineRoot = (name) => document.querySelector(`[data-pipeline="${CSS.escape(name)}"]`);
function goToPipeline(name) {
  pipelineRoot(name).open = true;
  goTo(pipelineRoot(name).querySelector("summary"));
}
function stateWords(p, problems) {
  const titles = [...new Set(problems.map((problem) => problem.title.toLowerCase()))];
  const standby = p.role === "standby" ? ", standby" : "";
  return `${MARKS[levelOf(problems)]} ${titles.join(", ") || "ready"}${standby}`;
}
function showHead(root, p, problems) {
  put(root, "state", stateWords(p, problems), levelOf(problems));
  put(root, "reason", clip(p.ready || !p.fault ? p.reason : p.fault.cause, TEXT_CHARS));
  const plugin = p.plugin ? ", " + p.plugin : "";
  const source = p.mode === "polling" ? "polling" : `slot ${p.slot}${plugin}`;
  put(root, "identity", `${ROLES[p.role]}, ${source}, ` +
      p.guarantee.replaceAll("_", " ") +
      (p.active_relay ? "; active: " + clip(p.active_relay, TEXT_CHARS) : ""));
}
const retainedWal = (slot) =>
  slot?.exists ? bytes(slot.retained_bytes) + " of WAL retained" : "retained WAL not known";
// A relay that is not connected does not hear of new rows.
const lagWords = ({ unpublished_age: age, role }) => role === "none" && age.ms === 0 ? "not known"
  : (age.upper_bound ? "at most " : "") + duration(age.ms / 1000);
// A standby publishes nothing, and its rate of 0 is not the pipeline's.
function briefFigures(p) {
  const now = histories.get(p.name)?.at(-1);
  return { lag: "lag " + lagWords(p),
           throughput: now && p.role !== "standby" ? rate(now.throughput) : "",
           wal: p.mode === "polling" ? "" : retainedWal(p.slot_health) };
}
function showGraphs(root, p) {
  const history = histories.get(p.name) || [];
  const now = history.at(-1) || { throughput: null, latency: null };
  const { lag, throughput, wal } = briefFigures(p);
  const published = p.role !== "standby" && whole(p.counters.events_published) + " published";
  put(root, "brief", [published, throughput, lag, wal].filter(Boolean).join(", "));
  put(root, "throughput", rate(now.throughput));
  put(root, "throughput-note", whole(p.counters.events_published) + " since the start");
  put(root, "latency", now.latency === null ? "no event lately"
    : `99 % within ${duration(now.latency)}`);
  put(root, "latency-note", now.latency === null ? "" : `half within ${duration(now.median)}`);
  put(root, "lag", lagWords(p));
  put(root, "lag-note", p.unpublished_age.upper_bound
    ? "time since the relay was last caught up" : "");
  draw(root, "throughput", history, rate);
  draw(root, "latency", history, duration);
  draw(root, "lag", history, duration);
}
function showSlot(root, p) {
  replace(root, "verdicts", p.slot_verdicts, (verdicts) => verdicts.map((verdict) =>
    make("li", { class: verdict.concern }, MARKS[verdict.concern] + " " + verdict.text)));
  // The notice is advice and no problem, so it leaves the pipeline's state alone.
  const { message, hint } = p.recent_transactions || {};
  const notice = message ? `Notice: ${message}. Advice: ${hint}.` : "";
  put(root, "plugin-notice", notice).hidden = !notice;
  const s = p.slot_health;
  replace(root, "slot", s && { ...s, seen_age_ms: 0 }, () => s === null ? [] : pairs([
    ["WAL kept for it", bytes(s.retained_bytes)], ["not yet confirmed", bytes(s.backlog_bytes)],
    ["room for more WAL", s.safe_wal_bytes === null ? "no limit set" : bytes(s.safe_wal_bytes)],
    ["wal_status", s.wal_status || "none"], ["in use", yes(s.active)],
    ["confirmed", s.confirmed_lsn || "none"], ["server writes at", s.wal_end_lsn || "none"],
    ["age(catalog_xmin)", whole(s.catalog_xmin_age)],
    ["decoded on disk", s.spilled_transactions === null ? "not known"
      : `${whole(s.spilled_transactions)} transactions, ${bytes(s.spilled_bytes)}`]]));
  const c = p.catch_up;
  put(root, "catch-up", MARKS[c.concern] + " " + c.text).className = c.concern;
  replace(root, "catch-up-figures", c, () => pairs([
    ["left", bytes(c.bytes_left)],
    ["published", c.bytes_per_s === null ? "not known" : bytes(c.bytes_per_s) + "/s"],
    ["server writes", c.server_bytes_per_s === null ? "not known"
      : bytes(c.server_bytes_per_s) + "/s"],
    ["time left", c.state === "caught_up" ? "none" : duration(c.seconds_left)]]));
}
function meter(root, name, value, most, text) {
  put(root, name, text);
  const element = root.querySelector(`[data-field="${name}-meter"]`);
  Object.assign(element, { min: 0, max: most, high: 0.9 * most, value });
}
function showFlight(root, p) {
  const limits = p.limits;
  meter(root, "records", p.in_flight_records, limits.in_flight_records_max,
    `${whole(p.in_flight_records)} of at most ${whole(limits.in_flight_records_max)} records`);
  meter(root, "bytes", p.in_flight_bytes, limits.in_flight_bytes_max,
    `${bytes(p.in_flight_bytes)} of at most ${bytes(limits.in_flight_bytes_max)}`);
  replace(root, "flight", [p.pending_records, p.counters, p.kafka, p.keyed], () => pairs([
    ["pending rows", whole(p.pending_records)],
    ["published so far", whole(p.counters.events_published)],
    ["reading paused", times(p.counters.pauses)],
    ["database link lost", times(p.counters.source_losses)],
    ...sinkPairs(p)]));
}
function sinkPairs(p) {
  if (p.sink === "kafka") {
    return [["producer replaced", times(p.counters.producer_restarts)],
            ["in the Kafka client", !p.kafka || p.kafka.queue_records === null ? "not known"
              : counted(p.kafka.queue_records, "record")]];
  }
  return !p.keyed ? [] : [
    [`not answered by ${sideName(p.sink)}`, whole(p.keyed.unanswered_records) + " records"],
    ["waiting their turn", whole(p.keyed.waiting_records) + " records"],
    ["sent again", whole(p.keyed.retries) + " records"]];
}
// A polled row is refused once for each attempt, and is still one dead letter.
const distinctLetters = (p) => p.dead_letters.recent.filter((each, i, all) =>
  p.mode !== "polling" ||
  i === all.findIndex((other) => other.table === each.table && other.event_id === each.event_id));
function showLists(root, p) {
  replace(root, "topics", p.topics, (topics) => table("acknowledged since the start",
    [["topic", "text"], ["records", "number"], ["bytes", "number"]],
    topics.map((topic) => [topic.name, whole(topic.records), bytes(topic.bytes)])));
  replace(root, "errors", p.recent_errors, (errors) => errors.length === 0
    ? [make("p", { class: "soft" }, "none")]
    : errors.map((error) => entry(
      [side(error.side), when(error.last_at), error.count > 1 && times(error.count),
       clip(error.code, NAME_CHARS)],
      error.message, error.hint && "Hint: " + error.hint)));
  const l = p.dead_letters;
  const reasons = Object.entries(l.by_reason).map(([reason, n]) => `${n} ${reason}`).join(", ");
  put(root, "letters-summary", l.place === "none" ? "This pipeline keeps no dead letters."
    : l.place === "topic" ? `In a topic; ${whole(l.stored)} since the start.`
    : l.in_table === null ? "Not known: " + (letterTrouble(p) || "the table is not counted yet")
    : p.mode === "polling" && l.refused > 0 ? `${whole(l.refused)} in the table.`
    : l.in_table === 0 ? "None in the table."
    : `${whole(l.in_table)} in the table (${reasons}), the oldest for ` +
      `${duration(l.oldest_age_s)}.`);
  const listed = distinctLetters(p);
  put(root, "letters-note", listed.length > refusedCount(p)
    ? "The latest refusals, including events that were since retried or discarded:"
    : "The latest refusals:").hidden = listed.length === 0;
  replace(root, "letters", listed, (letters) => letters.map((each) => entry(
    [side(each.reason), when(each.at), each.event_type && userText(each.event_type, NAME_CHARS),
     each.event_id && userText(each.event_id, NAME_CHARS),
     each.resolved && "no dead letter any more"], each.message)));
}
