// Draws what /ui/picture says. Texts of the cluster only ever become text nodes.

const shownAtMost = 200;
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
  old.className = node.className;
  fill(old, ...node.childNodes);
  return old;
}

const say = (id, text) => fill($(id), text && new Text(text));
const clock = time => time ? new Date(time).toLocaleTimeString([], { hour12: false }) : '';
const quiet = text => h('p', { class: 'quiet' }, text);
const said = verdict => verdict && h('span', { class: `said ${verdict.level ?? 'well'}` }, verdict.text);
const rest = items => items.length > shownAtMost && quiet(`and ${items.length - shownAtMost} more`);

const table = (columns, items, cells) => items.length === 0 ? quiet('None.') : [
  h('table', {},
    h('thead', {}, h('tr', {}, columns.map(name => h('th', { scope: 'col' }, name)))),
    h('tbody', {}, items.slice(0, shownAtMost).map(item => h('tr', {}, cells(item).map(cell => h('td', {}, cell)))))),
  rest(items)];

const offers = name => state.lab?.[name] && h('div', { class: 'offers', role: 'group', 'aria-label': `Faults of ${name}`, 'data-key': name },
  state.lab[name].map(offer => h('button', {}, offer)));

const machine = m => h('article', { class: `card machine ${m.verdict.level ?? 'well'}`, 'data-key': m.name, 'aria-label': m.name },
  h('div', { class: 'row' }, h('h4', {}, m.name), said(m.verdict)),
  quiet([m.role, m.address, `${m.pods} ${m.pods === 1 ? 'pod' : 'pods'}`].filter(Boolean).join(' · ')),
  m.verdict.reasons.map(reason => h('p', {}, reason)),
  m.duties.length > 0 && h('ul', { class: 'duties' }, m.duties.map(duty => h('li', {}, duty))),
  offers(m.name));

function zone(z) {
  const machines = z.machines.length > shownAtMost ? z.machines.toSorted((a, b) => !a.verdict.level - !b.verdict.level) : z.machines;
  return h('div', { class: 'zone', 'data-key': z.name },
    h('div', { class: 'row' }, h('h3', {}, z.name || 'In no zone'), said(z.verdict)),
    machines.length > 1 && z.verdict?.reasons.map(quiet),
    machines.slice(0, shownAtMost).map(machine), rest(machines));
}

const subject = s => s.kind === 'Cluster' ? s.name : `${s.kind} ${s.namespace ? s.namespace + '/' : ''}${s.name}`;
const term = (name, ...meaning) => [h('dt', {}, name), h('dd', {}, meaning)];

const finding = f => h('details', { 'data-key': f.id },
  h('summary', {}, said({ level: f.level, text: f.level }), ' ', h('b', {}, subject(f.subject)), `: ${f.evidence}`),
  h('dl', {},
    term('At stake', f.dies),
    term('How long', f.lasts),
    term('Mend', f.mend.text, f.mend.command && h('pre', {}, f.mend.command), f.mend.command && h('button', { class: 'copy' }, 'Copy the command')),
    term('Rule', h('code', {}, f.rule), `: ${state.picture.rules[f.rule].replaceAll('`', '')}`)));

function draw() {
  const p = state?.picture;
  $('cluster').hidden = document.querySelector('nav').hidden = !p;
  fill($('verdict'), p && h('div', { class: `card ${p.verdict.level ?? 'well'}` }, said(p.verdict), quiet(p.verdict.reasons.join(' · '))));
  if (!p) return;
  const { findings, unseen, ignored } = p.check;
  const filter = $('filter').value.toLowerCase();
  document.title = `${p.verdict.text} – Trireme`;
  say('time', `as of ${clock(p.time)}`);
  fill($('zones'), p.zones.map(zone));
  fill($('finding-list'), findings.slice(0, shownAtMost).map(finding), rest(findings), findings.length === 0 && quiet('None.'),
    ignored > 0 && quiet(`${ignored} ignored.`), unseen.map(what => quiet(`Not looked at: ${what}`)));
  fill($('workload-list'), table(['Workload', 'Ready', 'On', 'Now'], p.workloads.filter(w => `${w.name} ${w.machines}`.toLowerCase().includes(filter)),
    w => [w.name, `${w.ready} of ${w.replicas}`, w.machines, said(w.verdict)]));
  fill($('entrance-list'), table(['Address', 'For', 'Answered by'], p.entrances, e => [e.host, e.users, e.machines]));
  fill($('event-list'), table(['Time', 'Reason', 'Of', 'Message'], p.events,
    e => [clock(e.time), e.isWarning ? said({ level: 'warning', text: e.reason }) : e.reason, e.subject, e.message]));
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
    const refusal = answer.status === 401 ? 'This token is not valid, or not any more.' : 'This user may not see the page.';
    say('trouble', isRefused ? token && refusal : state.trouble && `The cluster does not answer; this is what was last known. ${state.trouble}`);
  } catch (error) {
    say('trouble', `The page's server does not answer; this is what was last known. ${error.message}`);
  }
  draw();
}

async function press(machine, offer) {
  say('done', `${offer}, ${machine} …`);
  const outcome = await ask(`fault?${new URLSearchParams({ machine, offer })}`, 'POST')
    .then(async answer => answer.ok ? 'done' : await answer.text() || `status ${answer.status}`, error => error.message);
  say('done', `${offer}, ${machine}: ${outcome}`);
}

document.addEventListener('click', event => {
  const target = event.target;
  if (target.matches('[aria-pressed]')) target.setAttribute('aria-pressed', !isPressed(target.id));
  if (target.matches('#theme')) document.documentElement.style.colorScheme = isPressed('theme') ? 'dark' : 'light';
  if (target.matches('.offers button')) press(target.parentNode.dataset.key, target.textContent);
  if (target.matches('.copy')) navigator.clipboard.writeText(target.previousSibling.textContent).then(() => say('done', 'The command is copied.'));
  if (target.matches('nav a')) {
    event.preventDefault(); // the address keeps its token
    $(target.hash.slice(1)).focus();
    $(target.hash.slice(1)).scrollIntoView();
  }
});

$('sign-in').addEventListener('submit', async event => {
  event.preventDefault();
  token = $('token').value.trim();
  event.target.reset();
  await look();
  if (state) $('machines').focus();
});

addEventListener('hashchange', () => location.reload());
$('filter').addEventListener('input', draw);
$('theme').setAttribute('aria-pressed', matchMedia('(prefers-color-scheme: dark)').matches);

(async function follow() {
  if ($('sign-in').hidden && !isPressed('pause') && !(state && document.hidden)) await look();
  setTimeout(follow, 1000);
})();
