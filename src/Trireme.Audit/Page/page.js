// Draws what /ui/picture says. Texts of the cluster only ever become text nodes.

const shownAtMost = 200;
const maxNodeCards = 6;
const levels = ['info', 'warning', 'critical'];
const clusterWide = '(cluster-wide)';
const offerLabels = { Hang: 'Freeze', 'Go on': 'Resume' };
const entryLevels = new Map([['outage', 'critical'], ['failure', 'warning'], ['gap', 'warning']]);
const $ = id => document.getElementById(id);

// Never stored: pages that pods serve through an API server have the same origin.
let token = location.hash.match(/^#([0-9a-f]{32})$/)?.[1];
let state;

function h(tag, attributes, ...children) {
  const element = document.createElement(tag);
  Object.entries(attributes).forEach(([name, value]) => element.setAttribute(name, value));
  element.append(...children.flat().filter(child => child || child === 0));
  return element;
}

// Changes only what differs, so that focus, selection, open findings and a screen reader's place stay as they are.
function fill(parent, ...wanted) {
  const kind = node => node.nodeName + (node.dataset?.key ?? '');
  const spare = [...parent.childNodes];
  const nodes = wanted.flat().filter(Boolean).map(node => {
    const index = spare.findIndex(old => kind(old) === kind(node));
    return index < 0 ? node : update(spare.splice(index, 1)[0], node);
  });
  spare.forEach(node => node.remove());
  nodes.forEach((node, index) => parent.childNodes[index] === node || parent.insertBefore(node, parent.childNodes[index] ?? null));
}

function update(old, node) {
  if (old.isEqualNode(node)) return old;
  if (node instanceof Text) return Object.assign(old, { data: node.data });
  for (const { name, value } of node.attributes) {
    if (old.getAttribute(name) !== value) old.setAttribute(name, value);
  }
  fill(old, ...node.childNodes);
  return old;
}

const say = (id, text) => fill($(id), text && new Text(text));
const clock = time => time ? new Date(time).toLocaleTimeString([], { hour12: false }) : '';
const quiet = text => h('p', { class: 'quiet' }, text);
const said = verdict => verdict && h('span', { class: `said ${verdict.level ?? 'well'}` }, verdict.text);
const rest = items => items.length > shownAtMost && quiet(`${items.length - shownAtMost} more not shown.`);

const table = (columns, items, cells) => items.length === 0 ? quiet('None.') : [
  h('table', {},
    h('thead', {}, h('tr', {}, columns.map(name => h('th', { scope: 'col' }, name)))),
    h('tbody', {}, items.slice(0, shownAtMost).map(item => h('tr', {}, cells(item).map(cell => h('td', {}, cell)))))),
  rest(items)];

const offers = name => state.lab?.[name] && h('div', { class: 'offers', role: 'group', 'aria-label': `Faults of ${name}`, 'data-key': name },
  state.lab[name].map(offer => h('button', { value: offer }, offerLabels[offer] ?? offer)));

const rank = level => levels.indexOf(level);
const plural = (count, noun) => `${count} ${noun}${count === 1 ? '' : 's'}`;
const subject = s => s.kind === 'Cluster' && !s.namespace ? s.displayName ?? s.name : `${s.kind} ${s.namespace ? s.namespace + '/' : ''}${s.name}`;
const term = (name, ...meaning) => [h('dt', {}, name), h('dd', {}, meaning)];
const severity = f => ({ level: f.level, text: f.level });
const reasons = verdict => verdict.reasons.map(reason => h('p', {}, reason));

// Groups keep the order of their first items.
const groups = (items, key) => [...Map.groupBy(items, key).values()];

// Doubles as the legend of the tiles' signs.
const counts = verdicts => groups(verdicts.toSorted((a, b) => rank(b.level) - rank(a.level)), v => v.text)
  .map(group => said({ level: group[0].level, text: `${group[0].text}: ${group.length}` }));

const tile = (name, verdict, label, ...content) => h('details', { class: 'tile', 'data-key': name },
  h('summary', { title: `${name}: ${verdict.text}` },
    h('span', { class: `said ${verdict.level ?? 'well'}`, role: 'img', 'aria-label': verdict.text }), label),
  h('div', { class: 'detail' }, h('p', {}, h('b', {}, name), ' ', said(verdict)), reasons(verdict), ...content));

const requested = (name, share) => typeof share === 'number' && h('span', {},
  `${name} `,
  h('meter', { value: share, low: 0.85, optimum: 0, 'aria-label': `${name} requested` }),
  ` ${Math.round(share * 100)}%`);

function nodeFacts(m) {
  const requests = [requested('CPU', m.cpuRequested), requested('memory', m.memoryRequested)].filter(Boolean);
  return [
    quiet([m.role, m.address, plural(m.pods, 'pod')].filter(Boolean).join(' · ')),
    requests.length > 0 && h('p', { class: 'requests quiet' }, 'Requests', requests),
    m.duties.length > 0 && h('ul', { class: 'duties' }, m.duties.map(duty => h('li', {}, duty))),
    offers(m.name)];
}

const impact = (name, verdict) => verdict.reasons.length === 0
  ? h('p', {}, h('b', {}, name), ' ', said(verdict))
  : h('details', {}, h('summary', {}, h('b', {}, name), ' ', said(verdict)),
    h('div', { class: 'detail' }, reasons(verdict)));

const nodeCard = m => h('article',
  { class: `card machine ${m.verdict.level ?? 'well'}`, 'data-key': m.name, 'aria-label': m.name },
  h('header', {}, impact(m.name, m.verdict)), nodeFacts(m));

const nodeTile = m => tile(m.name, m.verdict, h('span', { class: 'name' }, m.name), nodeFacts(m));

function zone(z, isCompact) {
  const nodes = isCompact ? z.machines.toSorted((a, b) => rank(b.verdict.level) - rank(a.verdict.level)) : z.machines;
  return h('div', { 'data-key': z.name },
    z.verdict && impact(`Zone ${z.name}`, z.verdict),
    !z.verdict && state.picture.zones.length > 1 && quiet('No zone'),
    h('div', { class: isCompact ? 'card tiles' : 'cards' },
      nodes.slice(0, shownAtMost).map(isCompact ? nodeTile : nodeCard), rest(nodes)));
}

// During a rolling upgrade the data can come from an older server, which sends no subject and no pods.
const workload = w => tile(w.name, w.verdict,
  [
    h('span', { class: 'name' }, w.subject?.name ?? w.name, ' ', h('span', { class: 'quiet' }, w.subject?.namespace)),
    h('span', {}, `${w.ready}/${w.replicas}`),
  ],
  w.pods && table(['Pod', 'Node', 'Ready'], w.pods, p => [p.name, p.node || 'not scheduled', p.isReady ? 'yes' : 'no']),
  w.forecast?.length > 0 && table(['Event', 'What happens', 'To change that'], w.forecast, f => [f.title, f.outcome, f.change]));

const finding = f => h('details', { class: 'finding', 'data-key': f.id },
  h('summary', {}, said(severity(f)), ' ', h('b', {}, subject(f.subject)), `: ${f.evidence}`),
  h('dl', {},
    term('Impact', f.dies),
    term('Duration', f.lasts),
    term('Fix', f.mend.text,
      f.mend.command && h('pre', {}, f.mend.command),
      f.mend.command && h('button', { class: 'copy' }, 'Copy command'))));

// Findings arrive worst first, so the first has the severity of its group.
function ruleGroup(findings) {
  const [first] = findings;
  const scope = findings.length === 1 ? first.subject.displayName ?? first.subject.name : plural(findings.length, 'object');
  return h('details', { class: 'rule', 'data-key': first.rule },
    h('summary', {}, said(severity(first)), ' ', h('b', {}, first.rule), ' ', h('span', { class: 'quiet' }, scope)),
    h('div', { class: 'detail' },
      quiet(state.picture.rules[first.rule]?.replaceAll('`', '')),
      findings.slice(0, shownAtMost).map(finding), rest(findings)));
}

function matches(namespace, level, ...texts) {
  const inNamespace = ['', namespace || clusterWide].includes($('namespace').value);
  const hasText = texts.join(' ').toLowerCase().includes($('filter').value.trim().toLowerCase());
  return inNamespace && hasText && rank(level) >= rank($('severity').value);
}

// A list that the filters have emptied must not look like a clean result.
function filterNote(shown, all) {
  if (all.length === 0) return quiet('None found.');
  return shown.length < all.length && quiet(`${all.length - shown.length} hidden by filters.`);
}

function drawNamespaces(p) {
  const selected = $('namespace').value;
  const used = [...p.workloads, ...p.check.findings].map(item => item.subject?.namespace);
  const names = [...new Set(['', clusterWide, selected, ...used.filter(Boolean)])].sort();
  fill($('namespace'), names.map(name => h('option', { value: name, 'data-key': name }, name || 'All')));
}

function drawNodes(zones) {
  const nodes = zones.flatMap(z => z.machines);
  const verdicts = nodes.map(m => m.verdict);
  const isCompact = verdicts.length > maxNodeCards;
  const summary = v => ({ level: v.level, text: v.text.replace(/\d+ workloads?/, 'workloads') });

  // Node names often differ only at the end, so they are not cut.
  $('zones').style.setProperty('--tile', `${Math.max(0, ...nodes.map(m => m.name.length)) + 3}ch`);
  fill($('node-counts'), isCompact && counts(verdicts.map(summary)));
  fill($('zones'), zones.map(z => zone(z, isCompact)), zones.length === 0 && quiet('None found.'));
}

function drawWorkloads(all) {
  const shown = all.filter(w =>
    matches(w.subject?.namespace, w.verdict.level, w.name, w.verdict.text, w.pods?.map(p => p.node)));
  fill($('workload-counts'), counts(shown.map(w => w.verdict)));
  fill($('workload-list'), shown.slice(0, shownAtMost).map(workload), rest(shown), filterNote(shown, all));
}

function drawFindings({ findings, unseen, ignored }) {
  const shown = findings.filter(f => matches(f.subject.namespace, f.level, f.rule, subject(f.subject), f.evidence));
  fill($('finding-counts'), counts(shown.map(severity)));
  fill($('finding-list'), groups(shown, f => f.rule).map(ruleGroup), filterNote(shown, findings),
    ignored > 0 && quiet(`${ignored} ignored.`), unseen.map(what => quiet(`Not checked: ${what}`)));
}

function drawEvents(all) {
  const shown = all.filter(e => matches(e.namespace, e.isWarning ? 'warning' : null, e.reason, e.subject, e.message));
  const reason = e => e.isWarning ? said({ level: 'warning', text: e.reason }) : e.reason;
  const cells = e => [clock(e.time), reason(e), e.subject, e.message];
  say('event-counts', `${plural(all.filter(e => e.isWarning).length, 'warning')} in the latest ${all.length}`);
  fill($('event-list'),
    shown.length > 0 && table(['Time', 'Reason', 'Object', 'Message'], shown, cells), filterNote(shown, all));
}

function duration(exactSeconds, { approximate, ongoing }) {
  const seconds = Math.max(0, Math.ceil(exactSeconds));
  const minutes = Math.floor(seconds / 60);
  let text = `${seconds} s`;
  if (minutes >= 60) text = `${Math.floor(minutes / 60)} h ${minutes % 60} min`;
  else if (minutes > 0) text = `${minutes} min ${seconds % 60} s`;
  return [approximate && 'about', text, ongoing && 'so far'].filter(Boolean).join(' ');
}

function drawTimeline(timeline) {
  $('timeline').hidden = !timeline;
  if (!timeline) return;
  const date = time => new Date(time).toLocaleString([], { hour12: false });
  const level = e => entryLevels.get(e.type) ?? 'info';

  // The failure of a node also belongs to the namespaces whose workloads ran there.
  const namespaces = e => [e.subject.namespace, ...(e.affects ?? []).map(name => name?.split(/[ /]/)[1])];
  const shown = timeline.entries.toReversed().filter(e => e.type === 'gap'
    || namespaces(e).some(namespace => matches(namespace, level(e), subject(e.subject), e.reason, e.message, e.affects)));
  const downtime = timeline.downtime.filter(d => matches(d.workload.namespace, 'critical', subject(d.workload)));
  const lasted = e => (e.until || e.ongoing) && duration((new Date(e.until ?? timeline.until) - new Date(e.time)) / 1000, e);
  const cells = e => [date(e.time), said({ level: level(e), text: e.type }), subject(e.subject), e.reason, lasted(e), e.message];
  say('timeline-counts', `${plural(timeline.downtime.reduce((sum, d) => sum + d.outages, 0), 'outage')} since ${date(timeline.since)}`);
  fill($('timeline-list'),
    timeline.warnings.map(text => h('p', {}, said({ level: 'warning', text }))),
    downtime.length > 0 && table(['Workload', 'Outages', 'Unavailable for'], downtime, d => [subject(d.workload), d.outages, duration(d.seconds, d)]),
    shown.length > 0 && table(['Time', 'Type', 'Object', 'Reason', 'Lasted', 'Message'], shown, cells),
    filterNote(shown, timeline.entries),
    timeline.omitted > 0 && quiet(`${timeline.omitted} more not loaded. Run "trireme why WORKLOAD --since 7d".`));
}

function draw() {
  const p = state?.picture;
  const verdict = p && state.trouble
    ? { level: 'info', text: 'Cluster state is unknown', reasons: [`showing data from ${clock(p.time)}`] }
    : p?.verdict;
  $('cluster').hidden = $('filters').hidden = !p;
  document.title = p ? `${verdict.text} – Trireme` : 'Trireme';
  fill($('verdict'),
    p && h('div', { class: `card row ${verdict.level ?? 'well'}` }, said(verdict), quiet(verdict.reasons.join(' · '))));
  if (!p) return;
  $('cluster').classList.toggle('stale', Boolean(state.trouble));
  say('time', `Updated ${clock(p.time)}`);
  drawNamespaces(p);
  drawNodes(p.zones);
  drawWorkloads(p.workloads);
  drawFindings(p.check);
  drawTimeline(p.timeline);
  drawEvents(p.events);
  fill($('entrance-list'), table(['Address', 'Used by', 'Served by'], p.entrances, e => [e.host, e.users, e.machines]));
}

const ask = (path, method = 'GET') => fetch(path, { method, headers: token ? { Authorization: `Bearer ${token}` } : {}, signal: AbortSignal.timeout(70000) });
const isPressed = id => $(id).getAttribute('aria-pressed') === 'true';

async function look() {
  try {
    const answer = await ask('picture');
    const isRefused = answer.status === 401 || answer.status === 403;
    if (!answer.ok && !isRefused) throw new Error(`status ${answer.status}`);
    state = isRefused ? null : await answer.json();
    $('sign-in').hidden = !isRefused;
    if (isRefused) $('token').focus();
    const refusal = answer.status === 401 ? 'The token is invalid or has expired.' : 'Access denied: this user needs the ClusterRole trireme:ui-viewer.';
    say('trouble', isRefused ? token && refusal : state.trouble && `Cannot read the cluster: ${state.trouble}`);
  } catch (error) {
    if (state) state.trouble = error.message;
    say('trouble', `Cannot reach the UI server: ${error.message}`);
  }
  draw();
}

async function press(machine, offer, label) {
  say('done', `${label}, ${machine} …`);
  const outcome = await ask(`fault?${new URLSearchParams({ machine, offer })}`, 'POST')
    .then(async answer => answer.ok ? 'done' : await answer.text() || `status ${answer.status}`, error => error.message);
  say('done', `${label}, ${machine}: ${outcome}`);
}

document.addEventListener('click', event => {
  const target = event.target;
  if (target.matches('[aria-pressed]')) target.setAttribute('aria-pressed', !isPressed(target.id));
  if (target.matches('#theme')) document.documentElement.style.colorScheme = isPressed('theme') ? 'dark' : 'light';
  if (target.matches('.offers button')) press(target.parentNode.dataset.key, target.value, target.textContent);
  if (target.matches('.copy')) navigator.clipboard.writeText(target.previousSibling.textContent).then(() => say('done', 'Command copied.'));
});

$('sign-in').addEventListener('submit', async event => {
  event.preventDefault();
  token = $('token').value.trim();
  event.target.reset();
  await look();
  if (state) $('machines').focus();
});

addEventListener('hashchange', () => location.reload());
$('filters').addEventListener('input', draw);
$('theme').setAttribute('aria-pressed', matchMedia('(prefers-color-scheme: dark)').matches);

(async function follow() {
  if ($('sign-in').hidden && !isPressed('pause') && !(state && document.hidden)) await look();
  setTimeout(follow, 1000);
})();
